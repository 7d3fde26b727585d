//go:build !linux

package process

import "testing"

// SmallDisk skips the test, because mounting a small disk needs Linux.
func SmallDisk(t *testing.T) string {
	t.Helper()
	t.Skip("needs Linux, to mount a small disk")
	return ""
}
