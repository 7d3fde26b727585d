package chunkgc

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/store"
)

// errRegrouping postpones the garbage collection of a bucket. The collector asks only the bucket's current groups,
// but a group that is joining or has left may hold a record that the others lack.
var errRegrouping = &foci.Error{
	Kind: foci.Conflict, Msg: "the bucket's groups are changing", Fix: "wait with foci layout groups --wait; garbage collection resumes afterwards",
}

// mayBeRegrouping reports whether an object may be in a bucket whose groups are changing. A backend that has no
// readable record of the object cannot rule that out, unless the change does not involve its group g.
func mayBeRegrouping(l *layout.Snapshot, b *store.Backend, g foci.Group, id foci.ID) bool {
	if l.Regroup == nil || !slices.Contains(l.Regroup.Involved, g) {
		return false
	}
	name, err := b.NameOf(id)
	return err != nil || name.Bucket == "" || l.RegroupOf(name.Bucket) != nil
}
