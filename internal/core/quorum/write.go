package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Write performs a put, an append or a remove. It asks a quorum for the newest version, stores
// the record under a higher version in every group, and finishes when enough groups have
// acknowledged it. The record is thus ordered after every write that completed earlier. The
// version is chosen once and never changes, so the transaction cannot be applied twice.
//
// If some replicas store the record and others refuse it because of a quota, the write overrides those refusals; see
// refusals.go.
type Write struct {
	op
	rec   record.Record
	query versionQuery
	store store
	hints hints
	// chosen reports whether the version has been picked.
	chosen  bool
	repair  bool          // the record is sent as a repair; see [wire.Store]
	follows bool          // the record is a ballot stored without a prepare phase; see [NewFollow]
	guessed bool          // the version was chosen without a query; see [NewGuess]
	sent    int32         // number of store phases; a layout change adds one
	seen    int64         // the newest timestamp from the version query
	outbid  time.Duration // after an Outbid refusal, when to stop waiting for the other groups; otherwise 0
	storage queryStorage

	writesBack bool // writesBack sends the record as a repair that overrides no promise; see [NewWriteBack].
	backdated  bool // backdated keeps the version of the record; see [NewBackdated].
	replanned  bool // replanned reports that a new layout has ended the write-back.
	admitted   bool // admitted reports that a replica has acknowledged the record, in any store phase.
	duplicate  bool // duplicate is the result of [Write.SawDuplicate].
	untaken    bool // untaken is the result of [Write.Untaken].
	wasOutbid  bool // wasOutbid is the result of [Write.Outbid].

	// Inline storage for the first store phase.
	acked  [inlineGroupCount]foci.Group
	stores [inlineGroupCount]wire.Store
}

// store is the phase in which every group is sent the record.
type store struct {
	acks     int
	acked    []foci.Group
	missed   []foci.Group // groups that did not acknowledge and have no hint yet
	refused  int          // groups that certainly did not store the record
	unknown  int          // groups whose outcome is unknown
	answered int
	// overQuota lists the groups that have refused the record because of a quota. A group leaves the list when the
	// record is sent to it again.
	overQuota []foci.Group
	// withdraw is the time at which to stop waiting for unreachable groups. It is 0 until refusals by the bucket's
	// settings have made a quorum impossible.
	withdraw time.Duration
}

// NewWrite returns the machine for one transaction. rec must be complete except for its
// version, and its payload must not change until Idle reports true.
func NewWrite(cfg Config, rec record.Record) *Write {
	w := &Write{op: op{cfg: cfg}, rec: rec, query: versionQuery{id: rec.ID, intent: wire.ForWrite, appends: rec.Op == record.OpAppend}}
	w.query.useStorage(&w.storage)
	return w
}

// NewChunk returns a machine that stores an immutable record whose ID no other client can
// write. The record already has its version, so there is no version query.
func NewChunk(cfg Config, rec record.Record) *Write {
	if cfg.Plan.Locked && cfg.Level == foci.One { // replicas protect a chunk from forgeries only once a quorum has it
		cfg.Level = foci.Quorum
	}
	w := NewWrite(cfg, rec)
	w.chosen = true
	return w
}

// NewRepeat returns the machine that resends a transaction of unknown outcome, with the
// same version, so that it is not applied twice. If the repeat fails, earlier attempts
// may still have been applied.
func NewRepeat(cfg Config, rec record.Record) *Write { return NewChunk(cfg, rec) }

// NewWriteBack returns a machine that stores a record that some replica already holds. The machine fails if the layout
// changes, because that replica may no longer be an owner; see [Write.Replanned].
func NewWriteBack(cfg Config, rec record.Record) *Write {
	w := NewChunk(cfg, rec)
	w.writesBack = true
	return w
}

// NewRestore returns a machine that stores a record from another cluster as a repair. The record
// keeps its version, and the age of the upload that the record refers to is not checked.
func NewRestore(cfg Config, rec record.Record) *Write {
	w := NewChunk(cfg, rec)
	w.repair = true
	return w
}

