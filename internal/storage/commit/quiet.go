package commit

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A promise must follow all earlier writes to its object, so [Queue.Prepare] waits for the committer, and thus for the
// fsyncs of unrelated records. That wait is needless if the object is *quiet*. An object is quiet if all its writes are
// visible, and all items that affect every object, such as seals and watermarks, are visible too. A caller can then
// make the promise itself:
//
//  1. Call [Queue.Quiet].
//  2. Read the object's newest version, and make the promise.
//  3. Call [Queue.StayedQuiet]. If it is false, call Queue.Prepare, which may repeat the promise.
//
// The committer validates every later write against the promise, and every later seal follows the promise.

// activity tracks the queued items that can affect a promise. Queue.mu guards it.
type activity struct {
	// slots count the queued and finished writes, hashed by the object's ID. A collision only makes a prepare request
	// wait.
	slots [4096]activitySlot
	// barriers counts two kinds of events: items that affect every object, and failures after which a record may still
	// become visible.
	barriers uint64
	// seal is the committer's seal. It is nil unless the committer has served a prepare request since the last barrier.
	seal *seal
}

type activitySlot struct{ queued, finished uint32 }

func (a *activity) slot(id *foci.ID) *activitySlot {
	return &a.slots[id.Prefix()%uint64(len(a.slots))]
}

func (a *activity) queue(it *Item) {
	switch {
	case it.Store != nil:
		a.slot(&it.Store.Record.ID).queued++
	case it.prepare != nil:
		it.prepare.barriers = a.barriers
	default:
		a.addBarrier()
	}
}

func (a *activity) addBarrier() {
	a.barriers++
	a.seal = nil
}

// Quiet identifies a period in which an object is quiet.
type Quiet struct {
	slot     activitySlot
	barriers uint64
}

// Quiet reports whether the object of m is quiet, and whether the committer would accept m.
func (q *Queue) Quiet(m *wire.Prepare) (since Quiet, ok bool) {
	q.mu.Lock()
	a := &q.activity
	since, s := Quiet{*a.slot(&m.ID), a.barriers}, a.seal
	ok = s != nil && !q.closed && (since.slot.queued == since.slot.finished || mutant.On(mutant.AlwaysQuiet))
	q.mu.Unlock()
	// A failed batch stops the backend before its items finish, so check the health after reading the counters.
	return since, ok && q.health.WriteRefusal() == nil && s.check(storeOf(m)) == nil
}

// StayedQuiet reports whether the object of m has been quiet ever since the call of [Queue.Quiet].
func (q *Queue) StayedQuiet(m *wire.Prepare, since Quiet) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return since == Quiet{*q.activity.slot(&m.ID), q.activity.barriers}
}

// addBarrier makes all prepare requests go through the committer, until the committer has served one of them.
func (q *Queue) addBarrier() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.activity.addBarrier()
}

// notePassed records that all items before a prepare request are visible.
func (q *Queue) notePassed(r *prepareRequest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.barriers == q.activity.barriers {
		q.activity.seal = &r.seal
	}
}

// storeOf returns a write that has the epoch and the object of m, for [seal.check].
func storeOf(m *wire.Prepare) *wire.Store {
	return &wire.Store{Target: m.Target, Record: record.Record{ID: m.ID}}
}
