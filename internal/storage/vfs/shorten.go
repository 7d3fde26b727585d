package vfs

import (
	"errors"
	"io"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Shorten durably truncates a file to n bytes. Unlike [Truncate], it works on every system and reports errors.
func Shorten(fs FS, name string, n int64) (err error) {
	f, err := fs.OpenReadWrite(name, pebblevfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if f.Fd() == pebblevfs.InvalidFd { // A file in memory cannot be truncated.
		return Replace(fs, name, func(w io.Writer) error {
			_, err := io.Copy(w, io.NewSectionReader(f, 0, n))
			return err
		})
	}
	call := beginOn(f, diskhealth.Write)
	err = truncate(f, name, n)
	if call.end(); err != nil {
		return err
	}
	return f.Sync()
}
