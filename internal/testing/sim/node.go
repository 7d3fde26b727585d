package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/engine"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// node is one server process with one backend.
type node struct {
	*cluster
	at          engine.Endpoint
	proc        *simmesh.Process
	up          bool // the node is serving
	dead        bool // the node does not restart
	incarnation int  // incarnation; work from an earlier incarnation never finishes
	disk        *store
	backup      *store        // an older copy of disk, or nil
	epoch       foci.Epoch    // epoch of the layout in use, which is recorded in the log
	generation  int           // disk generation
	inSync      [ranges]bool  // by token range: the directory holds everything that an owner must have
	clock       time.Duration // offset of the node's clock
	ahead       time.Duration // extra clock offset, until the clock is corrected
	readyAt     time.Duration // the node is out of quorum until this time
	drive       *drive        // drive is nil in a run without healing.
	hints       *hintService
	held        []func() // queries that wait until the node destroys a tombstone

	forwarder

	flights    *claims.Flights
	collecting bool // the node is trying to remove a claim on an upload

	conversions map[recordKey]*queued // conversions is the queue of the coder.
	pulledStubs map[recordKey]bool    // pulledStubs lists the stubs that the process has pulled, for checkRebuilt.

	claiming bool                 // the node has proposed registering its new directory
	movers   [ranges]*mover       // incoming transfers, by token range
	tasks    [ranges]*regroupTask // work for a change of groups, by token range
}

// wall reads the node's clock.
func (n *node) wall() int64 { return wallStart + int64(n.Now+n.clock+n.ahead) }

// unsyncedKept picks how many unsynced records survive a crash.
func (n *node) unsyncedKept() int {
	switch n.Rand.IntN(3) {
	case 1:
		return len(n.disk.unsynced)
	case 2:
		return n.Rand.IntN(len(n.disk.unsynced) + 1)
	}
	return 0
}

// crash kills the process at any point of its work.
func (n *node) crash(keep int) {
	if !n.up {
		return
	}
	n.up = false
	n.incarnation++
	n.checkEpochOrder(n.disk.unsynced[:keep])
	n.disk.crash(keep)
	if n.backup == nil && n.Chance(0.2) {
		n.backup = n.disk.clone()
	}
	if n.dropUnowned(); n.mutant == SealForgotten {
		n.epoch, n.disk.epoch, n.disk.logged = 1, 1, 1
	}
	n.claiming, n.collecting, n.flights = false, false, &claims.Flights{}
	clear(n.conversions)
	clear(n.pulledStubs)
	n.Crashes++
	n.hints.crash()
}

// start restarts a crashed node, unless its group is dead or its disk is absent.
func (n *node) start() {
	if n.dead || n.drive != nil && !n.drive.mayOpen() {
		return
	}
	n.up = true
	n.resetForwarder()
	n.proc.Start()
	n.fetchLayout(300 * time.Millisecond)
	n.startTransfers()
}

// drain shuts the process down gracefully.
func (n *node) drain() {
	if !n.up || !n.proc.Up {
		return
	}
	n.proc.Drain()
	startIncarnation := n.proc.Inc
	n.After(n.UpTo(60*time.Millisecond), func() {
		if n.up && n.proc.Inc == startIncarnation {
			n.crashFor(n, len(n.disk.unsynced), n.UpTo(100*time.Millisecond))
		}
	})
}

// handle serves one request. The reply callback may be called later, or never.
func (n *node) handle(m codec.Message, reply func(quorum.Answer)) {
	if !n.up {
		return
	}
	aimed := m.(wire.Aimed)
	if n.serveFeed(aimed, reply) || n.serveList(aimed, reply) {
		return
	}
	id := aimed.About()
	if m, ok := m.(*wire.Sums); ok {
		id, _ = m.TokenRanges[0].IDs()
	}
	if err := n.refusal(aimed.Aim(), id); err != nil {
		reply(quorum.Answer{Err: err})
		return
	}
	if err := n.clockSkew(m); err != nil {
		reply(quorum.Answer{Err: err})
		return
	}
	if n.Chance(n.busyRate) {
		reply(quorum.Answer{Err: &foci.Error{Kind: foci.Busy, Msg: "queue full", RetryAfter: n.Between(0, 50*time.Millisecond)}})
		return
	}
	if aimed.Aim().Backend.IsZero() {
		n.checkReadyToServe(rangeOf(aimed.About()))
	}
	if !n.serveFirstChunk(aimed, reply) {
		n.dispatch(m, reply)
	}
}

