// Package files reads and atomically replaces small files such as keys,
// certificates and deny lists. [DecodeText] decodes every text file that people
// may edit. Clients need no other file access, so they link neither package vfs
// nor Pebble.
//
// The package has no state, goroutines or locks.
package files
