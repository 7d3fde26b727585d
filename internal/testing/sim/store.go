package sim

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// store simulates the disk of one backend as a log. Only the synced part of the log is visible
// and certain to survive a crash.
type store struct {
	promises
	mutant      Mutant
	objects     map[foci.ID]*object.Log
	watermark   [ranges]record.Watermark
	reported    [ranges]record.Watermark // watermark last reported to a client
	unsynced    []*pending               // in log order
	epoch       foci.Epoch               // newest durable epoch record
	logged      foci.Epoch               // newest epoch record, synced or not
	checkpoints [ranges]*checkpoint      // checkpoints of incoming transfers; each is immutable
	order       segmentLog
}

// pending is a record that was written and not yet fsynced.
type pending struct {
	rec          record.Record
	epoch        foci.Epoch     // set only for an epoch record
	note         promise.Update // set only for a Paxos promise
	requestEpoch foci.Epoch     // epoch of the client's request; 0 if there was no request
	replaces     bool           // the record is another form of a record in the log
	synced       []func(dup bool, err error)
}

func newStore(v Mutant) *store {
	s := &store{mutant: v, objects: map[foci.ID]*object.Log{}}
	s.restart()
	return s
}

// log returns the visible log of an object. The result is never nil.
func (s *store) log(id foci.ID) *object.Log {
	if l := s.objects[id]; l != nil {
		return l
	}
	return &object.Log{}
}

// query returns the replica's state for an object.
func (s *store) replicaState(id foci.ID) record.ReplicaState {
	if s.mutant == ReadBeforeSync {
		return s.withUnsynced(id)
	}
	v := s.log(id).ReplicaState()
	v.Watermark = s.watermark[rangeOf(id)]
	return v
}

// from returns the visible records of an object, starting at version v.
func (s *store) from(id foci.ID, v foci.Version) []record.Record {
	if s.mutant == ReadBeforeSync {
		return s.written(id, v)
	}
	return slices.Clone(s.log(id).From(v))
}

// written is like from, but includes the records that are not synced yet.
func (s *store) written(id foci.ID, v foci.Version) []record.Record {
	recs := slices.Clone(s.log(id).From(v))
	for _, p := range s.unsynced {
		if p.rec.ID == id && !p.rec.Version.Less(v) {
			recs = append(recs, p.rec)
		}
	}
	slices.SortFunc(recs, func(a, b record.Record) int { return a.Version.Compare(b.Version) })
	return slices.CompactFunc(recs, func(a, b record.Record) bool { return a.Version == b.Version })
}

func (s *store) withUnsynced(id foci.ID) record.ReplicaState {
	var l object.Log
	for _, r := range s.from(id, foci.Version{}) {
		_, _ = l.Add(r)
	}
	v := l.ReplicaState()
	v.Watermark = s.watermark[rangeOf(id)]
	return v
}

// put writes a record. It calls the done callback once the record is durable, or immediately on
// error. The evidence argument is used to validate the record's timestamp.
func (s *store) put(m *wire.Store, evidence version.Evidence, bucket record.Versioning, now int64, done func(dup bool, err error)) {
	exempt, refusal := versionset.Admit(m, s.base(m.Record.ID), bucket)
	if m.Guessed && !s.has(&m.Record) {
		if err := object.AdmitGuess(m, s.base(m.Record.ID), now); err != nil {
			done(false, err)
			return
		}
	}
	if err := s.admit(m, evidence, exempt, now); err != nil {
		done(false, err)
		return
	}
	rec := s.limitFloor(m)
	if !exempt && s.has(&rec) && s.disowns(rec.ID, rec.Op, rec.Version) && !m.Held {
		done(false, promise.Outbid(rec.Version, s.promises.Of(rec.ID)))
		return
	}
	if s.putForm(m, done) {
		return
	}
	if have, ok := s.log(rec.ID).Get(rec.Version); ok {
		done(true, s.same(&have.Entry, &rec.Entry))
		return
	}
	for _, p := range s.unsynced {
		if p.rec.ID == rec.ID && p.rec.Version == rec.Version {
			if err := s.same(&p.rec.Entry, &rec.Entry); err != nil {
				done(false, err)
				return
			}
			p.synced = append(p.synced, done)
			return
		}
	}
	if exempt && refusal == nil && !s.admitLate(m, done) {
		return
	}
	var note promise.Update
	err := refusal
	if err == nil && !exempt {
		if note, err = s.promised(m, now); err == nil && !s.skipsStrictCheck(rec.Op) {
			err = promise.Fenced(m, s.base(rec.ID))
		}
	}
	if err != nil {
		done(false, err)
		return
	}
	if !note.IsZero() {
		s.unsynced = append(s.unsynced, &pending{note: note})
	}
	s.writeFacts(&rec)
	s.unsynced = append(s.unsynced, &pending{rec: rec, requestEpoch: m.Epoch, synced: []func(bool, error){done}})
}

