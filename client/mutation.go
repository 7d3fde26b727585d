package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// mutation is one write of a session. It waits for earlier writes to its key, runs, and completes
// its future. It is driven by callbacks and has no goroutine.
type mutation struct {
	s           *Session
	rec         record.Record
	target      foci.Version // target is the version that a void deletes.
	condition   paxos.Condition
	edit        paxos.Edit
	guess       int64     // guess is the timestamp for [quorum.NewGuess], or 0.
	earlier     *attempts // earlier holds the records that a previous call sent for the same write. It may be nil.
	ctx         context.Context
	source      source
	payload     peer.Payload  // held until the callback has returned
	verb        string        // verb names the operation in error messages.
	deadline    time.Duration // deadline is computed from the session's timeout and the context's deadline.
	ctxDeadline time.Duration // ctxDeadline is the context's deadline. Progress extends deadline, but never past ctxDeadline.
	calledAt    time.Duration // calledAt is when the caller started the write.
	trace       foci.TraceID
	active      writeMachine // active is the state machine that is running the write, or that ran it last.
	future      *Future[Result]
	syncFuture  Future[Result]    // syncFuture is the future of a blocking call; see await.
	isStep      bool              // isStep reports that the mutation is a step of [mutation.writeInSteps].
	transfer    bool              // transfer reports whether the mutation has a timeout that restarts whenever the write makes progress.
	sentLabel   record.Encryption // sentLabel is the encryption label with which an unconditional write has sent the record.

	reuseChecked bool // reuseChecked reports that [mutation.startAfterReuseCheck] has run.

	mu          sync.Mutex              // guards the fields below
	queueTimer  *time.Timer             // set while the mutation waits behind earlier writes to its key
	starting    bool                    // Run has not returned yet
	finished    bool                    // the mutation has ended
	canceled    error                   // why the mutation was canceled, or nil if it was not
	cancelSteps context.CancelCauseFunc // set once writeInSteps has started
	running     *peer.Running           // set while the state machine is running
}

// source says where a mutation's payload is. The zero value means that the payload is in the
// record, in garbage-collected memory.
type source struct {
	rereader io.ReaderAt    // rereader, if not nil, supplies the payload anew for each attempt, and the record holds no payload.
	memory   *buffer.Buffer // memory backs the record's payload and is reused after the mutation ends.
	sums     []uint32       // sums, if not nil, has the checksums of the blocks of memory.
}

// begin starts a mutation. If rec already has a version, the mutation repeats a transaction whose
// outcome is unknown. If the write has a condition, the source argument must be zero, so the
// payload must be in rec. If f is nil, the caller must call await.
func (s *Session) begin(ctx context.Context, verb string, rec record.Record, condition paxos.Condition, from source, f *Future[Result]) *mutation {
	m := &mutation{s: s, rec: rec, condition: condition, source: from, verb: verb, future: f, trace: traceOf(ctx)}
	s.addWriter(ctx, &m.rec)
	m.begin(ctx, int64(len(rec.Payload)))
	return m
}

// await waits for the result of a blocking call, and cancels the mutation when ctx ends.
func (m *mutation) await(ctx context.Context) (Result, error) {
	select {
	case <-m.syncFuture.done:
	case <-ctx.Done():
		m.cancel(context.Cause(ctx))
		<-m.syncFuture.done
	}
	return m.syncFuture.value, m.syncFuture.err
}

// begin reserves memory for the mutation's payload and queues the mutation.
func (m *mutation) begin(ctx context.Context, held int64) {
	s, rec := m.s, &m.rec
	m.ctx = ctx
	if m.future == nil {
		m.future = &m.syncFuture
		m.syncFuture.init(s.client, nil)
	}
	if ctx.Err() != nil {
		m.refuse(canceled(context.Cause(ctx)))
		return
	}
	if err := s.labelContent(ctx, rec); err != nil {
		m.refuse(err)
		return
	}
	if err := s.client.peer.AdmitPayload(&m.payload, held); err != nil {
		m.refuse(err)
		return
	}
	m.future.payload = &m.payload
	m.payload.Own(m.source.memory)
	m.payload.Summed(rec.Payload, m.source.sums)
	if m.source.rereader != nil {
		m.payload.Reread(m.source.rereader, int64(rec.Length))
	}
	m.rec.ID = foci.ObjectID(rec.Name)
	m.calledAt, m.ctxDeadline = s.client.peer.Now(), s.deadlineAfter(ctx, Off)
	if m.deadline = m.ctxDeadline; s.opts.Timeout >= 0 {
		m.deadline = min(m.ctxDeadline, m.calledAt+min(s.opts.Timeout, noDeadline))
	}
	if m.future != &m.syncFuture { // For a blocking call, await handles cancellation.
		m.future.onCancel(m.cancel)
	}
	m.queue()
}

