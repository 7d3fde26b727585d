package index

import (
	"encoding/binary"
	"math/bits"
	"sync/atomic"

	"github.com/foci-store/foci"
)

// idFilter can show that no object has a given id, so that the put of a new object needs no index search. It is a list
// of in-memory Bloom filters. Each filter holds twice as many ids as the previous one, up to maxIDsPerFilter. The cap
// limits wasted memory, because the last filter may stay nearly empty. Ids are never removed.
//
// Commits add their ids before the rows become visible. [Index.collectIDs] adds the ids that
// existed at startup; until it finishes, the filter rules nothing out.
//
// Writers hold Index.mu for writing. Readers take no lock: they load one filterState, in which
// bits are only ever set.
type idFilter struct {
	maxBytes int64 // size limit in bytes, above which the filter is disabled; 0: disabled
	state    atomic.Pointer[filterState]

	shared *atomic.Int64 // shared is the total size of the disk's filters. maxBytes limits this total.
	held   atomic.Int64  // held is this filter's part of the total in the shared field.
}

// idKey is the prefix of an id that index keys contain.
type idKey [keyLen]byte

// filterState is the content of an idFilter. It is immutable, except that bits in its parts may be set.
type filterState struct {
	ready bool // the filter contains all existing ids
	parts []*bloomPart
}

// bloomPart is a Bloom filter in blocks of one cache line.
type bloomPart struct {
	words     []uint64
	capacity  int64 // capacity
	remaining int64 // how many more ids fit; guarded by Index.mu
}

const (
	blockWords      = 8
	bitsPerID       = 10
	idProbes        = 6
	firstIDs        = 64 << 10
	maxIDsPerFilter = 4 << 20
	maxFilter       = 64 << 20 // bytes: 50 million ids
	probeBits       = 9        // bits needed to address one bit of a block

	// A false positive costs a search, and every filter in the list is checked. Small filters
	// are cheap, so they get more bits per id.
	smallIDs  = 1 << 20
	smallBits = 16
)

func newIDFilter(maxBytes int64) *idFilter {
	f := &idFilter{maxBytes: maxBytes, shared: new(atomic.Int64)}
	f.state.Store(new(filterState))
	return f
}

// lacks reports whether there is certainly no object with the id.
func (f *idFilter) lacks(id *foci.ID) bool {
	s := f.state.Load()
	return s.ready && !s.has((*idKey)(id[:keyLen]))
}

func (s *filterState) has(id *idKey) bool {
	for _, p := range s.parts {
		if p.has(id) {
			return true
		}
	}
	return false
}

// add adds an id.
func (f *idFilter) add(id *idKey) {
	s := f.state.Load()
	if f.maxBytes == 0 || s.has(id) {
		return
	}
	n := len(s.parts)
	if n == 0 || s.parts[n-1].remaining <= 0 {
		next := int64(firstIDs)
		if n > 0 {
			next = min(2*s.parts[n-1].capacity, maxIDsPerFilter)
		}
		if !f.reserve(next) {
			return
		}
		s = f.state.Load()
	}
	last := s.parts[len(s.parts)-1]
	last.remaining--
	last.set(id)
}

// reserve adds a filter for the given number of ids. If that exceeds the size limit, it
// disables the idFilter and returns false.
func (f *idFilter) reserve(ids int64) bool {
	bits := int64(bitsPerID)
	if ids <= smallIDs {
		bits = smallBits
	}
	blocks := (ids*bits + 64*blockWords - 1) / (64 * blockWords)
	s := f.state.Load()
	bytes := blocks * blockWords * 8
	f.held.Add(bytes)
	if f.shared.Add(bytes) > f.maxBytes {
		f.release()
		f.maxBytes = 0
		f.state.Store(new(filterState))
		return false
	}
	p := &bloomPart{words: make([]uint64, blocks*blockWords), capacity: ids, remaining: ids}
	f.state.Store(&filterState{ready: s.ready, parts: append(s.parts[:len(s.parts):len(s.parts)], p)})
	return true
}

// release returns the filter's memory to the budget.
func (f *idFilter) release() { f.shared.Add(-f.held.Swap(0)) }

// complete records that the filter contains all existing ids.
func (f *idFilter) complete() {
	if f.maxBytes > 0 {
		f.state.Store(&filterState{ready: true, parts: f.state.Load().parts})
	}
}

// block returns an id's block and the bits that select its probes. Ids are hashes already, so
// their bytes are used directly.
func (p *bloomPart) block(id *idKey) (block []uint64, probes uint64) {
	le := binary.LittleEndian
	at, _ := bits.Mul64(le.Uint64(id[8:]), uint64(len(p.words)/blockWords)) // the result depends mostly on id[12:16]
	return p.words[at*blockWords:][:blockWords], uint64(le.Uint32(id[16:])) | uint64(le.Uint32(id[8:]))<<32
}

func (p *bloomPart) has(id *idKey) bool {
	block, probes := p.block(id)
	for range idProbes {
		bit := probes % (1 << probeBits)
		if atomic.LoadUint64(&block[bit/64])&(1<<(bit%64)) == 0 {
			return false
		}
		probes >>= probeBits
	}
	return true
}

func (p *bloomPart) set(id *idKey) {
	block, probes := p.block(id)
	for range idProbes {
		bit := probes % (1 << probeBits)
		atomic.OrUint64(&block[bit/64], 1<<(bit%64))
		probes >>= probeBits
	}
}

// collectBatch is how many ids are added under the lock at once.
const collectBatch = 256

// beginIDs marks the filter as complete if the index is empty, so that a rebuild can use it.
func (x *Index) beginIDs() error {
	empty := true
	err := x.each([]byte{rowObject}, []byte{rowObject + 1}, func([]byte, []byte) (bool, error) {
		empty = false
		return false, nil
	})
	if empty && err == nil {
		x.mu.Lock()
		x.ids.complete()
		x.mu.Unlock()
	}
	return err
}

// collectIDs adds the ids of the objects that were in the index at startup to the filter. It stops
// early if the index is closed.
func (x *Index) collectIDs(collected chan struct{}) {
	defer close(collected)
	m, err := x.Meta()
	if err != nil {
		return
	}
	x.mu.Lock()
	more := x.ids.reserve(max(firstIDs, int64(m.Totals.Objects)*5/4))
	x.mu.Unlock()
	if !more {
		return
	}
	ids := make([]idKey, 0, collectBatch)
	err = x.each([]byte{rowObject}, []byte{rowObject + 1}, func(key, _ []byte) (bool, error) {
		if len(key) != 1+keyLen {
			return false, badRow("object")
		}
		if ids = append(ids, idKey(key[1:])); len(ids) < collectBatch {
			return true, nil
		}
		more = x.collect(ids)
		ids = ids[:0]
		return more, nil
	})
	if err != nil {
		x.log.Warn("cannot build the index's filter of object ids; puts of new objects are slower until the node is restarted", "err", err)
		return
	}
	if more && x.collect(ids) {
		x.mu.Lock()
		x.ids.complete()
		x.mu.Unlock()
	}
}

// collect adds ids. It reports false when the index is being closed.
func (x *Index) collect(ids []idKey) bool {
	select {
	case <-x.closing:
		return false
	default:
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range ids {
		x.ids.add(&ids[i])
	}
	return true
}