// admit validates a record's timestamp, and checks the record against the watermark unless it is exempt.
func (s *store) admit(m *wire.Store, evidence version.Evidence, exempt bool, now int64) error {
	admit, watermark := *m, s.watermark[rangeOf(m.Record.ID)]
	admit.Evidence = evidence
	admit.Evidence.Held = max(evidence.Held, s.promises.Of(m.Record.ID).Time) // a promised ballot's time was already validated
	switch {
	case s.mutant == SeenBelieved && !m.Repair:
		admit.Evidence.Held = max(evidence.Held, m.Seen)
	case s.mutant == RepairUnchecked && m.Repair:
		admit.Evidence.Held = m.Record.Version.Time
	}
	if s.mutant == RepairPastWatermark {
		admit.Watermark = watermark
	}
	if s.mutant == BelowWatermark || exempt {
		watermark = record.Watermark{}
	}
	return object.Admit(&admit, s.newest(m.Record.ID), watermark, now)
}

// newest returns the newest version of an object in the log, synced or not. A crash
// that loses it also loses every record after it.
func (s *store) newest(id foci.ID) foci.Version {
	v := s.log(id).ReplicaState().Newest
	for _, p := range s.unsynced {
		if p.rec.ID == id && v.Less(p.rec.Version) {
			v = p.rec.Version
		}
	}
	return v
}

func (s *store) same(have, got *record.Entry) error {
	if s.mutant == NoContentHash {
		return nil
	}
	return object.SameContent(have, got)
}

// have handles a Have request.
func (s *store) have(m *wire.Have) wire.HaveState {
	if s.disowns(m.ID, 0, m.Version) {
		return wire.HaveNo
	}
	if state, decided := s.haveForm(m); decided {
		return state
	}
	if r, ok := s.log(m.ID).Get(m.Version); ok {
		if r.Hash != m.Hash && s.mutant != NoContentHash {
			return wire.HaveConflict
		}
		return wire.HaveStored
	}
	for _, p := range s.unsynced {
		if p.rec.ID == m.ID && p.rec.Version == m.Version {
			return wire.HaveInProgress
		}
	}
	return wire.HaveNo
}

// sync makes the first n unsynced records durable and visible.
func (s *store) sync(n int) {
	batch := s.unsynced[:n]
	s.unsynced = s.unsynced[n:]
	for _, p := range batch {
		dup, err := s.take(p)
		for _, f := range p.synced {
			f(dup, err)
		}
	}
}

// take applies a written record, which makes it visible.
func (s *store) take(p *pending) (bool, error) {
	if p.epoch != 0 {
		s.epoch = p.epoch
		return false, nil
	}
	if !p.note.IsZero() {
		s.durable.Apply(&p.note)
		return false, nil
	}
	if p.replaces {
		s.objects[p.rec.ID] = without(s.log(p.rec.ID), func(r *record.Record) bool { return r.Version == p.rec.Version })
	}
	dup, err := s.apply(&p.rec)
	if !dup && err == nil {
		s.order.add(&p.rec, s.order.end)
	}
	return dup, err
}

func (s *store) apply(r *record.Record) (bool, error) {
	l := s.objects[r.ID]
	if l == nil {
		l = &object.Log{}
		s.objects[r.ID] = l
	}
	if s.mutant == VoidRemoves && (r.Op == record.OpRestore || r.Op == record.OpRetract) {
		return s.removeVoided(l, r)
	}
	return l.Add(*r)
}

// removeVoided implements the mutant VoidRemoves. It deletes the voided version's record
// instead of storing the void.
func (s *store) removeVoided(l *object.Log, r *record.Record) (bool, error) {
	w, err := record.VoidOf(r.Meta)
	if err == nil {
		s.objects[r.ID] = without(l, func(have *record.Record) bool { return have.Version == w.Version })
	}
	return false, err
}

