package objectlock

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

var (
	objectName = foci.Name{Bucket: "vault", Key: "doc"}
	objectID   = foci.ObjectID(objectName)
	worldStart = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
)

// world simulates three replicas and a network that delays, reorders and loses messages.
type world struct {
	rand      *rand.Rand
	now       time.Duration
	events    []event // events is sorted by time.
	replicas  [3]replica
	setting   record.BucketLock
	stepping  bool
	watermark record.Watermark // watermark is only reported. No replica refuses a record because of it.
	loss      float64          // loss is the probability that a request or a response is lost.
	stalls    float64          // stalls is the probability that a request times out, and arrives up to two seconds later.
	stored    func()           // stored, if not nil, runs after a replica has stored a record.

	// gateways is the probability that a put or a deletion runs inside a storage node, and kills is the probability that
	// such a writer is killed.
	gateways, kills float64
	// outdated reports that those writers have missed the bucket's default retention.
	outdated bool
	requests int                               // requests counts the requests that were sent.
	hints    map[foci.ID]bool                  // hints has the objects for which a replica was asked to keep a hint.
	arriving func(r *replica, m codec.Message) // arriving, if not nil, runs before a replica serves a request.
	admitted func(s *wire.Store)               // admitted, if not nil, runs before a replica stores a record that is not a repair.
}

type event struct {
	at  time.Duration
	run func()
}

type replica struct {
	logs     map[foci.ID]*object.Log
	promised map[foci.ID]foci.Version
	ahead    time.Duration // ahead is the error of the replica's clock.
	down     bool
}

func newWorld(seed uint64) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 0)), hints: map[foci.ID]bool{}}
	for i := range w.replicas {
		w.replicas[i] = replica{logs: map[foci.ID]*object.Log{}, promised: map[foci.ID]foci.Version{}}
	}
	return w
}

func (w *world) time() time.Time { return worldStart.Add(w.now) }

func (w *world) after(d time.Duration, run func()) {
	i, _ := slices.BinarySearchFunc(w.events, w.now+d, func(e event, at time.Duration) int {
		if e.at <= at {
			return -1
		}
		return 1
	})
	w.events = slices.Insert(w.events, i, event{w.now + d, run})
}

// settle runs all events.
func (w *world) settle() {
	for len(w.events) > 0 {
		e := w.events[0]
		w.now, w.events = e.at, w.events[1:]
		e.run()
	}
}

func (w *world) delay() time.Duration {
	if w.rand.IntN(10) == 0 {
		return time.Duration(1 + w.rand.Int64N(int64(50*time.Millisecond)))
	}
	return time.Duration(1 + w.rand.Int64N(int64(2*time.Millisecond)))
}

func (w *world) config() quorum.Config {
	groups := []foci.Group{1, 2, 3}
	w.rand.Shuffle(len(groups), func(i, k int) { groups[i], groups[k] = groups[k], groups[i] })
	return quorum.Config{
		Plan: quorum.Plan{Epoch: 1, Groups: groups, Versioning: record.VersioningEnabled, Locked: w.setting.Enabled, Stepping: w.stepping}, Level: foci.Quorum,
		Hedge: 5 * time.Millisecond, Deadline: w.now + 5*time.Second,
		Clock: func() int64 { return w.time().UnixNano() }, Nonce: func() uint64 { return w.rand.Uint64()>>1 | 1 },
	}
}

// writer returns the configuration of a put or a deletion, which may run inside a storage node.
func (w *world) writer() quorum.Config {
	cfg := w.config()
	if w.gateways == 0 || w.rand.Float64() >= w.gateways {
		return cfg
	}
	cfg.Voucher = func(cfg quorum.Config, r *record.Record) quorum.Check {
		if w.outdated {
			return NewVouch(cfg, r, record.BucketLock{Enabled: true}, nil)
		}
		return NewVouch(cfg, r, w.setting, nil)
	}
	return cfg
}

// runWriter runs a machine that has the result of [world.writer]. A killed writer never calls done.
func (w *world) runWriter(m quorum.Machine, cfg *quorum.Config, done func()) {
	if cfg.Voucher != nil && w.rand.Float64() < w.kills {
		m = &mortal{Machine: m, left: w.rand.IntN(24)}
	}
	w.run(m, cfg.Voucher != nil, done)
}

// mortal is a machine whose process dies after it has sent some requests.
type mortal struct {
	quorum.Machine
	left int
}

func (m *mortal) Start(now time.Duration) quorum.Out { return m.cut(m.Machine.Start(now)) }
func (m *mortal) Wake(now time.Duration) quorum.Out  { return m.cut(m.Machine.Wake(now)) }

func (m *mortal) Answer(now time.Duration, id quorum.RequestID, a quorum.Answer) quorum.Out {
	return m.cut(m.Machine.Answer(now, id, a))
}

func (m *mortal) cut(out quorum.Out) quorum.Out {
	sent := out.Asks[:min(m.left, len(out.Asks))]
	if m.left -= len(sent); m.left == 0 {
		return quorum.Out{Asks: sent}
	}
	return out
}

