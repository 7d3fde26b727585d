package sums

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestPartsOfLeaves checks the sums of token ranges that end inside a leaf, and counts the rows that are
// read for them. As on a backend of a large group, all objects crowd into a few leaves.
func TestPartsOfLeaves(t *testing.T) {
	const objects, leaf, gap = 2000, 1 << (64 - digest.MinDepth), 1 << (64 - digest.MinDepth) / 1000
	at := func(i int) uint64 { return leaf/2 + uint64(i)*gap } // half a leaf, a complete leaf, and another half
	version := foci.Version{Time: 1, Nonce: 1}
	state := record.ReplicaState{Base: version, BaseOp: record.OpPut, Count: 1, Newest: version}
	ids := make([]foci.ID, objects)
	for i := range ids {
		binary.BigEndian.PutUint64(ids[i][:], at(i))
	}
	read := 0
	cfg := config(vfs.NewCrashable(), new(rows))
	cfg.Scan = func(from, to foci.ID, yield func(foci.ID, uint32, *record.ReplicaState) bool) error {
		i, _ := slices.BinarySearchFunc(ids, from, func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) })
		for ; i < objects && bytes.Compare(ids[i][:], to[:]) <= 0; i++ {
			if read++; !yield(ids[i], 0, &state) {
				break
			}
		}
		return nil
	}
	k := New(cfg, 0)
	k.Start(segment.Pos{}, segment.Pos{})
	complete(t, k)
	k.Stop()

	for name, c := range map[string]struct{ first, last, maxRead int }{
		"the backend's own range":   {0, objects - 1, 0},
		"objects before the range":  {490, objects - 1, 12},
		"objects after the range":   {0, 1510, 12},
		"objects on both sides":     {600, 609, 11},
		"one leaf, objects after":   {0, 9, 11},
		"one leaf, objects before":  {1990, objects - 1, 11},
		"one object is not covered": {1, objects - 1, 501},
	} {
		var want record.Sum
		for i := c.first; i <= c.last; i++ {
			want = want.Add(key.Object(&ids[i], &state).Live)
		}
		read = 0
		got, _, err := k.Answer(digest.Live, &digest.Request{Cells: []uint32{0}}, []ring.TokenRange{{First: at(c.first), Last: at(c.last)}})
		if err != nil || got[0] != want || read > c.maxRead {
			t.Errorf("%s: got %v, %v after reading %d rows, want %v after at most %d", name, got, err, read, want, c.maxRead)
		}
	}
}