// NewBackdated is like [NewRestore] for a version that may be below the watermark. It first queries the watermarks of a
// quorum. The write can bring back a destroyed object, so use it only for objects where that is harmless.
func NewBackdated(cfg Config, rec record.Record) *Write {
	w := NewWrite(cfg, rec)
	w.repair, w.backdated = true, true
	return w
}

// Encryption returns the encryption label with which the record was sent. A repeat of the write needs that label,
// because the record's hash depends on its salt.
func (w *Write) Encryption() record.Encryption { return w.rec.Encryption }

// Start implements [Machine].
func (w *Write) Start(now time.Duration) Out {
	switch {
	case w.chosen:
		w.beginStore()
	case mutant.On(mutant.OneRound):
		w.choose()
	default:
		w.query.start(&w.op, now, w.cfg.Plan.Groups)
	}
	return w.output()
}

// Answer handles the result of a replica request.
func (w *Write) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := w.observe(request, &a)
	switch {
	case !current || w.awaiting != 0:
	case w.hints.asked[request] != nil:
		if w.hints.answer(&w.op, w.rec.ID, request, &a) && mutant.On(mutant.HintVotes) {
			w.store.acks++
			w.checkAcks()
		}
	case w.done && !w.chosen: // the write has definitely failed, so it must not start storing
	case w.stale(&a):
	case w.chosen:
		w.answerStore(now, g, &a)
	default:
		w.answerQuery(now, g, &a)
	}
	return w.output()
}

// Wake must be called at the time in Out.Wake.
func (w *Write) Wake(now time.Duration) Out {
	switch {
	case !w.chosen:
		w.query.wake(&w.op, now)
	case !w.done && w.expired(now):
		w.expire()
	case !w.done && w.outbid != 0 && now >= w.outbid:
		w.unknown()
	case !w.done && w.store.withdraw != 0 && now >= w.store.withdraw:
		w.out.Withdraw, w.store.withdraw = true, now+unreachableWait
	}
	return w.output()
}

// Replan switches to a newer layout. The current phase starts again with the same version, and
// earlier responses are discarded.
func (w *Write) Replan(now time.Duration, p Plan) Out {
	if w.replan(p) {
		switch {
		case w.guessed: // The bucket may have become encrypted, and the record would then need a salt.
			w.unknown()
		case w.writesBack:
			w.replanned = true
			w.unknown()
		case w.chosen:
			w.beginStore()
		default:
			w.query.start(&w.op, now, p.Groups)
		}
	}
	return w.output()
}

// Result returns the version of the transaction after Out.Done.
func (w *Write) Result() (foci.Version, error) { return w.rec.Version, w.err }

// Outbid reports whether the write failed and a replica refused the record because it had promised
// a newer ballot. The record may still have taken effect. Package paxos determines whether it did,
// and stores the record again if necessary.
func (w *Write) Outbid() bool { return w.wasOutbid }

// isOutbid is like [Write.Outbid], but includes the responses that arrived after the write was done.
func (w *Write) isOutbid() bool { return w.outbid != 0 && w.err != nil }

// Lagging reports whether the write failed and a replica refused the record because it lacks the
// object's base. Only facts and imported versions depend on the base; see package versionset.
func (w *Write) Lagging() bool {
	return w.err != nil && slices.ContainsFunc(w.failed, func(r foci.Replica) bool {
		k := foci.KindOf(r.Err)
		return k == foci.PreconditionFailed || k == foci.BelowWatermark
	})
}

// SawDuplicate reports whether a replica has acknowledged the record because it already had one with the same version and hash.
func (w *Write) SawDuplicate() bool { return w.duplicate }

// Replanned reports whether a write-back failed because the layout changed.
func (w *Write) Replanned() bool { return w.replanned }

// Version returns the transaction's version, or zero if it has not been chosen yet.
func (w *Write) Version() foci.Version { return w.rec.Version }

func (w *Write) output() Out {
	next := cmp.Or(w.outbid, w.store.withdraw)
	if !w.chosen {
		next = w.query.next(&w.op)
	}
	w.wakeAt(next)
	return w.take()
}