// run starts a machine, and calls done when it has its result. The node argument reports whether a
// storage node runs the machine.
func (w *world) run(m quorum.Machine, node bool, done func()) {
	var wake time.Duration
	var handle func(quorum.Out)
	handle = func(out quorum.Out) {
		for _, ask := range slices.Clone(out.Asks) {
			w.send(ask.Group, ask.Msg, node, func(a quorum.Answer) { handle(m.Answer(w.now, ask.RequestID, a)) })
		}
		if due := out.Wake; due != wake {
			if wake = due; due != 0 {
				w.after(max(due-w.now, 0), func() {
					if wake == due {
						wake = 0
						handle(m.Wake(w.now))
					}
				})
			}
		}
		if out.Done {
			done()
		}
	}
	handle(m.Start(w.now))
}

func (w *world) send(g foci.Group, m codec.Message, node bool, done func(quorum.Answer)) {
	lost := quorum.Answer{Err: foci.Errorf(foci.Stalled, "no response")}
	w.requests++
	w.after(w.delay(), func() {
		r := &w.replicas[g-1]
		if r.down || w.rand.Float64() < w.loss {
			done(lost)
			return
		}
		if w.stalls > 0 && w.rand.Float64() < w.stalls {
			w.after(time.Duration(w.rand.Int64N(int64(2*time.Second))), func() { w.serve(r, m, node, func(quorum.Answer) {}) })
			done(lost)
			return
		}
		w.serve(r, m, node, func(a quorum.Answer) {
			if w.rand.Float64() < w.loss {
				a = lost
			}
			w.after(w.delay(), func() { done(a) })
		})
	})
}

// serve handles a request in the way that a node does.
func (w *world) serve(r *replica, m codec.Message, node bool, reply func(quorum.Answer)) {
	if w.arriving != nil {
		w.arriving(r, m)
	}
	if q, ok := m.(*wire.ObjectLock); ok {
		w.serveLock(q, reply)
		return
	}
	s, ok := m.(*wire.Store)
	if !ok {
		a := r.answer(m, w.watermark, w.time().Add(r.ahead).UnixNano())
		switch m := m.(type) {
		case *wire.Prepare:
			reply := a.Msg.(*wire.PrepareReply)
			reply.PassedTrial = m.Trial.Asked && !w.outdated
			if !m.Trial.Clears.IsZero() {
				reply.PassedTrial, reply.VersionSum = r.clearing(m.Trial.Clears).PassesTrial(), r.set().Sum()
			}
		case *wire.Hint:
			w.hints[m.ID] = true
		}
		reply(a)
		return
	}
	if !w.setting.Enabled || node && (s.Repair || rights.IsLocks(s.Record.Name.Bucket)) {
		reply(w.store(r, s))
		return
	}
	unknown := slices.DeleteFunc(Statements(&s.Record), func(s Statement) bool { return IsKnown(s, r.set().Answer(&wire.VersionSet{Only: s.ID})) })
	a := Admission{Store: s, Setting: w.setting, Statements: unknown, Admin: true}
	store := func() {
		if w.admitted != nil && !s.Repair {
			w.admitted(s)
		}
		reply(w.store(r, s))
	}
	if IsVouched(s, node) && (IsFullyVouched(&s.Record) || !a.NeedsCheck()) {
		store()
		return
	}
	admit := NewAdmit(w.config(), a)
	w.run(admit, true, func() {
		switch _, err := admit.Result(); {
		case err == nil:
			w.after(w.delay(), store)
		case foci.KindOf(err) == foci.Denied, foci.KindOf(err) == foci.Outbid, foci.KindOf(err) == foci.OutcomeUnknown:
			reply(quorum.Answer{Err: err})
		default:
			reply(quorum.Answer{Err: foci.Errorf(foci.Busy, "%v", err)})
		}
	})
}

// serveLock handles an administrator's request to change a lock or to check a deletion.
func (w *world) serveLock(q *wire.ObjectLock, reply func(quorum.Answer)) {
	m := NewCheckDeletion(w.config(), q.Name, q.Version, q.Bypass)
	if q.Action.Changes() {
		m = NewChange(w.config(), Change{ObjectLock: q, Admin: true})
	}
	w.run(m, true, func() {
		if r, err := m.Result(); err != nil {
			reply(quorum.Answer{Err: err})
		} else {
			reply(quorum.Answer{Msg: &wire.ObjectLockReply{Epoch: 1, Lock: r.Lock, Revision: r.Revision}})
		}
	})
}

func (r *replica) log(id foci.ID) *object.Log {
	if r.logs[id] == nil {
		r.logs[id] = new(object.Log)
	}
	return r.logs[id]
}

func (r *replica) set() *versionset.Set { return versionset.Of(r.log(objectID).From(foci.Version{})) }

func (r *replica) clearing(id foci.Version) *Clearing {
	c := new(Clearing)
	c.Row, _ = r.set().Row(id)
	_, c.Occupied = r.log(objectID).Get(record.Erasure{ID: id}.Record(objectID, objectName).Version)
	for _, row := range r.set().Answer(&wire.VersionSet{}).Rows {
		if !row.Erased {
			c.Kept++
		}
	}
	return c
}