// refuse fails a mutation that has not been queued yet.
func (m *mutation) refuse(err error) {
	m.future.complete(Result{}, annotate(m.verb, m.rec.Name, err))
}

// queue starts the mutation at once, or queues it behind the earlier writes to its key.
func (m *mutation) queue() {
	o := m.s.queues
	o.mu.Lock()
	now, err := o.order.Acquire(m.rec.Name, m)
	o.mu.Unlock()
	switch {
	case err != nil:
		m.end(Result{}, err)
	case now:
		if !m.start() {
			o.release(m.rec.Name)
		}
	default:
		m.mu.Lock()
		if !m.finished && m.running == nil && !m.starting {
			m.queueTimer = time.AfterFunc(m.deadline-m.s.client.peer.Now(), m.onQueueTimeout)
		}
		m.mu.Unlock()
	}
}

// withdraw fails the mutation if it is still in its key's queue, and reports whether the mutation
// was there.
func (m *mutation) withdraw(cause error) bool {
	o := m.s.queues
	o.mu.Lock()
	waited := o.order.Withdraw(m.rec.Name, m)
	o.mu.Unlock()
	if waited {
		m.end(Result{}, cause)
	}
	return waited
}

// cancel removes a waiting mutation from the queue, or ends a running mutation as if its deadline had
// passed.
func (m *mutation) cancel(cause error) {
	if m.withdraw(canceled(cause)) {
		return
	}
	m.mu.Lock()
	if m.canceled == nil {
		m.canceled = cause
	}
	running, cancelSteps := m.running, m.cancelSteps
	m.mu.Unlock()
	if cancelSteps != nil {
		cancelSteps(cause)
	}
	if running != nil {
		running.GiveUp()
	}
}

// start runs the mutation, which has reached the front of its key's queue. It returns false if the
// mutation has already ended, so that the caller starts the next one.
func (m *mutation) start() bool {
	if m.needsReuseCheck() {
		go m.startAfterReuseCheck()
		return true
	}
	m.mu.Lock()
	m.starting = true
	if m.queueTimer != nil {
		m.queueTimer.Stop()
	}
	cause := m.canceled
	m.mu.Unlock()
	s := m.s
	deadline, _ := m.queueDeadline()
	cfg, err := s.configWithDeadline(m.rec.Name, m.rec.ID, s.opts.Ack, deadline)
	switch {
	case cause != nil:
		err = canceled(cause)
	case err == nil && s.client.peer.Now() >= deadline:
		err = errQueueTimeout
	}
	rec, payload := m.rec, &m.payload
	proposes := m.condition != paxos.Condition{} || m.earlier != nil || m.target.IsZero() && cfg.Plan.Versioning != record.VersioningOff
	if err == nil && proposes && (m.source.memory != nil || m.source.rereader != nil) {
		payload = nil
		rec, err = m.ownedRecord()
	}
	if err != nil {
		m.end(Result{}, err)
		return false
	}
	timeout := m.extendOnProgress(&cfg, proposes)
	if timeout.Length > 0 {
		m.transfer = true
		s.queues.transferBegan(m.rec.Name)
	}
	running := m.run(m.machine(cfg, &rec, proposes), payload, cfg.Deadline, timeout)
	m.mu.Lock()
	m.starting = false
	over := m.finished
	if !over && m.running == nil { // Otherwise the mutation has ended, or resolveOutbid has started a new run.
		m.running = running
	}
	cause = m.canceled
	m.mu.Unlock()
	if cause != nil && !over {
		running.GiveUp()
	}
	return !over
}

func (m *mutation) run(w writeMachine, payload *peer.Payload, deadline time.Duration, timeout peer.ProgressTimeout) *peer.Running {
	op := m.s.op(m.rec.ID, wire.Scope{}, m.rec.Name.Bucket, foci.Reg, deadline)
	op.Object, op.Payload, op.Trace, op.Owner, op.Timeout = m.rec.Name, payload, m.trace, m, timeout
	m.active = w
	return m.s.client.peer.Start(w, op)
}

