package quorum

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Read resolves the current state of an object. It queries a quorum. If the replica states differ, it sends each of
// those replicas the records of the current content that it lacks (read repair) before it returns. A later read
// therefore never sees an older state than this read. Unless the content is small, the caller fetches it afterwards
// from one of Found.Holders.
type Read struct {
	op
	query          versionQuery
	compareLogs    bool         // compareLogs selects comparison of the logs, not only of the current content.
	from           foci.Version // from is the version at which the log comparison starts, if compareLogs is set.
	reconcile      *reconcile
	remoteRepair   *remoteRepair // used instead of reconcile when this caller may not write
	repairDeadline time.Duration // time at which a stalled write-back restarts without the silent replicas
	content        awaited
	doubt          doubt
	restarts       int
	full           []foci.Group                    // full lists the groups that have refused a write-back because their disks are full.
	watermarks     map[foci.Group]record.Watermark // watermarks reported before the current version query
	found          Found
	effort         Effort
	storage        queryStorage
	holders        [inlineGroupCount]foci.Group // holders is the backing array of found.Holders.
}

// A write-back has a longer timeout than a version query, because it transfers and syncs bodies.
// Each of the first six restarts of a read doubles the timeout, so that slow replicas eventually
// succeed.
const (
	repairTimeoutHedges = 16 // write-back timeout, as a multiple of Config.Hedge
	minRepairTimeout    = 500 * time.Millisecond
	maxRestarts         = 64 // far more restarts than faults cause; each restart costs a round trip
)

// Found is the result of a read.
type Found struct {
	ReplicaState record.ReplicaState // state of the union of the quorum's logs
	Holders      []foci.Group        // groups that certainly hold the entire content, nearest first
	Past         bool                // the result is for an earlier version, and ReplicaState excludes voids
	Inline       bool                // Entry, Meta and Payload are the whole content
	Stat         bool                // Entry and Meta describe the base
	Entry        record.Entry
	Meta         []byte
	Payload      []byte
}

// Effort counts the work of comparing logs, including failed comparisons.
type Effort struct {
	Compared int // Compared is the number of transactions compared.
	Copied   int // Copied is how many of them were copied to a replica that lacked them.
}

// Add adds the counts in more to e.
func (e *Effort) Add(more Effort) {
	e.Compared += more.Compared
	e.Copied += more.Copied
}

// NewRead returns a machine that reads one object. Content of at most inline bytes is included in
// the result if that needs no extra round trip.
func NewRead(cfg Config, id foci.ID, inline uint32) *Read {
	return newRead(cfg, versionQuery{id: id, inline: inline, intent: wire.ForRead})
}

// NewStat is like NewRead, but reads the object's metadata. The metadata is included in the result
// if that needs no extra round trip.
func NewStat(cfg Config, id foci.ID) *Read {
	// An older replica that ignores the purpose field treats this as a read.
	return newRead(cfg, versionQuery{id: id, inline: 1, intent: wire.ForStat})
}

func newRead(cfg Config, q versionQuery) *Read {
	r := &Read{op: op{cfg: cfg}, query: q}
	r.query.useStorage(&r.storage)
	return r
}

// NewRepair returns a read that copies records to the replicas that have missed them. Besides the current content, it
// copies the void records ([record.Op.Voids]) from the history. Replica states do not cover history, so the logs
// themselves are compared, starting at the given version. Only the error that [Read.Result] returns is meaningful.
func NewRepair(cfg Config, id foci.ID, from foci.Version) *Read {
	r := NewRead(cfg, id, 0)
	r.compareLogs, r.from = !mutant.On(mutant.VoidsUndelivered), from
	return r
}

// Start implements [Machine].
func (r *Read) Start(now time.Duration) Out {
	r.query.start(&r.op, now, r.cfg.Plan.Groups)
	return r.output()
}

// Answer handles the result of a replica request.
func (r *Read) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := r.observe(request, &a)
	switch {
	case !current || r.awaiting != 0 || r.done:
	case r.stale(&a):
	case r.remoteRepair != nil:
		r.answerRemoteRepair(now, g, &a)
	case r.reconcile != nil:
		r.answerReconcile(now, g, request, &a)
	case r.content.waits:
		r.answerContent(g, &a)
	default:
		r.answerQuery(now, g, &a)
	}
	return r.output()
}

