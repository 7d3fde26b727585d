package fusefs

import (
	"cmp"
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// maxHints limits the names in a hintTable, each of which takes about 100 bytes.
	maxHints = 1 << 20
	// minSearch is the number of entries that a search reads even if it finds its file earlier.
	minSearch = 4096

	// NFS clients retry stale handles. If a failed search has read at least minMissEntries entries, the mount therefore
	// does not repeat that search for a while. The pause is missFactor times the duration of the search, but at least
	// minMissTime.
	minMissEntries = 256
	missFactor     = 20
	minMissTime    = 2 * time.Minute
)

// miss is a file that a search has not found. A rename or a new link changes the ctime, and so allows another search.
type miss struct {
	snapshotNode
	ctime fsformat.Timestamp
}

// hintTable remembers where files of a mounted subdirectory were last seen. A hint may be outdated or come from
// another snapshot, so it must be validated. The table stays empty until the first search.
type hintTable struct {
	searching chan struct{} // searching is a semaphore that is held during a search.

	mu     sync.Mutex
	names  map[mount.Ino]link
	misses map[miss]time.Time // misses holds the earliest time at which each failed search may be repeated.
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
	t.names[ino] = link{l.dir, strings.Clone(l.name)} // A substring could keep a much larger page in memory.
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
		t.names, t.misses = map[mount.Ino]link{}, map[miss]time.Time{}
	}
	return nil
}

func (t *hintTable) endSearch() { <-t.searching }

// missed reports whether a recent search has failed to find a file.
func (t *hintTable) missed(m miss) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.misses[m])
}

// addMiss records a failed search.
func (t *hintTable) addMiss(m miss, took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(t.misses, func(_ miss, until time.Time) bool { return now.After(until) })
	t.misses[m] = now.Add(max(minMissTime, missFactor*took))
}

// search reports whether a file has a name in the subtree. The first pass may use cached pages. The second pass uses
// current pages, and also finds a file that was moved into a directory that the first pass had already listed.
func (t subtree) search(a *mount.Attr) (inside bool, err error) {
	hints, m := &t.r.fs.hints, miss{snapshotNode{t.snapshot, a.Ino}, a.Ctime}
	if hints.missed(m) {
		return false, nil
	}
	if err := t.r.wait(hints.beginSearch); err != nil {
		return false, err
	}
	defer hints.endSearch()
	if inside, err = t.contains(a.Ino); inside || err != nil || hints.missed(m) {
		return inside, err
	}
	start := time.Now()
	if observe := t.r.fs.observe; observe != nil {
		defer func() { observe("search", time.Since(start), volume.Errno(err)) }()
	}
	cached, read := t, 0
	cached.fresh = false
	for _, pass := range []subtree{cached, t} {
		if read, err = pass.collectHints(a.Ino); err != nil {
			return false, err
		}
		if inside, err = t.contains(a.Ino); inside || err != nil {
			return inside, err
		}
	}
	if read >= minMissEntries {
		hints.addMiss(m, time.Since(start))
	}
	return false, nil
}

// collectHints lists the subtree until it has found a file. It then continues until it has read twice as many entries,
// so that searching for every file of the subtree takes linear time in total. It returns the number of entries that it
// has read.
func (t subtree) collectHints(file mount.Ino) (read int, err error) {
	fs := t.r.fs
	queue, queued := []mount.Ino{fs.volume.Root()}, map[mount.Ino]bool{}
	// Most renames stay in their directory, so the search starts in the file's last directory.
	last := cmp.Or(fs.nodes.nameOf(file), fs.hints.get(file)).dir
	if inside, _ := t.containsLink(link{dir: last}, last); inside && last != queue[0] { // An error recurs below.
		queue, queued[last] = []mount.Ino{last, queue[0]}, true
	}
	var after uint64
	var found link
	for limit := 0; len(queue) > 0 && (limit == 0 || read < limit); {
		entries, err := t.readDir(queue[0], after)
		if err != nil {
			return read, err
		}
		for _, e := range entries {
			read++
			after = e.Offset
			switch l := (link{queue[0], e.Name}); {
			case e.Ino == file && l.dir == last:
				found, limit = l, read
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
	fs.hints.add(file, found) // This hint is added last, so that no other hint evicts it.
	return read, nil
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