// without returns a copy of l that omits the records for which exclude returns true.
func without(l *object.Log, exclude func(r *record.Record) bool) *object.Log {
	left := &object.Log{}
	for _, r := range l.From(foci.Version{}) {
		if !exclude(&r) {
			_, _ = left.Add(r)
		}
	}
	return left
}

// crash keeps the given number of unsynced records, oldest first, and loses the rest. The kept
// records happened to reach the disk, and recovery syncs them before the node serves.
func (s *store) crash(keep int) {
	for _, p := range s.unsynced[:keep] {
		_, _ = s.take(p)
	}
	s.unsynced, s.logged, s.order.intact = nil, s.epoch, s.order.end
	s.restart()
	if s.mutant == VoidForgotten {
		for id, l := range s.objects {
			s.objects[id] = without(l, func(r *record.Record) bool { return r.Op == record.OpVoid })
		}
	}
}

// voids returns the versions of an object's void records.
func (s *store) voids(id foci.ID) (all []foci.Version) {
	for _, r := range s.log(id).From(foci.Version{}) {
		if r.Op.Voids() {
			all = append(all, r.Version)
		}
	}
	return all
}

// drop destroys an object whose content is only a tombstone. It deletes the tombstone, all older
// records and all newer voids, and raises the watermark. It does nothing if the object has changed
// since all groups reported agreedState.
func (s *store) drop(id foci.ID, agreedState *record.ReplicaState) {
	v := s.log(id).ReplicaState()
	if !v.Same(agreedState) || s.inFlight(id) || s.hasSeparateFence(id) {
		return
	}
	s.noteDestroyed(id)
	delete(s.objects, id)
	s.watermark[rangeOf(id)] = s.watermark[rangeOf(id)].Raise(v.Newest)
}

func (s *store) inFlight(id foci.ID) bool {
	return slices.ContainsFunc(s.unsynced, func(p *pending) bool { return p.rec.ID == id })
}

// write appends a record without admission checks. It returns false for a duplicate.
func (s *store) write(p *pending) bool {
	if p.epoch != 0 {
		s.logged = p.epoch
	} else if p.note.IsZero() && !p.replaces && s.has(&p.rec) {
		return false
	}
	s.writeFacts(&p.rec)
	s.unsynced = append(s.unsynced, p)
	return true
}

// has reports whether a record is in the log, synced or not.
func (s *store) has(r *record.Record) bool {
	return s.holds(r) || s.writing(r)
}

// holds reports whether a record is durable.
func (s *store) holds(r *record.Record) bool {
	_, ok := s.log(r.ID).Get(r.Version)
	return ok
}

func (s *store) writing(r *record.Record) bool {
	return slices.ContainsFunc(s.unsynced, func(p *pending) bool { return p.rec.ID == r.ID && p.rec.Version == r.Version })
}

// whenSynced calls f once every record that is currently in the log is durable.
func (s *store) whenSynced(f func()) {
	if len(s.unsynced) == 0 {
		f()
		return
	}
	last := s.unsynced[len(s.unsynced)-1]
	last.synced = append(last.synced, func(bool, error) { f() })
}

// clone returns a copy of the store's durable state.
func (s *store) clone() *store {
	c := *s
	c.objects, c.unsynced, c.logged = make(map[foci.ID]*object.Log, len(s.objects)), nil, s.epoch
	for id, l := range s.objects {
		c.objects[id] = without(l, func(*record.Record) bool { return false })
	}
	c.promises, c.order = s.promises.copied(), s.order.copied()
	c.restart()
	return &c
}

// dropRecords drops all records of a token range, and returns the number of their objects.
func (s *store) dropRecords(tokenRange int) (objects int) {
	for id := range s.objects {
		if rangeOf(id) == tokenRange {
			delete(s.objects, id)
			objects++
		}
	}
	return objects
}

// clear drops all records of a token range, and its watermark and checkpoint.
func (s *store) clear(tokenRange int) {
	s.dropRecords(tokenRange)
	s.watermark[tokenRange], s.reported[tokenRange], s.checkpoints[tokenRange] = record.Watermark{}, record.Watermark{}, nil
}
