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
	if f, err := files.OS().Open("/proc/self/fd"); err == nil {
		if dir, ok := f.(fs.ReadDirFile); ok {
			names, _ := dir.ReadDir(-1)         // on error, count the entries that were read
			open = uint64(max(0, len(names)-1)) // exclude f itself
		}
		_ = f.Close()
	}
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return open, 0
	}
	return open, l.Cur
}
