package object

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// AdmitGuess checks a new record that is marked [wire.Store.Guessed], and accepts any other record. The check replaces
// the writer's version query, so state must include the records that are not durable yet. AdmitGuess fails with Outbid,
// after which the writer falls back to an ordinary write.
func AdmitGuess(s *wire.Store, state *record.ReplicaState, now int64) error {
	switch v := s.Record.Version; {
	case !s.Guessed:
	case v.Less(state.Newest) && !mutant.On(mutant.GuessBelowNewest):
		return foci.Errorf(foci.Outbid, "the guessed version %v is older than the stored version %v", v, state.Newest)
	case s.Record.Op == record.OpPut && state.Exists():
		return foci.Errorf(foci.Outbid, "a put with a guessed version cannot replace an object")
	case v.Time > now+int64(foci.MaxClockAhead): // Asking the other owners to justify the timestamp would take longer than an ordinary write.
		return foci.Errorf(foci.Outbid, "the guessed version %v is too far ahead of this replica's clock", v)
	}
	return nil
}
