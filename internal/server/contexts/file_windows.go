package contexts

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/rogpeppe/go-internal/lockedfile"
	"golang.org/x/sys/windows"

	"github.com/foci-store/foci/internal/base/files"
)

// noFollow opens a symbolic link itself instead of its target.
const noFollow = windows.O_FILE_FLAG_OPEN_REPARSE_POINT

// lockForReading makes writers wait, because Windows cannot replace a file while it is open.
func lockForReading(path string) (unlock func()) {
	lock, err := lockedfile.Open(path + lockSuffix)
	if err != nil { // no command has written the file yet
		return func() {}
	}
	return func() { _ = lock.Close() }
}

// checkPrivate refuses a file that every user can access.
func checkPrivate(f *os.File, _ fs.FileInfo) error {
	exposure, err := files.Exposed(f, f.Name())
	if exposure != nil {
		return fmt.Errorf("other users can access the file (%s)", exposure.Detail)
	}
	return err
}
