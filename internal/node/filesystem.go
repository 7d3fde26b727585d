package node

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// createFileSystem serves a request to create the bucket of a file system.
func (ls *layoutService) createFileSystem(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	if q.Bucket.HistoryLimit != nil {
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: "bucket " + foci.Clip(q.Bucket.Name),
			Msg: "a file system keeps no history, so it cannot have a history limit", Fix: "omit the history limit",
		}
	}
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	next, err := ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		return ls.createBucket(ctx, l, q.Bucket)
	})
	if err != nil {
		return nil, err
	}
	return describeChange(next), nil
}

// checkAccess refuses an ordinary change to the bucket of a file system. In any other bucket it
// clears m.Access, so that only the writes that [wire.AccessCopy] and [wire.AccessRevocation] describe can bypass the
// quota or use the disk's reserve.
func checkAccess(s *layout.Snapshot, m *wire.Store) error {
	bucket := m.Record.Name.Bucket
	// A read of a revoked user's record may have to copy the revocation to another replica. A witness is always sent as
	// a repair.
	isCopy := m.Access == wire.AccessCopy && m.Repair && !strings.HasPrefix(m.Record.Name.Key, reserved.Witnesses)
	switch {
	case (isCopy || m.Access == wire.AccessRevocation) && reserved.MayRevoke(m.Record.Name):
		m.Access = wire.AccessRevocation
		return nil
	case m.Access == wire.AccessCopy && (m.Repair || m.Record.Op == record.OpChunk && !s.Buckets[bucket].FileSystem):
		return nil
	case m.Access >= wire.AccessCopy:
		m.Access = wire.AccessObject
	}
	switch {
	case !s.Buckets[bucket].FileSystem:
		m.Access = wire.AccessObject
	case m.Access == wire.AccessObject && m.ChangesObject():
		return wire.FileSystemError(bucket)
	}
	return nil
}
