package chunkgc

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/store"
)

// errRegrouping postpones the garbage collection of a bucket. The collector asks only the bucket's current groups, but
// a group that is joining or has left may hold a record that the current groups lack.
var errRegrouping = &foci.Error{
	Kind: foci.Conflict, Msg: "the bucket's groups are changing", Fix: "wait with foci layout groups --wait; garbage collection resumes afterwards",
}

// mayBeRegrouping reports whether an object may be in a bucket whose groups are changing. If the backend has no
// readable record of the object, the bucket is unknown. The result is then true whenever the change involves the
// backend's group g.
func mayBeRegrouping(l *layout.Snapshot, b *store.Backend, g foci.Group, id foci.ID) bool {
	if l.Regroup == nil || !slices.Contains(l.Regroup.Involved, g) {
		return false
	}
	name, err := b.NameOf(id)
	return err != nil || name.Bucket == "" || l.RegroupOf(name.Bucket) != nil
}
