# The well-known linters. What they cannot say (import arrows, budgets, sleeps in
# tests) testing/archtest does. `testing/lint` runs them as pinned in
# testing/tools.
version: "2"

linters:
  default: none
  enable:
    - bidichk
    - bodyclose
    - containedctx
    - contextcheck
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint
    - fatcontext
    - forbidigo
    - funlen
    - gocyclo
    - gosec
    - govet
    - ineffassign
    - intrange
    - makezero
    - misspell
    - nilerr
    - noctx
    - nolintlint
    - predeclared
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - wastedassign
  settings:
    errcheck:
      exclude-functions:
        - (io.ReadCloser).Close # an HTTP body that was read
        - fmt.Fprintf(fmt.State)
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^(fmt\.Print.*|print|println)$
          msg: log with the slog.Logger that is passed in
        - pattern: ^(log|log/slog)\.(Print.*|Fatal.*|Panic.*|Default|SetDefault)$
          msg: log with the slog.Logger that is passed in
        - pattern: ^os\.Exit$
          msg: only cmd ends the process
    funlen:
      lines: 60
      statements: -1
    gocyclo:
      min-complexity: 20
    gosec:
      excludes:
        - G104 # errcheck sees to errors
        - G115 # conversions of sizes that were checked, mostly; the others are fuzzed
        - G304 # the paths come from the operator
        - G407 # takes NewGCMWithRandomNonce, whose nonce argument must be nil, for a fixed nonce
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: bare-return
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: datarace
        - name: defer
          arguments: [[immediate-recover, loop, return]]
        - name: dot-imports
        - name: error-naming
        - name: error-strings
        - name: errorf
        - name: identical-branches
        - name: increment-decrement
        - name: indent-error-flow
        - name: modifies-value-receiver
        - name: range-val-address
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-equal
        - name: unconditional-recursion
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: waitgroup-by-value
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF1010]
    sloglint:
      no-global: all
  exclusions:
    generated: strict
    rules:
      # A test is as long as its story, and plays with fixed, weak and wrong values.
      - path: _test\.go$
        linters: [funlen, gocyclo, gosec, noctx, unparam, bodyclose, contextcheck, errcheck, errorlint]
      # Clients in use call also what is deprecated.
      - path: ^testing/conformance/
        linters: [staticcheck]
        text: ^SA1019
      # It drives testing/harness, whose methods are those of a test: without a context. What it asks outlives its faults.
      - path: ^testing/chaos/(nemesis|rig|sim|trial)/
        linters: [contextcheck]
      - path: ^(cmd|testing)/
        linters: [forbidigo]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofmt]
