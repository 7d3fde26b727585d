package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A manifest record must not be sent before its chunks are durable. The earlier steps of the change do not depend on
// the chunks. In a bucket with object lock, those steps include a durable write of the lock record. A caller can run
// them while the chunks are being uploaded:
//
//  1. Run the change with [Edit.Reserves]. It gets its promises, builds its record and vouches for it, but does not send it.
//  2. Wait for the chunks.
//  3. Run the same change with the [Reservation] in [Edit.Reserved]. It starts by sending that record.
//
// To the replicas, the pause between the two runs looks like a delayed message. If another ballot has won meanwhile,
// the change continues as usual.

// Reservation is a record that is ready to be sent. Use it only once.
type Reservation struct {
	record    record.Record
	vouchedIn foci.Epoch
}

// Reservation returns the result of a change with [Edit.Reserves]. It is nil if the change has failed. The object's content is
// unchanged in both cases.
func (p *Proposer) Reservation() *Reservation { return p.reserved }

// resume sends a reserved record.
func (p *Proposer) resume(now time.Duration, r *Reservation) quorum.Out {
	p.ballot, p.seen = r.record.Version, r.record.Version
	if r.record.Op.IsVersioned() {
		h, _ := record.VersionHeaderOf(r.record.Meta) // the record is valid
		p.headers = map[foci.Version]record.VersionHeader{p.ballot: h}
	}
	if mutant.On(mutant.ReservedForever) {
		return p.send(now, r.record, true, p.cfg.Plan.Epoch)
	}
	return p.send(now, r.record, true, r.vouchedIn)
}
