// Package cache has maps that are bounded by the size of their values.
//
// A Cache is read without locks, for what nearly every request asks for: sealed names, and
// rows of the state. It evicts by CLOCK (second chance), so that one long listing does not
// displace what is asked for again and again.
//
// A Map is for what is derived from rows: tokens, identities and ACLs.
package cache
