//go:build !linux

package process

import "testing"

// NewDisk skips the test, because a blank file system needs Linux.
func NewDisk(t testing.TB) string {
	t.Skip("a disk needs Linux")
	return ""
}
