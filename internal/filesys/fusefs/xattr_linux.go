package fusefs

import (
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// doXattr is like do for a request that names an extended attribute.
func (r *request) doXattr(name string, f func(c *mount.Call) error) error {
	if err := volume.CheckXattr(name); err != nil {
		return err
	}
	return r.do(f)
}

// copyValue copies a value into the caller's buffer. An empty buffer asks for the size only.
func copyValue(dest, value []byte) (uint32, error) {
	if len(dest) > 0 && len(dest) < len(value) {
		return 0, mount.ERANGE
	}
	copy(dest, value)
	return uint32(len(value)), nil
}

func (fs *fileSystem) GetXAttr(cancel <-chan struct{}, in *fuse.InHeader, name string, dest []byte) (size uint32, _ fuse.Status) {
	r := fs.begin("getxattr", cancel, in)
	if name == fsformat.AccessACL {
		size, err := r.getAccessACL(dest)
		return size, r.end(err)
	}
	err := r.doXattr(name, func(c *mount.Call) error {
		value, err := c.GetXattr(r.ino, name)
		if err == nil {
			size, err = copyValue(dest, value)
		}
		return err
	})
	return size, r.end(err)
}

func (fs *fileSystem) ListXAttr(cancel <-chan struct{}, in *fuse.InHeader, dest []byte) (size uint32, _ fuse.Status) {
	r := fs.begin("listxattr", cancel, in)
	err := r.do(func(c *mount.Call) (err error) {
		size, err = r.listXattr(c, r.ino, dest)
		return err
	})
	return size, r.end(err)
}

// listXattr copies the names that the caller may see into the caller's buffer.
func (r *request) listXattr(c *mount.Call, ino mount.Ino, dest []byte) (uint32, error) {
	names, err := c.ListXattr(ino)
	if err != nil {
		return 0, err
	}
	var list []byte
	for _, name := range names {
		if volume.CheckXattr(name) == nil && (r.caller.Uid == 0 || !strings.HasPrefix(name, "trusted.")) {
			list = append(append(list, name...), 0)
		}
	}
	return copyValue(dest, list)
}

func (fs *fileSystem) SetXAttr(cancel <-chan struct{}, in *fuse.SetXAttrIn, name string, value []byte) fuse.Status {
	r := fs.begin("setxattr", cancel, &in.InHeader)
	if fsformat.IsACL(name) {
		return r.end(r.setACL(name, value, in.SetXAttrFlags))
	}
	set := func(c *mount.Call) error { return c.SetXattr(r.ino, name, value, in.Flags) }
	return r.end(r.doXattr(name, mount.Durable(set)))
}

func (fs *fileSystem) RemoveXAttr(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	r := fs.begin("removexattr", cancel, in)
	if fsformat.IsACL(name) {
		return r.end(r.setACL(name, nil, 0))
	}
	return r.end(r.doXattr(name, mount.Durable(func(c *mount.Call) error { return c.RemoveXattr(r.ino, name) })))
}
