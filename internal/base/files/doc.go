// Package files reads and replaces small files whole: keys, certificates, deny lists.
// [DecodeText] is the one decoder for text files that people may edit.
// Clients need no other files, so they link neither package vfs nor Pebble.
//
// It owns no state, starts no goroutine and takes no lock.
package files
