//go:build linux

package usage

import (
	"io/fs"
	"syscall"

	"github.com/foci-store/foci/internal/base/files"
)

// Files returns the number of open file descriptors and their limit. A value
// that cannot be read is 0.
func Files() (open, limit uint64) {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return openFiles(), 0
	}
	return openFiles(), l.Cur
}

// descriptors is the directory that has an entry for each open file descriptor.
const descriptors = "/proc/self/fd"

// openFiles returns the number of open file descriptors. Since Linux 6.2, stat reports it as the size of /proc/self/fd.
// Listing the directory is only the fallback, because it takes milliseconds on a node with thousands of connections.
func openFiles() uint64 {
	var st syscall.Stat_t
	if err := syscall.Stat(descriptors, &st); err == nil && st.Size > 0 {
		return uint64(st.Size)
	}
	return listedFiles()
}

// listedFiles counts the entries of the directory of descriptors.
func listedFiles() uint64 {
	f, err := files.OS().Open(descriptors)
	if err != nil {
		return 0
	}
	defer f.Close()
	dir, ok := f.(fs.ReadDirFile)
	if !ok {
		return 0
	}
	names, _ := dir.ReadDir(-1)         // on error, count the entries that were read
	return uint64(max(0, len(names)-1)) // exclude f itself
}
