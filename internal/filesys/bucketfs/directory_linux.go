package bucketfs

import (
	"context"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/client"
)

// dots is the number of entries before the first key: "." and "..".
const dots = 2

// directory is an open directory. An offset counts the entries from the start of the listing.
type directory struct {
	prefix string

	mu    sync.Mutex // guards the fields below
	page  []entry
	first uint64    // first is the offset of page[0]. It is zero until a page is loaded.
	next  string    // next is where the following page starts. It is empty on the last page.
	asked time.Time // asked is when the page was requested.
}

// OpenDir opens a directory without reading it.
func (fs *fileSystem) OpenDir(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	out.Fh = fs.dirs.add(&directory{prefix: fs.inodes.get(in.NodeId).key})
	return fuse.OK
}

// ReleaseDir closes a directory.
func (fs *fileSystem) ReleaseDir(in *fuse.ReleaseIn) { fs.dirs.remove(in.Fh) }

// ReadDir lists names.
func (fs *fileSystem) ReadDir(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return fs.readDir(cancel, in, func(name fuse.DirEntry, _ *entry, _ time.Time) bool { return out.AddDirEntry(name) })
}

// ReadDirPlus lists names with their attributes, which saves one lookup for each.
func (fs *fileSystem) ReadDirPlus(cancel <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return fs.readDir(cancel, in, func(name fuse.DirEntry, e *entry, asked time.Time) bool {
		slot := out.AddDirLookupEntry(name)
		if slot != nil && e != nil {
			fs.fillEntry(slot, in.NodeId, *e, asked)
		}
		return slot != nil
	})
}

// readDir passes entries to add until add returns false or the page ends. The kernel might consume only a part of a
// reply. Stopping at the end of the page ensures that the offset of the kernel's next request is still in the loaded
// page.
func (fs *fileSystem) readDir(cancel <-chan struct{}, in *fuse.ReadIn, add func(fuse.DirEntry, *entry, time.Time) bool) fuse.Status {
	return fs.serve("readdir", cancel, in.Pid, func(ctx context.Context) error {
		d := fs.dirs.get(in.Fh)
		d.mu.Lock()
		defer d.mu.Unlock()
		if in.Offset == 0 {
			d.first = 0 // After rewinddir, the listing must show the current keys.
		}
		if err := fs.seek(ctx, d, max(in.Offset, dots)); err != nil {
			return err
		}
		for off := in.Offset; off < d.first+uint64(len(d.page)); off++ {
			name, e := d.at(off)
			if !add(name, e, d.asked) {
				break
			}
		}
		return nil
	})
}

// at returns the directory entry at an offset. The entry is nil for "." and "..".
func (d *directory) at(off uint64) (fuse.DirEntry, *entry) {
	name := fuse.DirEntry{Mode: syscall.S_IFDIR, Off: off + 1}
	switch off {
	case 0:
		name.Name, name.Ino = ".", inodeNumber(d.prefix)
		return name, nil
	case 1:
		parent := d.prefix[:strings.LastIndexByte(strings.TrimSuffix(d.prefix, "/"), '/')+1]
		name.Name, name.Ino = "..", inodeNumber(parent)
		return name, nil
	}
	e := &d.page[off-d.first]
	name.Name, name.Ino = e.name, e.number()
	if !e.isDir() {
		name.Mode = syscall.S_IFREG
	}
	return name, e
}

// seek loads the page that contains an offset, or else the last page. To go back, it lists the
// directory from the start.
func (fs *fileSystem) seek(ctx context.Context, d *directory, off uint64) error {
	if d.first == 0 || off < d.first {
		if err := fs.load(ctx, d, dots, ""); err != nil {
			return err
		}
	}
	for off >= d.first+uint64(len(d.page)) && d.next != "" {
		if err := fs.load(ctx, d, d.first+uint64(len(d.page)), d.next); err != nil {
			return err
		}
	}
	return nil
}

// load replaces the directory's page with the keys that sort after the key in the after argument. It changes nothing if
// it fails.
func (fs *fileSystem) load(ctx context.Context, d *directory, first uint64, after string) error {
	page, asked, err := fs.listPage(ctx, d.prefix, after)
	if err != nil {
		return err
	}
	entries := make([]entry, 0, len(page.Items))
	for i := range page.Items {
		item := &page.Items[i]
		if isMarker(item.Key, item.Size) && !item.Prefix {
			continue
		}
		shadowed, err := fs.isShadowed(ctx, page, i)
		if err != nil {
			return err
		}
		name := nameOf(d.prefix, item.Key[len(d.prefix):], shadowed)
		if !isPlain(d.prefix, name) {
			fs.escaped.Add(1)
		}
		entries = append(entries, entryOf(item, name))
	}
	d.page, d.first, d.next, d.asked = entries, first, page.Next, asked
	return nil
}

// listPage lists the keys with a prefix, each up to its next slash. The asked result is when the successful request was
// sent.
func (fs *fileSystem) listPage(ctx context.Context, prefix, after string) (page client.Page, asked time.Time, err error) {
	err = fs.retry(ctx, func() (err error) {
		asked = time.Now()
		page, err = fs.session.ListPage(ctx, fs.bucket, client.ListOptions{Prefix: prefix, Delimiter: "/", After: after})
		return err
	})
	return page, asked, err
}

// isMarker reports whether an object is a directory marker, which is not shown as a file.
func isMarker(key string, size int64) bool { return size == 0 && strings.HasSuffix(key, "/") }

// isShadowed reports whether item i of a page is an object with the same name as a directory.
func (fs *fileSystem) isShadowed(ctx context.Context, page client.Page, i int) (bool, error) {
	if page.Items[i].Prefix {
		return false, nil
	}
	// Keys such as "a.txt" sort between "a" and "a/", so the directory may be on a later page.
	dir := page.Items[i].Key + "/"
	if page.Next != "" && dir > page.Next {
		return fs.hasKeys(ctx, dir)
	}
	_, found := slices.BinarySearchFunc(page.Items[i:], dir, func(it client.Item, key string) int { return strings.Compare(it.Key, key) })
	return found, nil
}
