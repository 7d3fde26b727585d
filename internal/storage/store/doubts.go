package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ClearDoubt durably clears the in-doubt flag of an object whose content was confirmed in place. The transfers argument
// is the result of [promises.Store.Transfers] from before the confirmation.
//
// Kinds of errors: Busy, Conflict (the doubt also covers another object), ReadOnly, and those of Query.
func (b *Backend) ClearDoubt(id foci.ID, transfers uint64) error {
	from, to := ring.TokenRange{First: id.Prefix(), Last: id.Prefix()}.IDs()
	shared := false
	err := b.Scan(from, to, func(other foci.ID, _ record.ReplicaState) bool {
		shared = other != id
		return !shared
	})
	if err != nil {
		return err
	}
	if shared {
		return &foci.Error{
			Kind: foci.Conflict, Msg: "the doubt of object " + id.Short() + " cannot be cleared, because another object has the same token",
			Fix: "get the object with --read one, check the content, and put the object again",
		}
	}
	return b.promises.ClearDoubt(id, transfers)
}
