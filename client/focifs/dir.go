package focifs

import (
	"io"
	"io/fs"
	"path"

	"github.com/foci-store/foci/internal/core/mount"
)

// dirBatch is the maximum number of entries that are read from a directory at a time.
const dirBatch = 1024

// ReadDir implements [fs.ReadDirFile]. The entries come in a fixed order, but are not sorted by name. An
// entry that exists during the whole listing is returned exactly once.
func (f *File) ReadDir(n int) ([]fs.DirEntry, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []fs.DirEntry
	for n <= 0 || len(all) < n {
		limit := dirBatch
		if n > 0 {
			limit = min(limit, n-len(all))
		}
		b := &batch{fs: f.fs, dir: f.name}
		err := f.do(func(c *mount.Call) (err error) {
			if !f.opened.Ino.IsDir() {
				return mount.ENOTDIR
			}
			b.entries, err = c.ReadDir(f.opened.Ino, uint64(f.offset), limit)
			return err
		})
		if err != nil {
			return all, pathError("readdir", f.name, err)
		}
		if len(b.entries) == 0 {
			break
		}
		for i := range b.entries {
			all = append(all, dirEntry{b, i})
		}
		f.offset = int64(b.entries[len(b.entries)-1].Offset)
	}
	if n > 0 && len(all) == 0 {
		return nil, io.EOF
	}
	return all, nil
}

// batch holds directory entries that were read together.
type batch struct {
	fs      *FS
	dir     string
	entries []mount.DirEntry
	// prefetched is the number of leading entries whose inodes were requested. It is only used inside
	// operations of the volume, which run under its lock.
	prefetched int
}

// prefetchEntries is how many inodes are requested ahead of a call of Info.
const prefetchEntries = 64

type dirEntry struct {
	batch *batch
	index int
}

func (e dirEntry) entry() *mount.DirEntry { return &e.batch.entries[e.index] }
func (e dirEntry) Name() string           { return e.entry().Name }
func (e dirEntry) IsDir() bool            { return e.entry().Ino.IsDir() }
func (e dirEntry) Type() fs.FileMode      { return fileMode(e.entry().Mode).Type() }
func (e dirEntry) String() string         { return fs.FormatDirEntry(e) }

// Info loads the entry's inode. A caller that calls Info on one entry usually calls it on all entries, so Info also
// starts to load the following inodes.
func (e dirEntry) Info() (fs.FileInfo, error) {
	b, info := e.batch, &fileInfo{name: e.Name()}
	err := b.fs.do(func(c *mount.Call) (err error) {
		if end := min(e.index+prefetchEntries, len(b.entries)); end > b.prefetched {
			c.Prefetch(b.entries[max(b.prefetched, e.index):end])
			b.prefetched = end
		}
		info.attr, err = c.GetAttr(e.entry().Ino)
		if err == mount.ESTALE || err == nil && info.attr.Nlink == 0 {
			return mount.ENOENT
		}
		return err
	})
	if err != nil {
		return nil, pathError("lstat", path.Join(b.dir, e.Name()), err)
	}
	return info, nil
}
