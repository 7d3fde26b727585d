package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Have reports whether the backend has a version of an object. The stored form must satisfy the form in the sent
// argument; see [record.Shard.Satisfies].
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (b *Backend) Have(id foci.ID, v foci.Version, h record.Hash, sent record.Shard) (wire.HaveState, error) {
	if err := b.reader.Enter(); err != nil {
		return wire.HaveNo, err
	}
	defer b.reader.Leave()
	// Check the queue before the index, so that a record that leaves the queue in between is
	// found in the index. A resent record can be in both.
	w, waits := b.queue.Find(id, v)
	has, _, found, err := b.reader.Locate(&id, v)
	switch {
	case err != nil:
		return wire.HaveNo, err
	case found && b.promises.CheckAcknowledgeable(id, has.Entry.Op, v) != nil:
		return wire.HaveNo, nil
	case found && (has.Entry.Hash != h || has.Entry.Shard.Satisfies(sent)):
		return haveState(has.Entry.Hash == h, wire.HaveStored), nil
	case waits && (w.Hash != h || w.Shard.Satisfies(sent)):
		return haveState(w.Hash == h, wire.HaveInProgress), nil
	default:
		return wire.HaveNo, nil
	}
}

func haveState(same bool, s wire.HaveState) wire.HaveState {
	if !same {
		return wire.HaveConflict
	}
	return s
}