// Wake must be called at the time in Out.Wake.
func (r *Read) Wake(now time.Duration) Out {
	switch {
	case r.content.waits && !r.done:
		r.wakeContent(now)
	case r.waitsForWiderQuorum() && !r.expired(now):
		r.resolveDoubt(now)
	case r.querying() || r.expired(now):
		r.query.wake(&r.op, now)
	case !r.done && r.awaiting == 0 && r.canReplaceReplica() && now >= r.repairDeadline:
		r.restart(now, r.silent())
	}
	return r.output()
}

// querying reports whether the read is in its version query rather than a write-back.
func (r *Read) querying() bool { return r.remoteRepair == nil && r.reconcile == nil }

// Replan switches to a newer layout and starts the read again.
func (r *Read) Replan(now time.Duration, p Plan) Out {
	if r.replan(p) {
		r.remoteRepair, r.reconcile, r.watermarks = nil, nil, nil // in the new layout, a different backend may serve a group
		r.content, r.doubt.waitsUntil = awaited{}, 0
		r.query.start(&r.op, now, p.Groups)
	}
	return r.output()
}

// Result returns the object's state once the machine is done. A missing object is not an error:
// check Found.ReplicaState.
func (r *Read) Result() (Found, error) { return r.found, r.err }

// Effort returns the work of the read so far.
func (r *Read) Effort() Effort { return r.effort }

// Seen returns the newest version known to the quorum, including destroyed versions. A
// transaction above it is newer than every write that completed before the read began.
func (r *Read) Seen() foci.Version {
	v := r.query.seen()
	if v.Less(r.found.ReplicaState.Newest) {
		return r.found.ReplicaState.Newest
	}
	return v
}

func (r *Read) output() Out {
	next := time.Duration(0)
	switch {
	case r.content.waits:
		next = r.content.until
	case r.waitsForWiderQuorum():
		next = r.doubt.waitsUntil
	case r.querying():
		next = r.query.next(&r.op)
	case r.awaiting == 0 && r.canReplaceReplica():
		next = r.repairDeadline
	}
	r.wakeAt(next)
	return r.take()
}

func (r *Read) answerQuery(now time.Duration, g foci.Group, a *Answer) {
	enough, err := r.query.answer(&r.op, now, g, a)
	switch {
	case err != nil:
		r.finish(err)
	case !enough && !r.waitsForWiderQuorum():
	case r.InDoubt() && r.compareLogs:
		r.finish(outbid())
	case r.InDoubt():
		r.resolveDoubt(now)
	case !r.compareLogs && r.agreed() && r.expects():
		r.awaitContent(now)
	case !r.compareLogs && r.agreed():
		r.resolve()
	default:
		r.reconcile = newReconcile(&r.op, r)
		r.wait(now)
	}
}

// outbid returns the error for a repair whose records a replica refused because of a promise. The
// content must then be confirmed by a compare-and-set: see package paxos. A read delegates the
// confirmation to a replica, as it does when its caller may not write.
func outbid() error {
	return foci.Errorf(foci.Outbid, "a compare-and-set has started, and the groups disagree about the object's previous state")
}

// agreed reports whether the replica states are equal, so that no write-back is needed.
func (r *Read) agreed() bool {
	first := &r.query.states[0].reply.ReplicaState
	for i := range r.query.states {
		v := &r.query.states[i].reply.ReplicaState
		switch {
		case mutant.On(mutant.NoWriteBack):
		case mutant.On(mutant.NewestOnly) && v.Newest != first.Newest:
			return false
		case !mutant.On(mutant.NewestOnly) && !v.Same(first):
			return false
		}
	}
	return true
}

// resolve finishes the read with the replica state that has the newest base. Normally all the
// states are equal.
func (r *Read) resolve() {
	best := 0
	r.found.Holders = r.holders[:0]
	for i := range r.query.states {
		v := &r.query.states[i]
		r.found.Holders = append(r.found.Holders, v.group)
		if r.query.states[best].reply.ReplicaState.Base.Less(v.reply.ReplicaState.Base) {
			best = i
		}
	}
	r.found.ReplicaState = r.query.states[best].reply.ReplicaState
	r.found.Holders = inOrder(r.found.Holders, r.cfg.Plan.Groups)
	for i := range r.query.states {
		v := &r.query.states[i]
		switch {
		case v.hasContent(&r.found.ReplicaState):
			r.found.Inline, r.found.Entry, r.found.Meta, r.found.Payload = true, v.reply.Entry, v.reply.Meta, v.body
		case v.describes(&r.found.ReplicaState) && !r.found.Inline:
			r.found.Stat, r.found.Entry, r.found.Meta = true, v.reply.Entry, v.reply.Meta
		}
	}
	r.succeed()
}

