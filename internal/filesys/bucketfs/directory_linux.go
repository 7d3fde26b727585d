package bucketfs

import (
	"context"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	// dots is the number of entries before the first key: "." and "..".
	dots = 2
	// maxHiddenLogs is how many hidden keys a mount logs.
	maxHiddenLogs = 100
)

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

// readDir passes entries to add until add returns false or the page ends. The kernel may use only a
// part of a reply, and its next request then still finds its offset in the same page.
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
	name.Name, name.Ino = e.name(), inodeNumber(e.key)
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

// load replaces the directory's page with the keys that follow after. It changes nothing if it fails.
func (fs *fileSystem) load(ctx context.Context, d *directory, first uint64, after string) error {
	var page client.Page
	var asked time.Time
	err := fs.retry(ctx, func() (err error) {
		asked = time.Now()
		page, err = fs.session.ListPage(ctx, fs.bucket, client.ListOptions{Prefix: d.prefix, Delimiter: "/", After: after})
		return err
	})
	if err != nil {
		return err
	}
	entries := make([]entry, 0, len(page.Items))
	for i, item := range page.Items {
		if item.Key == d.prefix { // A folder marker only makes its directory exist.
			continue
		}
		switch why, err := fs.whyHidden(ctx, d.prefix, page, i); {
		case err != nil:
			return err
		case why != "":
			fs.hide(item.Key, why)
		default:
			entries = append(entries, entry{identity{item.Key, item.Written, item.Size}, item.Version, item.VersionID})
		}
	}
	d.page, d.first, d.next, d.asked = entries, first, page.Next, asked
	return nil
}

// whyHidden returns why item i of a page cannot be shown in the directory, or "" if it can.
func (fs *fileSystem) whyHidden(ctx context.Context, prefix string, page client.Page, i int) (string, error) {
	item := &page.Items[i]
	switch name := strings.TrimSuffix(item.Key[len(prefix):], "/"); {
	case name == "":
		return "a component is empty", nil
	case name == "." || name == "..":
		return "a component is . or ..", nil
	case len(name) > maxName:
		return "a component is longer than 255 bytes", nil
	case item.Prefix:
		return "", nil
	}
	// Keys such as "a.txt" sort between "a" and "a/", so the directory may be on a later page.
	dir := item.Key + "/"
	_, isDir := slices.BinarySearchFunc(page.Items[i:], dir, func(it client.Item, key string) int { return strings.Compare(it.Key, key) })
	var err error
	if page.Next != "" && dir > page.Next {
		isDir, err = fs.hasKeys(ctx, dir)
	}
	if isDir {
		return "a directory has the same name", nil
	}
	return "", err
}

// hide records that a listing has left out a key.
func (fs *fileSystem) hide(key, why string) {
	if n := fs.hidden.Add(1); n <= maxHiddenLogs {
		fs.opts.Logger.Warn("a key cannot be shown as a path; read it with foci get", "key", foci.Name{Bucket: fs.bucket, Key: key}.String(), "why", why)
	} else if n == maxHiddenLogs+1 {
		fs.opts.Logger.Warn("further keys that cannot be shown as paths are not logged")
	}
}
