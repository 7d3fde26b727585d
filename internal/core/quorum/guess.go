package quorum

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// NewGuess returns a machine that stores a put or a remove in one round trip, under a version with the given timestamp.
// Each replica checks that the record is its newest, so a successful write is ordered after every earlier write, as if
// there had been a version query.
//
// After any failure the caller must write the record again in the ordinary way. Some replicas may have stored the
// guess, so the change must be one that may be applied twice.
func NewGuess(cfg Config, rec record.Record, timestamp int64) *Write {
	w := NewWrite(cfg, rec)
	w.cfg.AddSalt(&w.rec)
	w.rec.Version = foci.Version{Time: timestamp, Nonce: cfg.Nonce()}
	w.chosen, w.guessed = true, true
	return w
}

// distrustDuplicate turns the acknowledgement of a duplicate into a failure. The replica may have received the record
// through a repair or a range transfer, which does not check that the record is the newest.
func distrustDuplicate(a *Answer) {
	if reply, ok := a.Msg.(*wire.StoreReply); ok && a.Err == nil && reply.Dup && !mutant.On(mutant.GuessDuplicateCounts) {
		a.Err, a.Stray = foci.Errorf(foci.Outbid, "the replica already had the guessed version"), true
	}
}
