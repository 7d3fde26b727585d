//go:build !linux

package vfs

// Direct appends to one file. It bypasses the page cache only on Linux.
type Direct struct{}

// Append is [WriteAll].
func (*Direct) Append(f File, _ int64, parts [][]byte) (zeros int64, err error) {
	return 0, WriteAll(f, parts)
}

// CacheLastPage does nothing on this platform.
func (*Direct) CacheLastPage(File, int64) {}
