package extract

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// maxXattr is the kernel's limit for the value of an extended attribute, and for the list of names, in bytes.
const maxXattr = 64 << 10

func setXattr(f *os.File, name, value string) error {
	return unix.Fsetxattr(int(f.Fd()), name, []byte(value), 0)
}

func removeXattr(f *os.File, name string) error { return unix.Fremovexattr(int(f.Fd()), name) }

// xattrsOf returns the extended attributes that can be read.
func xattrsOf(f *os.File) map[string]string {
	if n, _ := unix.Flistxattr(int(f.Fd()), nil); n <= 0 {
		return nil
	}
	all, buffer := map[string]string{}, make([]byte, maxXattr)
	n, _ := unix.Flistxattr(int(f.Fd()), buffer)
	for name := range strings.SplitSeq(string(buffer[:max(n, 0)]), "\x00") {
		if n, err := unix.Fgetxattr(int(f.Fd()), name, buffer); err == nil {
			all[name] = string(buffer[:n])
		}
	}
	return all
}

var specialTypes = map[fs.FileMode]uint32{
	fs.ModeNamedPipe: unix.S_IFIFO, fs.ModeDevice: unix.S_IFBLK, fs.ModeDevice | fs.ModeCharDevice: unix.S_IFCHR,
}

// makeSpecial creates a private FIFO or device.
func makeSpecial(root *os.Root, name string, kind fs.FileMode, device uint64) error {
	return inFolder(root, name, func(folder int, base string) error {
		return unix.Mknodat(folder, base, specialTypes[kind]|privateFile, int(device))
	})
}

// skipHole returns the first offset from the given one at which a local file may have data. It reports false if no data follows.
func skipHole(f *os.File, offset int64) (int64, bool) {
	next, err := f.Seek(offset, unix.SEEK_DATA)
	if err != nil {
		return offset, !errors.Is(err, unix.ENXIO)
	}
	return next, true
}
