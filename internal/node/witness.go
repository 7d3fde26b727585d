package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/witness"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// maxWitnessWrites limits the records that wait for their witnesses on one node.
const maxWitnessWrites = 1024

// errUnwitnessed fails a write that was in progress when the cluster began to keep witnesses. A gateway's search for
// records without a witness may have missed that write.
var errUnwitnessed = foci.Errorf(foci.OutcomeUnknown, "the layout changed while the record was being stored")

// lacksWitness reports whether a record's witness must be raised to the record's version before this replica stores the
// record. A repair sent by a node only copies a stored record, but a repair sent by a client may be part of a restore.
func (rs *replicaService) lacksWitness(in *mesh.Incoming, m *wire.Store) bool {
	if _, ok := witness.Of(m.Record.Name); !ok || m.Witnessed {
		return false
	}
	l := rs.layout.Load()
	return peer.KeepsWitnesses(l) && !(m.Repair && isStorageNode(l, &in.From))
}

// witnessAndStore raises a record's witness on its own goroutine, and then stores the record.
func (rs *replicaService) witnessAndStore(in *mesh.Incoming, m *wire.Store) {
	p := rs.peerOrFail(in)
	if p == nil {
		return
	}
	slot, err := rs.witnesses.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return
	}
	rs.tasks.Go(func() {
		defer rs.witnesses.release(slot)
		if err := rs.raiseWitness(p, m); err != nil {
			in.Fail(err)
			return
		}
		m.Witnessed = true
		rs.admitAndStore(in, m)
	})
}

func (rs *replicaService) raiseWitness(p *peer.Peer, m *wire.Store) error {
	access := wire.AccessObject
	if effect := m.Effect(); effect == record.Deletes || effect == record.Restates || m.Access >= wire.AccessAccepted {
		access = max(wire.AccessCopy, m.Access) // A full disk would accept this record, so it must accept the witness too.
	}
	name, _ := witness.Of(m.Record.Name)
	_, err, _ := rs.raising.Do(fmt.Sprintf("%v %d %s", m.Record.Version, access, name.Key), func() (any, error) {
		return nil, p.StoreWitness(rs.running, witness.Put(name, m.Record.Version), access)
	})
	if err == nil || errors.Is(err, foci.ErrNoSpace) {
		return err
	}
	// Busy tells the client that the record itself was not stored.
	return &foci.Error{Kind: foci.Busy, Msg: "cannot store " + name.String() + ": " + err.Error(), RetryAfter: 100 * time.Millisecond}
}