// succeed finishes the read. The result has the highest watermark of the quorum.
func (r *Read) succeed() {
	for i := range r.query.states {
		if w := r.query.states[i].reply.ReplicaState.Watermark; r.found.ReplicaState.Watermark.Version.Less(w.Version) {
			r.found.ReplicaState.Watermark = w
		}
	}
	r.finish(nil)
}

func (r *Read) answerReconcile(now time.Duration, g foci.Group, request RequestID, a *Answer) {
	switch holder, why := r.reconcile.refusal(request, a); {
	case why == foci.Denied, why == foci.Outbid && !r.compareLogs && !mutant.On(mutant.ReadsUnconfirmed):
		r.startRemoteRepair(now, holder, g, why)
		return
	}
	done, err := r.reconcile.answer(&r.op, g, request, a)
	switch {
	case foci.KindOf(err) == foci.Outbid && mutant.On(mutant.ReadsUnconfirmed):
		r.resolve()
	case foci.KindOf(err) == foci.Outbid:
		r.finish(outbid())
	case foci.KindOf(err) == foci.BelowWatermark:
		r.restart(now, nil) // no group failed, but a record was destroyed during the read
	case err != nil:
		// The next query prefers the other groups. If the read still needs this group, the write-back may use
		// the disk's reserve. Background repair must leave the reserve to reads.
		if errors.Is(err, foci.ErrNoSpace) && !r.compareLogs {
			r.full = append(r.full, g)
		}
		r.restart(now, []foci.Group{g})
	case done && r.compareLogs && r.reconcile.lagging && r.from.Less(r.reconcile.base):
		r.restart(now, nil) // every replica has the base now; repeat to copy the voids below it
	case done:
		r.found.ReplicaState = r.reconcile.union
		r.found.Holders = inOrder(r.reconcile.groups(), r.cfg.Plan.Groups)
		r.succeed()
	default:
		r.wait(now)
	}
}

// wait restarts the write-back timeout.
func (r *Read) wait(now time.Duration) {
	r.repairDeadline = now + max(repairTimeoutHedges*r.cfg.Hedge, minRepairTimeout)<<min(r.restarts, 6)
}

// canReplaceReplica reports whether another group could replace a silent replica.
func (r *Read) canReplaceReplica() bool {
	return r.remoteRepair != nil || len(r.reconcile.responders) < len(r.cfg.Plan.Groups)
}

// restart repeats the version query, and queries the given groups after all others.
// Records that were already written back stay. A replica whose watermark rose, or that became
// unreachable in the meantime, is simply queried again.
func (r *Read) restart(now time.Duration, last []foci.Group) {
	if r.restarts++; r.restarts > cmp.Or(r.cfg.Restarts, maxRestarts) {
		r.finish(r.tooManyRestarts())
		return
	}
	order := slices.Clone(r.cfg.Plan.Groups)
	slices.SortStableFunc(order, func(a, b foci.Group) int {
		return cmp.Compare(slices.Index(last, a), slices.Index(last, b))
	})
	r.remoteRepair, r.reconcile, r.doubt.waitsUntil = nil, nil, 0
	if r.watermarks == nil {
		r.watermarks = map[foci.Group]record.Watermark{}
	}
	for i := range r.query.states {
		v := &r.query.states[i]
		r.watermarks[v.group] = v.reply.ReplicaState.Watermark
	}
	r.query.start(&r.op, now, order)
}

// tooManyRestarts returns the error for a read that gives up.
func (r *Read) tooManyRestarts() error {
	if r.remoteRepair != nil && r.remoteRepair.outbid {
		return r.explain(foci.NoQuorum, "a quorum has responded, but the object's content could not be confirmed", "run foci doctor")
	}
	return r.noQuorum(0)
}

// inOrder sorts groups into the order that they have in the plan.
func inOrder(groups, plan []foci.Group) []foci.Group {
	slices.SortFunc(groups, func(a, b foci.Group) int { return slices.Index(plan, a) - slices.Index(plan, b) })
	return groups
}
