package focifs

import (
	"errors"
	"io"

	"github.com/foci-store/foci/internal/core/mount"
)

// NextData returns the first range of a sparse file that has data and begins at or after off. The bytes between off and
// start are zeros that use no space. NextData returns [io.EOF] if no data follows. It does not change the file's offset.
func (f *File) NextData(off int64) (start, end int64, err error) {
	err = f.do(func(c *mount.Call) (err error) {
		switch {
		case f.opened.Ino.IsDir():
			return mount.EISDIR
		case off < 0:
			return mount.EINVAL
		}
		start, err = c.Seek(f.handle, off, false)
		return err
	})
	if err == nil {
		err = f.do(func(c *mount.Call) (err error) {
			end, err = c.Seek(f.handle, start, true)
			return err
		})
	}
	if errors.Is(err, mount.ENXIO) {
		return 0, 0, io.EOF
	}
	return start, end, pathError("seek", f.name, err)
}
