//go:build !linux

package vfs

// Cached always returns true, because the state of the page cache is unknown on this platform.
func Cached(File, int64) bool { return true }

// DropCache does nothing on this platform.
func DropCache(File, int64, int64) {}

// Truncate does nothing on this platform.
func Truncate(File, int64) {}

// OverwritesInPlace always returns false, because the file system is unknown on this platform.
func OverwritesInPlace(File) bool { return false }

// StartWriteback does nothing on this platform.
func StartWriteback(File) {}