func (w *Write) answerQuery(now time.Duration, g foci.Group, a *Answer) {
	enough, err := w.query.answer(&w.op, now, g, a)
	switch {
	case err != nil:
		w.finish(err) // nothing was sent that could take effect
	case enough && w.backdated:
		w.chosen = true
		w.beginStore()
	case enough:
		w.choose()
	}
}

// choose picks the version and sends the record.
func (w *Write) choose() {
	if err := w.cfg.CheckAccess(w.rec.Name); err != nil {
		w.finish(err)
		return
	}
	if w.rec.Op == record.OpAppend && w.query.count() > foci.MaxAppends {
		w.finish(foci.Errorf(foci.TooLarge, "the object has reached the limit of %d appends after one put: replace it with a put", foci.MaxAppends))
		return
	}
	if w.query.refuses(w.rec.Op) && !mutant.On(mutant.StrictUnseen) {
		w.outbid = 1 // refuse as a replica would; see promise.Fenced
		w.finish(foci.Errorf(foci.Outbid, "the object has fencing tokens, so it does not accept an unconditional %v", w.rec.Op))
		return
	}
	extended := w.query.encryption() // only the query of an append reports an encryption label
	if err := cmp.Or(w.rec.CheckChunks(extended, w.cfg.Plan.DefaultKey), w.rec.Inherit(extended)); err != nil {
		w.finish(err)
		return
	}
	w.cfg.AddSalt(&w.rec)
	seen := w.query.seen()
	nonce := w.rec.Op.Nonce(w.cfg.Nonce())
	v, err := version.Next(seen, w.cfg.Clock(), w.query.clocks(), nonce)
	if err != nil {
		w.finish(err)
		return
	}
	invariant.Check(!w.chosen && seen.Less(v), "a version is fixed once, and above %v that was seen: %v", seen, v)
	w.rec.Version, w.seen, w.chosen = v, seen.Time, true
	clear(w.query.states) // release the responses, because the put may wait a long time
	w.beginStore()
}

func (w *Write) beginStore() {
	w.begin()
	w.sent++
	w.outbid = 0
	kept := w.store.acks
	w.store = store{}
	var stores []wire.Store
	if n := len(w.cfg.Plan.Groups); w.sent > 1 || n > inlineGroupCount { // requests and hints may still refer to an earlier phase
		stores = make([]wire.Store, n)
	} else {
		w.store.acked, stores = w.acked[:0], w.stores[:n]
	}
	if mutant.On(mutant.KeepVotes) {
		w.store.acks = kept
	}
	for i, g := range w.cfg.Plan.Groups {
		w.send(g, &stores[i])
	}
}

// send fills in the empty request s, and sends it to a group.
func (w *Write) send(g foci.Group, s *wire.Store) {
	s.Epoch, s.Group, s.Seen, s.Repair, s.Held, s.Record = w.cfg.Plan.Epoch, g, w.seen, w.repair || w.writesBack, w.repair, w.rec
	s.Shared, s.Adds, s.Access = w.cfg.Shared, w.cfg.Adds, w.cfg.Access
	s.LockOptions, s.Guessed, s.Admitted = w.cfg.LockOptions, w.guessed, w.admitted
	s.Vouched = w.cfg.VouchedIn != 0 && w.cfg.VouchedIn == s.Epoch
	for j := range w.query.states {
		if v := &w.query.states[j]; w.backdated && v.group == g {
			s.Watermark = v.reply.ReplicaState.Watermark
		}
	}
	w.ask(g, s)
}

