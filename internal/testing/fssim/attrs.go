package fssim

import (
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

var xattrNames = []string{"user.a", "user.b"}

func (w *worker) getAttr() { w.stat(w.knownInode(anyInode).Ino) }

func (w *worker) stat(i ino) (attr mount.Attr) {
	c := w.call("getattr %x", i)
	c.do(func() (err error) {
		attr, err = c.GetAttr(i)
		return c.sawAttr(err, i, attr)
	})
	return attr
}

func (w *worker) readlink() {
	w.readTarget(w.knownInode(func(n *fsmodel.Inode) bool { return n.Mode&fsmodel.ModeType == fsmodel.ModeSymlink }).Ino)
}

func (w *worker) readTarget(i ino) {
	c := w.call("readlink %x", i)
	c.do(func() error {
		got, err := c.Readlink(i)
		return c.saw(err, func(fs *fsmodel.FS) error {
			want, err := fs.Readlink(fsmodel.Ino(i))
			return compare(got, want, err)
		}, item{ino: i})
	})
}

// compare returns the model's error if there is one, and otherwise compares the values.
func compare[T comparable](got, want T, err error) error {
	if err != nil {
		return err
	}
	return same(got == want)
}

func (w *worker) setAttr() {
	var ch mount.AttrChange
	switch id := new(w.Rand.Uint32N(100)); w.Rand.IntN(4) {
	case 0:
		ch.Mode = new(w.Rand.Uint32N(0o10000))
	case 1:
		ch.UID, ch.GID = id, oneOf(w.sim, id, nil)
	case 2:
		ch.Atime, ch.Mtime = new(fsformat.TimestampOf(w.Rand.Int64())), new(fsformat.TimestampOf(-w.Rand.Int64N(1e18)))
	case 3:
		ch.Size = new(w.Rand.Int64N(w.maxFileSize))
	}
	w.changeAttr(w.knownInode(func(n *fsmodel.Inode) bool { return ch.Size == nil || n.IsRegular() }).Ino, nil, ch)
}

func (w *worker) truncate() {
	if h := w.file(); h != nil {
		w.changeAttr(h.ino, h, mount.AttrChange{Size: new(oneOf(w.sim, 0, w.Rand.Int64N(w.maxFileSize)))})
	}
}

func (w *worker) changeAttr(i ino, h *handle, ch mount.AttrChange) {
	want := fsmodel.AttrChange{Mode: ch.Mode, UID: ch.UID, GID: ch.GID, Size: ch.Size}
	if ch.Atime != nil {
		want.Atime, want.Mtime = new(modelTime(*ch.Atime)), new(modelTime(*ch.Mtime))
	}
	size := int64(-1)
	if ch.Size != nil {
		size = *ch.Size
	}
	c := w.call("setattr %x, size %d", i, size).on(h)
	c.journaled = true
	c.do(func() error {
		attr, err := c.SetAttr(i, h.open(), ch)
		now := w.host.wall()
		if c.changed(err, func(fs *fsmodel.FS) error { return fs.SetAttr(fsmodel.Ino(i), want, now) }, item{ino: i}) == nil {
			c.sawAttr(nil, i, attr)
		}
		return err
	})
}

func (w *worker) changeXattr() {
	i, name := w.knownInode(anyInode).Ino, pick(w.sim, xattrNames)
	if w.Chance(0.3) {
		c := w.call("removexattr %x %s", i, name)
		c.do(func() error {
			now := w.host.wall()
			return c.changed(c.RemoveXattr(i, name), func(fs *fsmodel.FS) error { return fs.RemoveXattr(fsmodel.Ino(i), name, now) }, item{ino: i})
		})
		return
	}
	value, flags := w.bytes(w.Rand.Int64N(4)), oneOf[uint32](w.sim, 0, 0, fsmodel.XattrCreate, fsmodel.XattrReplace)
	c := w.call("setxattr %x %s=%s, flags %d", i, name, value, flags)
	c.do(func() error {
		now := w.host.wall()
		apply := func(fs *fsmodel.FS) error { return fs.SetXattr(fsmodel.Ino(i), name, string(value), flags, now) }
		return c.changed(c.SetXattr(i, name, value, flags), apply, item{ino: i})
	})
}

func (w *worker) getXattrs() {
	i := w.knownInode(anyInode).Ino
	if w.Chance(0.5) {
		w.listXattrs(i)
	} else {
		w.getXattr(i, pick(w.sim, xattrNames))
	}
}

func (w *worker) listXattrs(i ino) (names []string) {
	c := w.call("listxattr %x", i)
	c.do(func() (err error) {
		names, err = c.ListXattr(i)
		slices.Sort(names)
		return c.saw(err, func(fs *fsmodel.FS) error {
			n := fs.Inode(fsmodel.Ino(i))
			if n == nil {
				return fsmodel.ESTALE
			}
			return same(slices.Equal(names, slices.Sorted(maps.Keys(n.Xattrs))))
		}, item{ino: i})
	})
	return names
}

func (w *worker) getXattr(i ino, name string) {
	c := w.call("getxattr %x %s", i, name)
	c.do(func() error {
		got, err := c.GetXattr(i, name)
		return c.saw(err, func(fs *fsmodel.FS) error {
			want, err := fs.GetXattr(fsmodel.Ino(i), name)
			return compare(string(got), want, err)
		}, item{ino: i})
	})
}