func (r *replica) answer(m codec.Message, watermark record.Watermark, clock int64) quorum.Answer {
	id := m.(wire.Aimed).About()
	log := r.log(id)
	state, promises := log.ReplicaState(), wire.Promises{Promised: r.promised[id]}
	state.Watermark = watermark
	base, hasBase := log.Get(state.Base)
	switch m := m.(type) {
	case *wire.Query:
		reply := &wire.QueryReply{Epoch: 1, Clock: clock, ReplicaState: state, Promises: promises}
		if reply.Inline = hasBase && m.Inline > 0 && m.For != wire.ForStat && state.Exists(); !reply.Inline {
			return quorum.Answer{Msg: reply}
		}
		reply.Entry, reply.Meta = base.Entry, base.Meta
		return quorum.Answer{Msg: reply, Body: base.Payload}
	case *wire.Prepare:
		if !m.Ballot.IsZero() {
			if newest := slices.MaxFunc([]foci.Version{promises.Promised, state.Newest}, foci.Version.Compare); m.Ballot.Less(newest) || m.Ballot == state.Newest {
				return quorum.Answer{Msg: &wire.PrepareReply{Epoch: 1, Outbid: true, Promises: wire.Promises{Promised: newest}}}
			}
			r.promised[id], promises.Promised = m.Ballot, m.Ballot
		}
		reply := &wire.PrepareReply{Epoch: 1, Clock: clock, ReplicaState: state, Promises: promises, Name: base.Name}
		for _, rec := range log.From(state.Base) {
			reply.Entries = append(reply.Entries, wire.FetchedEntry{Entry: rec.Entry, Meta: rec.Meta})
		}
		return quorum.Answer{Msg: reply}
	case *wire.Fetch:
		return fetch(log, m)
	case *wire.VersionSet:
		return quorum.Answer{Msg: r.set().Answer(m)}
	}
	return quorum.Answer{Msg: &wire.HintReply{Epoch: 1}}
}

func fetch(log *object.Log, m *wire.Fetch) (a quorum.Answer) {
	reply := &wire.FetchReply{Epoch: 1}
	for _, rec := range log.From(m.From) {
		if !m.To.IsZero() && m.To.Less(rec.Version) {
			break
		}
		if reply.More = m.Limit > 0 && len(reply.Entries) == int(m.Limit); reply.More {
			break
		}
		n := min(rec.Length, m.MaxBytes)
		reply.Name, reply.Entries = rec.Name, append(reply.Entries, wire.FetchedEntry{Entry: rec.Entry, Meta: rec.Meta, Bytes: n})
		a.Body = append(a.Body, rec.Payload[:n]...)
	}
	a.Msg = reply
	return a
}

func (w *world) store(r *replica, s *wire.Store) quorum.Answer {
	rec := &s.Record
	log, bucket := r.log(rec.ID), record.VersioningOff
	if rec.ID == objectID {
		bucket = record.VersioningEnabled
	}
	state := log.ReplicaState()
	exempt, err := versionset.Admit(s, &state, bucket)
	_, has := log.Get(rec.Version)
	if has {
		exempt, err = true, nil
	}
	if err == nil && !exempt {
		if err = promise.Fenced(s, &state); rec.Version.Less(r.promised[rec.ID]) && !s.Held {
			err = promise.Outbid(rec.Version, r.promised[rec.ID])
		}
	}
	for _, add := range append(rec.Facts(), *rec) {
		if err == nil {
			_, err = log.Add(add)
		}
	}
	if err != nil {
		return quorum.Answer{Err: err}
	}
	if rec.Op.IsBallot() && r.promised[rec.ID].Less(rec.Version) {
		r.promised[rec.ID] = rec.Version
	}
	if w.stored != nil {
		w.stored()
	}
	return quorum.Answer{Msg: &wire.StoreReply{Epoch: 1, Dup: has}}
}

// repair copies the object's base, its facts and the records that they name, as anti-entropy does.
func (w *world) repair(from, to *replica) {
	set := from.set()
	for _, rec := range slices.Backward(slices.Clone(from.log(objectID).From(foci.Version{}))) {
		if need, _ := versionset.ClassifyLocked(&rec, set); need == versionset.Needed {
			w.store(to, &wire.Store{Record: rec, Repair: true, Held: true})
		}
	}
}

// compact drops every record of the object that the replica may drop.
func (r *replica) compact() {
	set, kept := r.set(), new(object.Log)
	for _, rec := range r.log(objectID).From(foci.Version{}) {
		if need, _ := versionset.ClassifyLocked(&rec, set); need == versionset.Needed || need == versionset.Undecided {
			_, _ = kept.Add(rec) // the records come from a valid log
		}
	}
	r.logs[objectID] = kept
}

// maintain compacts and repairs all replicas.
func (w *world) maintain() {
	for range 2 {
		for i := range w.replicas {
			w.replicas[i].compact()
		}
		for i := range len(w.replicas) * len(w.replicas) {
			w.repair(&w.replicas[i/len(w.replicas)], &w.replicas[i%len(w.replicas)])
		}
	}
}