// dispatch serves a request that the node has accepted.
func (n *node) dispatch(m codec.Message, reply func(quorum.Answer)) {
	switch m := m.(type) {
	case *wire.Query:
		msg, body := n.query(m)
		reply(quorum.Answer{Msg: msg, Body: body})
	case *wire.Fetch:
		if n.codes {
			n.fetchForms(m, reply)
		} else {
			reply(n.fetch(m, n.disk.from(m.ID, m.From)))
		}
	case *wire.Inspect:
		reply(n.inspect(m))
	case *wire.Have:
		reply(quorum.Answer{Msg: &wire.HaveReply{Epoch: m.Epoch, State: n.disk.have(m)}})
	case *wire.Hint:
		n.hints.storeHint(m, reply)
	case *wire.Store:
		if m.Spread {
			n.spread(m, reply)
		} else {
			n.repeatLater(m)
			n.admitManifest(m, reply)
		}
	case *wire.Referenced:
		reply(n.referenced(m))
	case *wire.Prepare:
		n.prepare(m, reply)
	case *wire.VersionSet:
		reply(quorum.Answer{Msg: n.disk.versionSet(m.ID).Answer(m)})
	case *wire.Sums:
		reply(n.handoffState(m))
	}
}

// queue stores a record. While the record's token range is moving, queue often delays the write so that the layout can
// change in the meantime. It also delays records that propose a floor, so that insertions overtake those records.
func (n *node) queue(m *wire.Store, reply func(quorum.Answer)) {
	overtaken := n.inserts && !versionset.ProposedFloor(m).IsZero()
	if !overtaken && (!n.layouts[n.cluster.epoch].moving(rangeOf(m.Record.ID)) || n.Chance(0.5)) {
		n.put(m, version.Evidence{}, reply)
		return
	}
	startIncarnation := n.incarnation
	n.After(n.UpTo(200*time.Millisecond), func() {
		if n.up && n.incarnation == startIncarnation {
			n.put(m, version.Evidence{}, reply)
		}
	})
}

// refusal returns the reason why the node cannot serve a target, or nil. A request is stale
// only if an owner of its token range has changed since the request's epoch.
func (n *node) refusal(t *wire.Target, id foci.ID) error {
	tokenRange := rangeOf(id)
	if !t.Backend.IsZero() {
		return n.refusesPull(t, tokenRange)
	}
	l := n.layouts[n.epoch]
	switch {
	case t.Epoch > n.epoch:
		return n.fetchNewerLayout(t.Epoch)
	case n.directoryLost():
		return foci.Errorf(foci.NotReady, "the node has lost its data directory")
	case t.Epoch < n.ownersSince(l, tokenRange, t.Group):
		return n.stale(n.epoch)
	case !slices.Contains(l.set, t.Group):
		return foci.Errorf(foci.NotReady, "group %d does not store the bucket", t.Group)
	case l.owners[tokenRange][t.Group] != n.at:
		return foci.Errorf(foci.NotReady, "this node does not own the token range in group %d", t.Group)
	case l.isMerging(n.at, tokenRange) && n.mutant != VoteBeforeDone:
		return &foci.Error{Kind: foci.Busy, Msg: "the node is still receiving the token range", RetryAfter: n.UpTo(20 * time.Millisecond)}
	case n.Now < n.readyAt:
		return foci.Errorf(foci.NotReady, "the node has not yet compared its data with the other replicas")
	}
	return nil
}

// sealed returns an error if the log already holds an epoch record that changed the range's
// owners after the sender's epoch.
func (n *node) sealed(m *wire.Store) error {
	if m.Epoch >= n.ownersSince(n.layouts[n.disk.logged], rangeOf(m.Record.ID), m.Group) || n.mutant == SealAtDoor {
		return nil
	}
	n.Sealed++
	return n.stale(n.disk.logged)
}

// ownersSince returns the epoch at which the range's owner last changed in any group. Requests from
// earlier epochs are stale.
func (n *node) ownersSince(l *layout, tokenRange int, own foci.Group) foci.Epoch {
	if n.mutant == OwnGroupOnly {
		return l.changedAt[tokenRange][own]
	}
	return l.changedAt[tokenRange][0]
}

func (n *node) stale(e foci.Epoch) error {
	return &foci.Error{Kind: foci.StaleLayout, Err: staleEpoch(e)}
}

func (n *node) query(q *wire.Query) (*wire.QueryReply, []byte) {
	rep := &wire.QueryReply{Epoch: q.Epoch, Clock: n.wall(), ReplicaState: n.disk.replicaState(q.ID)}
	rep.Promises = n.disk.promises.Report(q.ID, &rep.ReplicaState)
	if rep.ReplicaState.Count != 1 {
		return rep, nil
	}
	for _, r := range n.disk.from(q.ID, rep.ReplicaState.Base) {
		if r.Length <= q.Inline && r.Shard.IsFull() {
			rep.Inline, rep.Entry, rep.Meta = true, r.Entry, r.Meta
			return rep, r.Payload
		}
	}
	return rep, nil
}

