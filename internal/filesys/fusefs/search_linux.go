package fusefs

import (
	"errors"
	"strings"
	"sync"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// maxHints limits the names in a hintTable, each of which takes about 100 bytes.
	maxHints = 1 << 20
	// minSearch is the number of entries that a search reads even if it finds its file earlier.
	minSearch = 4096
)

// hintTable remembers where files of a mounted subdirectory were last seen. A hint may be outdated or come from
// another snapshot, so it must be validated. The table stays empty until the first search.
type hintTable struct {
	searching chan struct{} // searching holds a value during a search.

	mu    sync.Mutex
	names map[mount.Ino]link
}

func (t *hintTable) get(ino mount.Ino) link {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.names[ino]
}

// add records a name of a file. If the table is full, a random hint is dropped.
func (t *hintTable) add(ino mount.Ino, l link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.names == nil || l.dir == 0 || ino.IsDir() || t.names[ino] == l {
		return
	}
	if len(t.names) >= maxHints {
		for victim := range t.names {
			delete(t.names, victim)
			break
		}
	}
	t.names[ino] = link{l.dir, strings.Clone(l.name)} // The name may be part of a much larger page.
}

// beginSearch waits for the end of other searches, whose hints may make another search unnecessary.
func (t *hintTable) beginSearch(cancel <-chan struct{}) error {
	select {
	case t.searching <- struct{}{}:
	case <-cancel:
		return volume.ErrInterrupted
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.names == nil {
		t.names = map[mount.Ino]link{}
	}
	return nil
}

func (t *hintTable) endSearch() { <-t.searching }

// search reports whether a file has a name in the subtree. The first pass may use cached pages. The second pass uses
// current pages, and also finds a file that was moved behind the first pass.
func (t subtree) search(ino mount.Ino) (bool, error) {
	hints := &t.r.fs.hints
	if err := t.r.wait(hints.beginSearch); err != nil {
		return false, err
	}
	defer hints.endSearch()
	cached := t
	cached.fresh = false
	for _, pass := range []subtree{cached, t} {
		if inside, err := t.contains(ino); inside || err != nil {
			return inside, err
		}
		if err := pass.collectHints(ino); err != nil {
			return false, err
		}
	}
	return t.contains(ino)
}

// collectHints lists the subtree until it has found a file. It then reads as many entries again, so that the searches
// for all files of the subtree take linear time together.
func (t subtree) collectHints(file mount.Ino) error {
	fs := t.r.fs
	queue, queued := []mount.Ino{fs.volume.Root()}, map[mount.Ino]bool{}
	var after uint64
	var found link
	for read, limit := 0, 0; len(queue) > 0 && (limit == 0 || read < limit); {
		entries, err := t.readDir(queue[0], after)
		if err != nil {
			return err
		}
		for _, e := range entries {
			read++
			after = e.Offset
			switch l := (link{queue[0], e.Name}); {
			case e.Ino == file:
				found, limit = l, max(2*read, minSearch)
			case !e.Ino.IsDir():
				fs.hints.add(e.Ino, l)
			case !queued[e.Ino]: // A directory that is being moved can appear twice.
				queue, queued[e.Ino] = append(queue, e.Ino), true
			}
		}
		if len(entries) == 0 {
			queue, after = queue[1:], 0
		}
	}
	fs.hints.add(file, found) // This hint comes last, so that no other hint evicts it.
	return nil
}

// readDir returns the next entries of a directory, and starts to load its subdirectories. A removed or damaged
// directory counts as empty, so that the search still finds the files of other directories.
func (t subtree) readDir(dir mount.Ino, after uint64) (entries []mount.DirEntry, err error) {
	err = t.do(func(c *mount.Call) (err error) {
		entries, err = c.ReadDir(dir, after, prefetchEntries)
		for i, e := range entries {
			if e.Ino.IsDir() && !t.fresh {
				c.Prefetch(entries[i : i+1])
			}
		}
		return err
	})
	if errors.Is(err, mount.ESTALE) || errors.Is(err, mount.EIO) {
		return nil, nil
	}
	return entries, err
}
