package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/foci-store/foci/internal/core/sorted"
)

// order lazily sorts the keys in a table that belong to one kind of row. Each walk sorts only the keys added since the
// previous walk. Sorted runs are merged as in an LSM tree, so there are O(log n) runs and each key is merged O(log n)
// times, regardless of the number of walks.
type order struct {
	arrived []uint32 // indexes into the table's keys; guarded by Index.mu, like the rest of the table

	mu   sync.Mutex // guards the fields below
	done int        // number of entries of arrived that are in runs
	runs [][]uint32 // runs and its elements are never modified in place, only replaced.
}

// sorted returns sorted runs that contain at least the keys that the arrived argument lists. Both
// arguments must come from the same snapshot of the table.
func (o *order) sorted(keys []tableKey, arrived []uint32) [][]uint32 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(arrived) <= o.done {
		return o.runs
	}
	run := slices.Clone(arrived[o.done:])
	sortKeys(keys, run)
	n := len(o.runs)
	for n > 0 && len(o.runs[n-1]) < 2*len(run) {
		n--
		run = mergeRuns(keys, o.runs[n], run)
	}
	o.done, o.runs = len(arrived), append(slices.Clone(o.runs[:n]), run)
	return o.runs
}

// sortKeys sorts key indexes by key. It compares the eight bytes after the common prefix, and
// reads the full keys only on a tie, because that is usually a CPU cache miss.
func sortKeys(keys []tableKey, run []uint32) {
	common := keys[run[0]].key
	for _, k := range run {
		common = common[:sharedBytes(common, keys[k].key)]
	}
	type sorted struct {
		next uint64
		k    uint32
	}
	all := make([]sorted, len(run))
	for i, k := range run {
		var next [8]byte
		copy(next[:], keys[k].key[len(common):])
		all[i] = sorted{binary.BigEndian.Uint64(next[:]), k}
	}
	slices.SortFunc(all, func(a, b sorted) int {
		if c := cmp.Compare(a.next, b.next); c != 0 {
			return c
		}
		return bytes.Compare(keys[a.k].key, keys[b.k].key)
	})
	for i := range all {
		run[i] = all[i].k
	}
}

// sharedBytes returns the length of the common prefix of a and b.
func sharedBytes(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

func mergeRuns(keys []tableKey, a, b []uint32) []uint32 {
	return sorted.Merge(b, a, func(x, y *uint32) bool { return bytes.Compare(keys[*x].key, keys[*y].key) < 0 })
}

// walk iterates in order over a snapshot of a table's rows of one kind.
type walk struct {
	t       *table
	mu      *sync.RWMutex // the index's mutex
	keys    []tableKey    // the table's keys at the time of the snapshot
	arrived []uint32      // order.arrived at the time of the snapshot
	rows    uint32        // how many rows the table had; later ones are not seen
	kind    int
	upper   []byte
	runs    [][]uint32
	unread  [][]uint32 // the unread part of each run
	page    []walked   // the next rows
}

// walked is a row that a walk returns. Deletions are included, because they hide older rows.
type walked struct {
	key, row []byte
	deleted  bool
}

// The number of rows that a walk fetches per lock acquisition. The first page is small, because
// many walks are short.
const (
	firstPage = 4
	longPage  = 64
)

// newWalk starts a walk over a snapshot of the rows of one kind, up to the exclusive bound upper.
// It returns nil if the table has no rows of that kind. The caller must hold Index.mu and must
// close the walk.
func (t *table) newWalk(mu *sync.RWMutex, kind int, upper []byte) *walk {
	if t == nil || len(t.kinds[kind].arrived) == 0 {
		return nil
	}
	t.walks.Add(1)
	return &walk{
		t: t, mu: mu, keys: t.keys, arrived: t.kinds[kind].arrived, rows: uint32(len(t.rows)), kind: kind, upper: upper,
		page: make([]walked, 0, firstPage),
	}
}

func (w *walk) close() { w.t.walks.Add(-1) }

// seek goes to the first row whose key is not below key; Index.mu is not held.
func (w *walk) seek(key []byte) {
	if w.runs == nil {
		w.runs = w.t.kinds[w.kind].sorted(w.keys, w.arrived)
		w.unread = make([][]uint32, len(w.runs))
	}
	w.mu.RLock()
	defer w.mu.RUnlock()
	keys := w.t.keys // a run may refer to keys added after the snapshot
	for i, run := range w.runs {
		w.unread[i] = run[sort.Search(len(run), func(j int) bool { return bytes.Compare(keys[run[j]].key, key) >= 0 }):]
	}
	w.fill(firstPage)
}

// current returns the current row, or nil at the end.
func (w *walk) current() *walked {
	if len(w.page) == 0 {
		return nil
	}
	return &w.page[0]
}

func (w *walk) next() {
	if w.page = w.page[1:]; len(w.page) == 0 {
		w.mu.RLock()
		defer w.mu.RUnlock()
		w.fill(longPage)
	}
}

// fill fetches the next rows; Index.mu is held for reading.
func (w *walk) fill(maxRows int) {
	w.page = w.page[:0]
	for len(w.page) < maxRows {
		k, ok := w.popSmallest()
		if !ok {
			return
		}
		key := &w.t.keys[k]
		row := key.newest + 1
		for row > w.rows {
			row = w.t.rows[row-1].previous
		}
		if row > 0 {
			r := &w.t.rows[row-1]
			w.page = append(w.page, walked{key.key, r.row, r.deleted})
		}
	}
}

// popSmallest removes and returns the smallest remaining key.
func (w *walk) popSmallest() (k uint32, ok bool) {
	var key []byte
	at := -1
	for i, rest := range w.unread {
		if len(rest) == 0 {
			continue
		}
		if next := w.t.keys[rest[0]].key; at < 0 || bytes.Compare(next, key) < 0 {
			at, key = i, next
		}
	}
	if at < 0 || bytes.Compare(key, w.upper) >= 0 {
		return 0, false
	}
	k, w.unread[at] = w.unread[at][0], w.unread[at][1:]
	return k, true
}