// fetch answers a fetch from the given records, which begin at the requested version.
func (n *node) fetch(f *wire.Fetch, records []record.Record) quorum.Answer {
	rep := &wire.FetchReply{Epoch: f.Epoch}
	var body []byte
	limit := min(int(f.Limit), n.pageSize)
	offset, bytesLeft := f.Offset, f.MaxBytes
	for _, r := range records {
		if !f.To.IsZero() && f.To.Less(r.Version) {
			break
		}
		if len(rep.Entries) == limit {
			rep.More = true
			break
		}
		if !f.Backend.IsZero() && !n.replacesDisks && n.Chance(0.01) {
			n.Unreadable++
			if n.mutant != CorruptDonor {
				return quorum.Answer{Err: foci.Errorf(foci.Corrupt, "a record is unreadable")}
			}
			continue
		}
		e := wire.FetchedEntry{Entry: r.Entry, Meta: record.Standing(r.Op, r.Meta)}
		// As in a real store, only the first payload may be truncated, and then no other follows
		// it.
		if len(rep.Entries) == 0 {
			offset, bytesLeft = f.PayloadRange(&r.Entry)
		}
		rest := r.Payload[offset:]
		first, fits := len(rep.Entries) == 0, bytesLeft > 0 && len(rest) <= int(bytesLeft)
		if first || fits {
			e.Bytes, e.Meta = min(uint32(len(rest)), bytesLeft), r.Meta
			body = append(body, rest[:e.Bytes]...)
		}
		if offset, bytesLeft = 0, bytesLeft-e.Bytes; !fits {
			bytesLeft = 0
		}
		rep.Name = r.Name
		rep.Entries = append(rep.Entries, e)
	}
	return quorum.Answer{Msg: rep, Body: body}
}

// put stores a record, using the given evidence to validate its timestamp.
func (n *node) put(m *wire.Store, evidence version.Evidence, reply func(quorum.Answer)) {
	if err := cmp.Or(n.sealed(m), n.checkAge(m), n.checkInsertion(m), n.checkSpace(), n.checkQuota(m)); err != nil {
		reply(quorum.Answer{Err: err})
		return
	}
	if n.missesWrite(m) {
		reply(quorum.Answer{Err: foci.Errorf(foci.Corrupt, "the write has failed")})
		return
	}
	n.noteSent(&m.Record)
	incarnation, acked := n.incarnation, false
	ack := func(dup bool, err error) {
		if !n.up || n.incarnation != incarnation || acked {
			return
		}
		acked = true
		if n.needsEvidence(evidence, err) {
			n.inquire(m, m.Record.Version.Time, reply, func(e version.Evidence) { n.put(m, e, reply) })
			return
		}
		if err != nil {
			reply(quorum.Answer{Err: err})
			return
		}
		reply(quorum.Answer{Msg: &wire.StoreReply{Epoch: m.Epoch, Clock: n.wall(), Dup: dup}})
	}
	before := len(n.disk.unsynced)
	if m.Record.Op.IsVersioned() {
		n.versions.noteVersioned(&m.Record)
	}
	n.versions.noteFloor(m)
	n.disk.put(m, evidence, n.versioningOf(m.Record.Name), n.wall(), ack)
	if len(n.disk.unsynced) > before {
		n.appliedStores[m] = true
	}
	if (n.mutant == AckBeforeSync || n.mutant == SwapBeforeSync) && n.at == 0 && !acked {
		ack(false, nil)
	}
	if before == 0 && len(n.disk.unsynced) > 0 {
		n.scheduleSync()
	}
}

// versioningOf returns the versioning state that applies to an object's next record.
func (n *node) versioningOf(name foci.Name) record.Versioning {
	if name.Bucket != bucket {
		return record.VersioningOff
	}
	return n.layouts[n.disk.logged].versioning
}

// write appends a record that does not come from a client. It reports whether the record was
// new.
func (n *node) write(p *pending) bool {
	before := len(n.disk.unsynced)
	if !n.disk.write(p) {
		return false
	}
	if before == 0 {
		n.scheduleSync()
	}
	return true
}

// scheduleSync schedules an fsync, which makes a random prefix of the unsynced records
// durable.
func (n *node) scheduleSync() {
	incarnation := n.incarnation
	d := n.Between(100*time.Microsecond, 4*time.Millisecond)
	if n.Chance(n.slowSyncRate) {
		d = n.Between(0, 500*time.Millisecond)
	}
	n.After(d, func() {
		if !n.up || n.incarnation != incarnation || len(n.disk.unsynced) == 0 {
			return
		}
		batch := n.disk.unsynced[:1+n.Rand.IntN(len(n.disk.unsynced))]
		n.checkEpochOrder(batch)
		n.disk.sync(len(batch))
		n.checkNoResurrection(batch)
		n.checkFreed()
		n.checkForms(batch)
		if len(n.disk.unsynced) > 0 {
			n.scheduleSync()
		}
	})
}

// hold delays a query until the node destroys a tombstone, for at most a second. The response
// is then much more recent than the operation's other responses.
func (n *node) hold(f func()) {
	once := false
	release := func() {
		if !once {
			once = true
			f()
		}
	}
	n.held = append(n.held, release)
	n.After(time.Second, release)
}

func (n *node) release() {
	held := n.held
	n.held = nil
	for _, f := range held {
		f()
	}
}
