package nowait

// maxCached is the longest read of a file that keeps its processor, in bytes.
const maxCached = 512 << 10

// ReadCached fills b from a file at an offset if the page cache has all of these bytes, and reports
// whether it did. It may decline for cached bytes, too. The caller then reads in the ordinary way,
// which also reports errors and the end of the file.
func ReadCached(fd uintptr, b []byte, off int64) bool {
	if len(b) == 0 || len(b) > maxCached || !supported {
		return false
	}
	// A read that must not wait still asks the disk for missing pages, and waits while the
	// disk's queue is full.
	if !cached(fd, off, len(b)) {
		return false
	}
	n, _ := rawReadAt(fd, b, off)
	return n == len(b)
}