func (w *Write) answerStore(now time.Duration, g foci.Group, a *Answer) {
	s := &w.store
	s.answered++
	if w.guessed {
		distrustDuplicate(a)
	}
	reply, ok := a.Msg.(*wire.StoreReply)
	switch {
	case a.Err != nil:
		s.missed = append(s.missed, g)
		w.fail(g, a, a.Err)
		if w.outbid == 0 && w.outbids(foci.KindOf(a.Err)) {
			w.outbid = now + w.outbidWait()
		}
		if foci.KindOf(a.Err).NotApplied() && !a.Stray {
			s.refused++
		} else {
			s.unknown++
		}
		w.noteRefusal(now, g, a.Err)
	case !ok || reply.Epoch != w.cfg.Plan.Epoch:
		s.missed = append(s.missed, g)
		s.unknown++
		w.fail(g, a, foci.Errorf(foci.Protocol, "group %d: the response is not an acknowledgement of epoch %d", g, w.cfg.Plan.Epoch))
	default:
		invariant.Check(!slices.Contains(s.acked, g), "group %d acknowledges once in a phase", g)
		s.acks++
		s.acked = append(s.acked, g)
		w.admitted, s.withdraw = true, 0
		w.duplicate = w.duplicate || reply.Dup
	}
	w.resendAdmitted()
	w.checkAcks()
	if (w.done || mutant.On(mutant.HintVotes)) && len(s.acked) > 0 && !w.isOutbid() { // an outbid record may never take effect
		w.hint()
	}
}

// minOutbidWait is the minimum time to wait for the other groups after an Outbid refusal. The
// wait is bounded because they may be down, and a compare-and-set can determine the outcome.
const minOutbidWait = 50 * time.Millisecond

func (w *Write) outbidWait() time.Duration {
	if w.follows { // the only reason to wait is to learn the outcome for certain
		return max(2*w.cfg.Hedge, minRefusalWait)
	}
	return max(repairTimeoutHedges*w.cfg.Hedge, minOutbidWait)
}

// outbids reports whether a refusal means that a newer version has precedence. For a ballot or a guess,
// this includes BelowWatermark, which means that a newer record existed and was destroyed.
func (w *Write) outbids(k foci.Kind) bool {
	return k == foci.Outbid || k == foci.BelowWatermark && (w.rec.Op.IsBallot() || w.guessed)
}

// checkAcks decides whether the result can be returned to the caller.
func (w *Write) checkAcks() {
	s := &w.store
	left := len(w.cfg.Plan.Groups) - s.answered
	switch {
	case w.done:
	case s.acks >= w.cfg.needs():
		w.finish(nil)
	case s.acks+left >= w.cfg.needs():
	case left > 0 && s.acks+left+len(s.overQuota) >= w.cfg.needs():
		// One acknowledgement would overrule the refusals.
	case s.acks == 0 && s.unknown == 0 && left > 0 && (w.outbid == 0 || w.follows):
		// No group has stored the record so far. Wait for the remaining groups, so that the
		// failure can be reported as certain.
	default:
		w.failStore()
	}
}

// hint asks a replica that stored the record to keep a hint for each group that did not.
func (w *Write) hint() {
	for _, g := range w.store.missed {
		w.hints.ask(&w.op, w.rec.ID, w.rec.Version, g, w.store.acked)
	}
	w.store.missed = nil
}

// failStore ends a store phase that failed. The outcome is unknown unless every group that was sent the record has
// responded that it did not store the record. That includes the groups of the store phases before a change of layout.
func (w *Write) failStore() {
	if w.isRefusedByAll() {
		w.finish(w.explain(w.refusalKind(), "no group accepted the write, nothing was stored", ""))
		return
	}
	w.unknown()
}

func (w *Write) unknown() {
	w.finish(w.explain(foci.OutcomeUnknown,
		fmt.Sprintf("version %v was acknowledged by %d of %d replicas, %d are needed: the write may have taken effect, or may still take effect",
			w.rec.Version, w.store.acks, len(w.cfg.Plan.Groups), w.cfg.needs()),
		"read the object to check"))
}

// expire ends a transaction at its deadline, and asks the replicas that stored the record to keep hints for the other
// replicas.
func (w *Write) expire() {
	w.unknown()
	if len(w.store.acked) > 0 {
		w.hint()
	}
}

func quorumText(got, need, groups int) string {
	return fmt.Sprintf("%d of %d replicas answered, %d are needed", got, groups, need)
}
