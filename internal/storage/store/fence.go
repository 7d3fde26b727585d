package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

// addFenced completes a Prepare response for an object whose base was not written by a
// compare-and-set. It adds the newest record that has fencing tokens and is older than that base.
// Such a record arrives only through a range transfer or a repair; see [promise.Fenced]. addFenced
// therefore reads the history only for such a base, and that history is short.
func (b *Backend) addFenced(id foci.ID, rep *wire.PrepareReply) error {
	base := &rep.ReplicaState
	if base.BaseOp == 0 || base.BaseOp.IsBallot() {
		return nil
	}
	var newest foci.Version
	err := b.index.Versions(&id, foci.Version{}, func(p index.Placed) bool {
		older := p.Entry.Version.Less(base.Base)
		if older && p.Entry.Op.IsFenced() {
			newest = p.Entry.Version
		}
		return older
	})
	if err != nil || newest.IsZero() {
		return err
	}
	log, _, err := b.Fetch(&wire.Fetch{ID: id, From: newest, To: newest, Limit: 1}, nil)
	if err == nil {
		rep.AddFenced(log.Entries)
	}
	return err
}
