package sums

import (
	"encoding/binary"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// BenchmarkPut measures what the sums cost a put, in a tree for two million objects: the
// hash of the object before and after it, and its share of a batch of one record, which has
// the locks for itself.
func BenchmarkPut(b *testing.B) {
	k := keeper(vfs.NewCrashable(), &rows{states: map[foci.ID]record.ReplicaState{}})
	k.tree = digest.New(digest.DepthFor(2_000_000))
	var id foci.ID
	var before, after record.ReplicaState
	changes := make([]digest.Change, 1)
	for i := range b.N {
		binary.BigEndian.PutUint64(id[:], uint64(i)*0x9e3779b97f4a7c15) // another leaf each time
		after = record.ReplicaState{Base: foci.Version{Time: int64(i) + 1, Nonce: uint64(i)}, BaseOp: record.OpPut, Count: 1}
		before = after
		before.Base.Nonce++
		changes[0] = key.Change(&id, &before, &after)
		if err := k.Enter(changes, segment.Pos{Segment: 1}, func() error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}
