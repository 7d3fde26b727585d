package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// forDelete returns a view of the session whose chunks are exempt from the quota and may use the reserve
// of a full disk.
func (s *Session) forDelete() *Session {
	next := *s
	next.deleting = true
	return &next
}

// discard permanently deletes unversioned content with appends, without copying the content. In a bucket
// that does not allow this, discard converts the content into a version instead. If discard returns false
// and no error, the caller must read the object again.
func (s *Session) discard(ctx context.Context, n foci.Name, id foci.Version) (deleted bool, err error) {
	o, unchanged, err := s.openUnchanged(ctx, n)
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return false, nil
		}
		return false, err
	}
	_ = o.Close() // never fails
	if o.found.ReplicaState.BaseOp.IsVersioned() {
		return false, nil
	}
	if o.info.Version == id && unchanged.Is != nil {
		remove := record.Record{Entry: record.Entry{Op: record.OpRemove}, Name: n}
		r, err := s.propose(ctx, &mutation{rec: remove, condition: unchanged, edit: paxos.Edit{Kind: paxos.Clear}, isStep: true})
		if changedFirst(err) {
			return false, nil
		}
		if !r.needsCopy {
			return err == nil, err
		}
	}
	return false, s.forDelete().convert(ctx, n)
}
