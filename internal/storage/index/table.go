package index

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"
)

// table is an in-memory hash table of rows. Hashing suits the workload, in which most rows are
// looked up once, by key. An update appends a row that links to the previous one, so that a
// walk sees a consistent snapshot. While no walk is running, a row of the same length is
// overwritten in place.
//
// One goroutine at a time changes a table, with Index.mu held for writing; lookups
// hold it for reading.
type table struct {
	slots []uint32 // index of a key, plus one; 0: free
	keys  []tableKey
	rows  []tableRow
	chunk []byte   // free memory for keys and rows
	taken [][]byte // chunks in use, including the current one
	free  [][]byte // unused chunks, kept for reuse
	bytes int64    // approximate memory use of the table
	kinds [len(rowKinds)]order
	walks atomic.Int32 // number of running walks
}

// tableKey is a key in a table. Only newest ever changes.
type tableKey struct {
	key    []byte
	hash   uint32
	newest uint32 // index of its newest row
}

// tableRow is one value of a key. Each update can add another.
type tableRow struct {
	row      []byte
	previous uint32 // index of the row that this one replaces, plus one; 0: none
	deleted  bool
}

const (
	tableKeyBytes = 32 + 2*8 + 2*4 // includes the key's hash slots and its entry in the sort order
	tableRowBytes = 32
	tableChunk    = 64 << 10
	minSlots      = 256
)

func newTable() *table { return &table{slots: make([]uint32, minSlots)} }

// empty returns an empty table that reuses the memory of t, or nil if walks still use t. t must
// be unreachable for commits, lookups and new walks.
func (t *table) empty() *table {
	if t.walks.Load() > 0 {
		return nil
	}
	clear(t.slots)
	clear(t.keys)
	clear(t.rows)
	e := &table{slots: t.slots, keys: t.keys[:0], rows: t.rows[:0], free: append(t.free, t.taken...)}
	for i := range t.kinds {
		e.kinds[i].arrived = t.kinds[i].arrived[:0]
	}
	return e
}

// find returns the index of a key.
func (t *table) find(key []byte, hash uint32) (k uint32, found bool) {
	mask := uint32(len(t.slots) - 1)
	for i := hash & mask; t.slots[i] != 0; i = (i + 1) & mask {
		k = t.slots[i] - 1
		if t.keys[k].hash == hash && bytes.Equal(t.keys[k].key, key) {
			return k, true
		}
	}
	return 0, false
}

func hashOf(key []byte) uint32 { return uint32(xxh3.Hash(key)) }

// get returns the newest row of a key.
func (t *table) get(key []byte, hash uint32) (row *tableRow, found bool) {
	k, found := t.find(key, hash)
	if !found {
		return nil, false
	}
	return &t.rows[t.keys[k].newest], true
}

// put adds a row for key, or a deletion marker if deleted is true.
func (t *table) put(key, row []byte, deleted bool) {
	hash := hashOf(key)
	k, found := t.find(key, hash)
	if !found {
		t.add(key, hash, tableRow{row: t.keep(row), deleted: deleted})
		return
	}
	newest := &t.keys[k].newest
	if last := &t.rows[*newest]; len(last.row) == len(row) && t.walks.Load() == 0 {
		copy(last.row, row)
		last.deleted = deleted
		return
	}
	t.rows = append(t.rows, tableRow{row: t.keep(row), previous: *newest + 1, deleted: deleted})
	*newest = uint32(len(t.rows) - 1)
	t.bytes += tableRowBytes
}

// add adds the first row of a key.
func (t *table) add(key []byte, hash uint32, row tableRow) {
	if 4*len(t.keys) >= 3*len(t.slots) {
		t.grow()
	}
	k := uint32(len(t.keys))
	t.insert(hash, k)
	t.keys = append(t.keys, tableKey{key: t.keep(key), hash: hash, newest: uint32(len(t.rows))})
	t.rows = append(t.rows, row)
	o := &t.kinds[kindOf(key)]
	o.arrived = append(o.arrived, k)
	t.bytes += tableKeyBytes + tableRowBytes
}

func (t *table) insert(hash, k uint32) {
	mask := uint32(len(t.slots) - 1)
	i := hash & mask
	for t.slots[i] != 0 {
		i = (i + 1) & mask
	}
	t.slots[i] = k + 1
}

func (t *table) grow() {
	t.slots = make([]uint32, 2*len(t.slots))
	for k := range t.keys {
		t.insert(t.keys[k].hash, uint32(k))
	}
}

// keep copies b into the table's memory and returns the copy.
func (t *table) keep(b []byte) []byte {
	n := len(b)
	t.bytes += int64(n)
	if n > tableChunk/4 {
		return bytes.Clone(b)
	}
	if n > len(t.chunk) {
		if last := len(t.free) - 1; last >= 0 {
			t.chunk, t.free = t.free[last], t.free[:last]
		} else {
			t.chunk = make([]byte, tableChunk)
		}
		t.taken = append(t.taken, t.chunk)
	}
	kept := t.chunk[:n:n]
	t.chunk = t.chunk[n:]
	copy(kept, b)
	return kept
}

// spareTime is how long a spilled table's memory is kept for reuse. Reuse matters because growing a
// new table takes as long as filling it.
const spareTime = 5 * time.Second

// keep saves t as the next active table, for up to spareTime.
func (x *Index) keep(t *table) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.spare = t
	if x.idle != nil {
		x.idle.Reset(spareTime)
		return
	}
	x.idle = time.AfterFunc(spareTime, func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.spare = nil
	})
}
