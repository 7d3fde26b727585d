package node

import (
	"cmp"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/core/access"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// put is the replica's side of a put, append or remove. A large body first waits for admission control. Once the
// complete record has arrived, put validates it, appends it to the log, and acknowledges it when it is fsynced and
// visible. A duplicate of a stored record is acknowledged too.
func (rs *replicaService) put(in *mesh.Incoming, m *wire.Store) {
	rs.traceArrival(in, &m.Target)
	if int64(m.Record.Length) != in.BodyLen() {
		in.Fail(foci.Errorf(foci.Protocol, "record %v: %d bytes of payload in the body, the header says %d", m.Record.Version, in.BodyLen(), m.Record.Length))
		return
	}
	if m.Spread {
		rs.spread(in, m)
		return
	}
	b := rs.quorumBackend(in, &m.Target, &m.Record.ID)
	if b == nil {
		return
	}
	misplaced := rs.checkPlacement(m)
	l := rs.layout.Load() // Load the layout after checkPlacement, because the creation of an export may just have ended.
	if err := cmp.Or(misplaced, checkExportWrite(in, l, m), checkForm(in, l, m), checkHeadroom(b, m)); err != nil {
		in.Fail(err)
		return
	}
	if copies := in.Copies(); copies > 0 && m.Trace.Noted() {
		rs.traces.Note(m.Trace, "this node is the forwarder; copy requests expected: %d", copies)
	}
	in.CollectFor(b.ID(), func(err error) {
		if err == nil {
			m.Record.Payload, m.Sums = in.Body, in.Sums
			err = checkRecord(in, m)
			m.Checked = err == nil
		}
		if err != nil {
			in.Fail(err)
			return
		}
		m.Evidence = initialEvidence(&in.From)
		if m.Recode { // The write cannot add a record, so it needs neither the check of object lock nor the collector's check.
			rs.storeRecord(in, m, func() {})
			return
		}
		rs.quotas.trackDelete(in, b.ID(), m)
		rs.guardAndStore(in, m)
	})
}

// checkRecord validates a record whose payload has arrived. A new chunk or shard from this process is not hashed again if
// it comes with its block checksums: the sender has computed the hash and those checksums from the same buffer, which it owns.
// A later change of that memory is thus not detected before the acknowledgement, but it fails the hash in a read.
func checkRecord(in *mesh.Incoming, m *wire.Store) error {
	if in.IsLocal() && in.Sums != nil && m.Record.Op == record.OpChunk && !m.Repair {
		return m.Record.CheckFields()
	}
	return invalidIfCorrupt(m.Record.Check())
}

// backendQueueBytes limits the total size of the records that wait for one backend's fsync. The limit
// leaves room for the bodies that passed admission control and for the bodies that bypass it: small
// bodies, relayed bodies, and bodies from a gateway in this process.
const backendQueueBytes = 128 << 20

// Frame checksums are reused as the log's block checksums, so both block sizes must be equal.
var _ *[segment.Block]byte = (*[frame.MaxFragment]byte)(nil)

// storeRecord stores a complete record and responds. If the record's timestamp is ahead of this node's clock and
// another owner provides evidence for it, storeRecord runs again. It calls the end callback when the record is visible
// or has failed.
func (rs *replicaService) storeRecord(in *mesh.Incoming, m *wire.Store, end func()) {
	rs.storeWithin(in, m, admission{}, end)
}

// storeWithin is [replicaService.storeRecord] with an argument that says how the quota check treats the record.
func (rs *replicaService) storeWithin(in *mesh.Incoming, m *wire.Store, how admission, end func()) {
	// Look the backend up again. The layout may have changed while the body arrived, and an
	// acknowledgement must be valid under the layout at the time it is sent.
	b := rs.quorumBackend(in, &m.Target, &m.Record.ID)
	if b == nil {
		end()
		return
	}
	if !m.Repair && !rs.admitsWrite(in, b) {
		end()
		return
	}
	defer rs.backends.holdChannel(in, b).end()
	write := rs.backends.beginWrite(b)
	ticket, err := rs.quotas.admit(b, m, how)
	if err == quota.ErrOutdated {
		rs.tasks.Go(func() {
			rs.quotas.await(b.ID(), m.Record.Name.Bucket)
			rs.storeWithin(in, m, admission{hasWaited: true}, end)
		})
		return
	}
	if err != nil {
		end()
		in.Fail(err)
		return
	}
	// The request owns the record's memory until it is answered.
	since, load := time.Now(), beginLoad(in, b)
	b.Put(m, func(dup bool, err error) {
		load.End()
		end()
		ticket.end()
		err = write.outcome(err)
		if rs.evidence.needsEvidence(m, err) {
			rs.evidence.enqueue(in.From.Who(), m, func(held int64, err error) {
				if err != nil {
					in.Fail(err)
					return
				}
				m.Evidence.Held = held
				rs.admitAndStore(in, m)
			})
			return
		}
		rs.traceStored(m, since, dup, err)
		if rights.IsReserved(m.Record.Name.Bucket) && !dup {
			rs.auditRecord(in, m, err)
		}
		if err == nil && rs.lacksWitness(in, m) {
			err = errUnwitnessed
		}
		if err != nil {
			failStore(in, err)
			return
		}
		reply := wire.StoreReply{Epoch: m.Epoch, Clock: rs.cfg.Now(), Dup: dup}
		in.Reply(reply.Append(make([]byte, 0, 24)), nil)
	})
}

// prepare serves the Paxos prepare phase of a compare-and-set. It promises to reject older ballots,
// and responds with the replica's state. The response describes the object, so the writer also needs
// the read right.
func (rs *replicaService) prepare(in *mesh.Incoming, m *wire.Prepare) {
	rs.traceArrival(in, &m.Target)
	b := rs.memberBackend(in, &m.Target, &m.Scope, &m.ID)
	if b == nil {
		return
	}
	bucket, named := m.Within(m.ID)
	if !named || !access.MayRead(serve.Requester(in), &m.Scope, m.ID) {
		in.Fail(&foci.Error{Kind: foci.Denied, Msg: "a conditional write also requires the right to read the bucket", Fix: "use a credential with the rights to read and write"})
		return
	}
	if !rs.admitsWrite(in, b) {
		return
	}
	write := rs.backends.beginWrite(b)
	reply, err := b.Prepare(m, in.From.Who())
	err = write.outcome(err)
	ballotRecord := wire.Store{Target: m.Target, Evidence: m.Evidence, Record: record.Record{ID: m.ID, Name: foci.Name{Bucket: bucket}, Entry: record.Entry{Version: m.Ballot}}}
	if m.Anchor != "" && rs.layout.Load().Buckets[bucket].FileSystem {
		// Ask the anchor's owners in all groups, because another backend may own the anchor in this group.
		ballotRecord.Record.ID, ballotRecord.Group = foci.ObjectID(foci.Name{Bucket: bucket, Key: m.Anchor}), 0
	}
	switch {
	case rs.evidence.needsEvidence(&ballotRecord, err):
		rs.evidence.enqueue(in.From.Who(), &ballotRecord, func(held int64, err error) {
			if err != nil {
				in.Fail(err)
				return
			}
			m.Evidence.Held = held
			rs.tasks.Go(func() { rs.prepare(in, m) })
		})
	case err != nil:
		failStore(in, err)
	case !m.Trial.Clears.IsZero() && !reply.Outbid:
		reply.VersionSum, reply.PassedTrial = b.TryClearing(m.ID, m.Trial.Clears)
		in.Reply(reply.Append(make([]byte, 0, prepareReplySize)), nil)
	default:
		reply.PassedTrial = m.Trial.Asked && !reply.Outbid && rs.passesTrial(in, b, m, bucket)
		in.Reply(reply.Append(make([]byte, 0, prepareReplySize)), nil)
	}
}

// prepareReplySize is the usual size of an encoded prepare response with one record.
const prepareReplySize = 512

// failStore responds with a backend's error. If the backend adopted a newer layout while the record
// was queued, the response carries the new epoch, as in [replicaService.backend].
func failStore(in *mesh.Incoming, err error) {
	if sealed, ok := errors.AsType[store.Sealed](err); ok {
		in.FailWith(&wire.Error{Kind: foci.StaleLayout, Epoch: foci.Epoch(sealed), Text: sealed.Error()})
		return
	}
	in.Fail(err)
}

// invalidIfCorrupt converts a Corrupt error from validating a received record into Invalid. Frames have
// checksums, so the sender must have sent different bytes than it hashed. Invalid tells the sender
// that nothing was stored; Corrupt would leave the outcome unknown.
func invalidIfCorrupt(err error) error {
	if err != nil && foci.KindOf(err) == foci.Corrupt {
		return foci.Errorf(foci.Invalid, "%w: the content may have changed while it was sent", err)
	}
	return err
}

// have reports whether a record has arrived, so that the sender need not send its
// body again.
func (rs *replicaService) have(in *mesh.Incoming, m *wire.Have) {
	rs.traceArrival(in, &m.Target)
	b := rs.memberBackend(in, &m.Target, &m.Scope, &m.ID)
	if b == nil {
		return
	}
	defer rs.backends.holdChannel(in, b).end()
	state, err := b.Have(m.ID, m.Version, m.Hash, m.Shard)
	if state == wire.HaveNo && rs.collector.IsAdmitting(m.ID, m.Version) {
		state = wire.HaveInProgress
	}
	if err != nil {
		in.Fail(err)
		return
	}
	reply := wire.HaveReply{Epoch: m.Epoch, State: state}
	in.Reply(reply.Append(nil), nil)
}