// resolveOutbid continues a write that a replica refused because of a Paxos promise. It starts a
// compare-and-set that finds out whether the write took effect, and applies the write if not.
// resolveOutbid reports whether the compare-and-set could be started.
func (m *mutation) resolveOutbid(tried foci.Version) bool {
	rec, err := m.ownedRecord()
	if err != nil {
		return false
	}
	deadline, _ := m.queueDeadline()
	if m.transfer { // The refusal came after the content was sent, which may have taken a long time.
		deadline = min(m.ctxDeadline, m.s.client.peer.Now()+m.s.opts.Timeout)
	}
	cfg, err := m.s.configWithDeadline(rec.Name, rec.ID, m.s.opts.Ack, deadline)
	if err != nil {
		return false
	}
	cfg.Access = m.access(cfg.Access)
	timeout := m.extendOnProgress(&cfg, true)
	running := m.run(paxos.New(cfg, paxos.Change{Record: rec, Tried: tried}), nil, cfg.Deadline, timeout)
	m.mu.Lock()
	canceled := m.canceled != nil
	if !m.finished {
		m.running = running
	}
	m.mu.Unlock()
	if canceled {
		running.GiveUp()
	}
	return true
}

// writeMachine is the state machine that runs a mutation.
type writeMachine interface {
	quorum.Machine
	Result() (foci.Version, error)
}

// access returns the priority of the mutation on a full disk, given the session's priority.
func (m *mutation) access(usual wire.Access) wire.Access {
	if reserved.MayRevoke(m.rec.Name) && !peer.OptionsOf(m.s).Ordinary {
		return wire.AccessRevocation
	}
	return usual
}

func (m *mutation) machine(cfg quorum.Config, rec *record.Record, proposes bool) writeMachine {
	cfg.Access = m.access(cfg.Access)
	switch {
	case !m.target.IsZero():
		return quorum.NewVoid(cfg, m.rec.Name, m.target)
	case m.guess != 0:
		cfg.Level = paxos.Level(cfg.Level) // A write under a guessed version may take the place of a compare-and-set, so it needs the same consistency level.
		return quorum.NewGuess(cfg, *rec, m.guess)
	case proposes:
		return paxos.New(cfg, m.proposal(rec))
	case !m.rec.Version.IsZero(): // This repeats a transaction whose outcome is unknown.
		return quorum.NewRepeat(cfg, m.rec)
	}
	return quorum.NewWrite(cfg, m.rec)
}

// Ended is called when the state machine has finished, and completes the mutation with its result.
func (m *mutation) Ended() {
	w := m.active
	if plain, ok := w.(*quorum.Write); ok && m.guess == 0 {
		m.sentLabel = plain.Encryption()
		if plain.Outbid() && m.resolveOutbid(plain.Version()) {
			return
		}
	}
	v, err := w.Result()
	r := Result{Version: v, Size: int64(m.rec.Size)}
	if err != nil {
		r.label = m.sentLabel
	}
	switch w := w.(type) {
	case *paxos.Proposer:
		err = m.proposed(w, &r, err)
	case *quorum.Write:
		r.unsent = w.Untaken() && m.rec.Version.IsZero() // If this write is a repeat, an earlier attempt may have stored the record.
	}
	if (r.needsCopy || r.needsManifest) && !m.isStep {
		go m.writeInSteps(r)
		return
	}
	m.finish(r, err)
}

// finish completes a mutation that has run, and starts the next write to its key.
func (m *mutation) finish(r Result, err error) {
	if m.transfer {
		m.s.queues.transferEnded(m.rec.Name, m.s.client.peer.Now(), err == nil)
	}
	m.mu.Lock()
	starting, cause := m.starting, m.canceled
	m.finished, m.running = true, nil
	m.mu.Unlock()
	if err != nil && cause != nil && foci.KindOf(err) == foci.NoQuorum && !errors.Is(cause, context.DeadlineExceeded) {
		err = canceled(cause) // Nothing was written, so report the cancellation.
	}
	if foci.KindOf(err) == foci.Outbid { // Only Session.Void returns this error to its caller.
		err = &foci.Error{Kind: foci.Busy, Msg: "a concurrent compare-and-set took precedence", Err: err, Fix: "try again; if the object has fencing tokens, its current version cannot be voided, so remove the object instead"}
	}
	m.complete(r, err)
	if !starting { // Otherwise the caller of start advances the key's queue.
		m.s.queues.release(m.rec.Name)
	}
}

// end completes the mutation with the given result, without running a state machine.
func (m *mutation) end(r Result, err error) {
	m.mu.Lock()
	m.finished = true
	if m.queueTimer != nil {
		m.queueTimer.Stop()
	}
	m.mu.Unlock()
	m.complete(r, err)
}

func (m *mutation) complete(r Result, err error) {
	if m.future.payload != nil { // The payload was admitted.
		m.payload.Detach(m.s.client.peer.Admit)
	}
	if err == nil && m.rec.Op == record.OpPut {
		r.Encryption = m.s.effectiveEncryption(m.rec.Name.Bucket)
	}
	m.future.complete(r, annotate(m.verb, m.rec.Name, err))
}
