//go:build !linux

package vfs

// Cached reports whether the byte of a file at a position is in the page cache, or
// this is unknown.
func Cached(File, int64) bool { return true }

// DropCache drops a range of a file from the page cache. It is a hint.
func DropCache(File, int64, int64) {}

// Truncate gives back what a file has behind its first n bytes. It is a hint.
func Truncate(File, int64) {}
