package listing_test

import (
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// epoch is that of all replicas.
const epoch = 3

// replica is a backend as a listing sees it.
type replica struct {
	keys  map[string]wire.Listed
	old   bool // of an earlier build: no delimiters, no tags, no omitted tombstones
	limit int  // keys of a page; 0 = as many as are asked for
	rows  int  // rows that a page reads; 0 = any number

	dead    bool // dead makes every request fail.
	silent  bool // silent leaves every request without a response.
	merging bool // merging leaves requests without a response, unless they accept a partial response.

	sorted []string // sorted caches the keys in order. Keys are never deleted from the map.
}

// holds makes a replica keep a put or a remove.
func (r *replica) hold(key string, op record.Op, time int64) {
	e := record.Entry{Version: foci.Version{Time: time, Nonce: 1}, Op: op, Hash: record.Hash{byte(time)}}
	k := wire.Listed{Key: key, ReplicaState: record.ReplicaState{Base: e.Version, BaseOp: op, Count: 1, Sum: e.Sum(), Size: uint64(time), Newest: e.Version}}
	if op == record.OpPut {
		k.Tag = wire.Tag{Content: wire.Whole, Hash: e.Hash}
	}
	if r.keys == nil {
		r.keys = map[string]wire.Listed{}
	}
	if had, ok := r.keys[key]; !ok || had.ReplicaState.Newest.Less(e.Version) {
		r.keys[key] = k
	}
}

// list answers as a store does.
func (r *replica) list(q *wire.List) *wire.ListReply {
	m := &wire.ListReply{Epoch: epoch}
	limit := int(q.Limit)
	if r.limit > 0 {
		limit = min(limit, r.limit)
	}
	delimiter := q.Delimiter
	if r.old {
		delimiter = ""
	}
	skip, passed, rows := "", "", 0
	if len(r.sorted) != len(r.keys) {
		r.sorted = slices.Sorted(maps.Keys(r.keys))
	}
	first, _ := slices.BinarySearch(r.sorted, q.After)
	for _, key := range r.sorted[first:] {
		k := r.keys[key]
		p, grouped := listing.CommonPrefix(key, q.Prefix, delimiter)
		if key <= q.After || !strings.HasPrefix(key, q.Prefix) || grouped && p == skip {
			continue
		}
		if len(m.Keys) == limit || r.rows > 0 && rows == r.rows {
			m.More, m.Until = true, passed
			break
		}
		rows++
		if !k.ReplicaState.Exists() && (grouped && !q.Removed || !r.old && q.Mode&wire.ListMayOmit != 0) {
			passed, m.Omitted = key, m.Omitted || !grouped
			continue
		}
		passed = ""
		if k.Skips = grouped; grouped {
			skip = p
		}
		if r.old {
			k.Tag = wire.Tag{}
		}
		m.Keys = append(m.Keys, k)
	}
	return m
}
