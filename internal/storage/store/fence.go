package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

// addFenced adds the newest record with fencing tokens below a plain (non-ballot) base to a
// Prepare response. Such a record arrives only through a range transfer or a repair; see
// [promise.Fenced]. The history is therefore read only for plain bases, and is short.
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
