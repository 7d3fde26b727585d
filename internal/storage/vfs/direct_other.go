//go:build !linux

package vfs

// Direct appends to one file; on Linux it does so past the page cache.
type Direct struct{}

// Append is [WriteAll].
func (*Direct) Append(f File, _ int64, parts [][]byte) (zeros int64, err error) {
	return 0, WriteAll(f, parts)
}
