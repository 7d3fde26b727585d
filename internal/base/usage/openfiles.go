//go:build linux

package usage

import (
	"io/fs"
	"syscall"

	"github.com/foci-store/foci/internal/base/files"
)

// Files are how many files and sockets this process has open, and how many it may. Where the
// system does not tell, a figure is 0.
func Files() (open, limit uint64) {
	if f, err := files.OS().Open("/proc/self/fd"); err == nil {
		if dir, ok := f.(fs.ReadDirFile); ok {
			names, _ := dir.ReadDir(-1)         // what it can read is counted
			open = uint64(max(0, len(names)-1)) // without this one
		}
		_ = f.Close()
	}
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return open, 0
	}
	return open, l.Cur
}
