package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// The smallest sizes of an entry in a response, without and with attributes.
	entrySize     = 32
	entryPlusSize = 160
	// prefetchEntries is the number of upcoming entries whose inodes a listing loads in advance.
	prefetchEntries = 512
)

func (fs *fileSystem) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	r := fs.begin("readdir", cancel, &in.InHeader)
	fs.noteListing(in)
	return r.end(r.do(func(c *mount.Call) error {
		entries, err := list(c, r.ino, in.Offset, int(in.Size/entrySize))
		for _, e := range entries {
			if !out.AddDirEntry(dirEntry(e)) {
				break
			}
		}
		return err
	}))
}

func (fs *fileSystem) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	r := fs.begin("readdirplus", cancel, &in.InHeader)
	fs.noteListing(in)
	prefetched := false
	return r.end(r.do(func(c *mount.Call) error {
		c.Alone() // A long listing must extend the name lease, or the kernel could not cache the entries.
		entries, err := list(c, r.ino, in.Offset, int(in.Size/entryPlusSize))
		if err != nil {
			return err
		}
		var attrs []mount.Attr
		if c.ExpectsLookups(r.ino) {
			if attrs, err = lookupAll(c, r.ino, entries); err != nil {
				if !prefetched {
					prefetched = true
					ahead, _ := c.ReadDir(r.ino, in.Offset, max(len(entries), prefetchEntries))
					c.Prefetch(ahead)
				}
				return err
			}
		}
		for i, e := range entries {
			entry := out.AddDirLookupEntry(dirEntry(e))
			if entry == nil {
				break
			}
			if attrs != nil && attrs[i].Ino == e.Ino {
				fs.entry(link{r.ino, e.Name}, &attrs[i], entry)
			}
		}
		return nil
	}))
}

// list returns the entries after an offset. The limit argument is their approximate number. The entries "." and ".."
// have the offsets 1 and 2.
func list(c *mount.Call, dir mount.Ino, after uint64, limit int) ([]mount.DirEntry, error) {
	entries, err := c.ReadDir(dir, after, max(limit, 1))
	if err != nil || after >= 2 {
		return entries, err
	}
	a, err := c.GetAttr(dir)
	if err != nil {
		return nil, err
	}
	dots := []mount.DirEntry{
		{Name: ".", Ino: dir, Mode: fsformat.ModeDir, Offset: 1},
		{Name: "..", Ino: a.Parent, Mode: fsformat.ModeDir, Offset: 2},
	}
	return append(dots[after:], entries...), nil
}

// lookupAll returns the attributes of entries, or ErrWait. The attributes are zero for "." and "..", because
// the kernel takes no references to them. They are also zero for a damaged inode, so that its name can still
// be listed.
func lookupAll(c *mount.Call, dir mount.Ino, entries []mount.DirEntry) ([]mount.Attr, error) {
	attrs := make([]mount.Attr, len(entries))
	for i, e := range entries {
		if e.Offset <= 2 {
			continue
		}
		a, err := c.Lookup(dir, e.Name)
		if mustWait(err) {
			return nil, err
		}
		if err == nil {
			attrs[i] = a
		}
	}
	return attrs, nil
}

func dirEntry(e mount.DirEntry) fuse.DirEntry {
	return fuse.DirEntry{Name: e.Name, Ino: uint64(e.Ino), Mode: e.Mode, Off: e.Offset}
}
