package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

// addFenced adds to a promise the newest record with fencing tokens that is below a plain base. One
// comes there only when the backend takes a part of the ring over, or is repaired: see
// [promise.Fenced]. So the history, which is short, is read for plain bases alone.
func (b *Backend) addFenced(id foci.ID, rep *wire.PrepareReply) error {
	base := &rep.Vote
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
