package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// regroupTask is a node's work on one token range in one stage of a change of groups. It mirrors the type of the
// same name in node/rebalance.
type regroupTask struct {
	*node
	start            *layout // start is the layout in which the task began.
	startIncarnation int
	tokenRange       int
	group            foci.Group
	machine          *rangetransfer.Machine
	source           *node // source is the node of the current pull.
	takeover         promise.TransferTracker
	isDone           bool // isDone reports that only the proposal remains.
}

// startRegroupTasks starts the work that the node has in the current stage. Some tasks start late, so that client
// operations and faults overlap with every stage.
func (n *node) startRegroupTasks() {
	l := n.layouts[n.epoch]
	for tokenRange, running := range n.tasks {
		g := l.groupOf(n.at, tokenRange)
		if !l.hasWork(g, tokenRange) || running != nil && running.current() {
			continue
		}
		fragment := ring.Fragment{TokenRanges: []ring.TokenRange{boundsOf(tokenRange)}}
		for _, i := range n.Rand.Perm(n.groups) {
			if owner := l.owners[tokenRange][i+1]; owner != noOwner {
				fragment.Owners = append(fragment.Owners, ring.Member{Group: foci.Group(i + 1), Backend: foci.BackendID(idOf(owner))})
			}
		}
		t := &regroupTask{node: n, start: l, startIncarnation: n.incarnation, tokenRange: tokenRange, group: g}
		n.tasks[tokenRange], t.machine = t, rangetransfer.New(l.regroup.Transfer(g, []ring.Fragment{fragment}))
		n.After(t.delay(0.05), t.while(t.next))
	}
}

// current reports whether the task is still needed, and still has the same sources.
func (t *regroupTask) current() bool {
	if !t.up || t.incarnation != t.startIncarnation || t.tasks[t.tokenRange] != t {
		return false
	}
	l := t.layouts[t.epoch]
	if l != t.start && (!l.hasWork(t.group, t.tokenRange) || l.regroup.since != t.start.regroup.since || l.owners[t.tokenRange] != t.start.owners[t.tokenRange]) {
		t.tasks[t.tokenRange] = nil
	}
	return t.tasks[t.tokenRange] == t
}

// while returns a function that calls f if the task is still current.
func (t *regroupTask) while(f func()) func() {
	return func() {
		if t.current() {
			f()
		}
	}
}

// delay returns a random duration, which is long with the given probability.
func (t *regroupTask) delay(long float64) time.Duration {
	if t.Chance(long) && !t.faultsEnded && t.regrouping.ambush == nil {
		return t.UpTo(300 * time.Millisecond)
	}
	return t.UpTo(2 * time.Millisecond)
}

// synced calls f once all earlier writes are durable.
func (t *regroupTask) synced(f func()) {
	t.disk.whenSynced(func() { t.After(0, t.while(f)) })
}

// next runs the next step of the transfer state machine.
func (t *regroupTask) next() {
	if t.stagePaused() && t.regrouping.pauseWork {
		t.After(20*time.Millisecond, t.while(t.next))
		return
	}
	switch s := t.machine.Next(t.Now * transferSpeedup); s.Do {
	case rangetransfer.Pull:
		switch t.source = t.nodes[nodeOf(foci.NodeID(s.From.Backend))]; {
		case t.source == t.node:
			t.pulled(nil)
		case t.start.regroup.Stage == regroup.Inherit:
			t.inherit()
		default:
			t.pullRecords()
		}
	case rangetransfer.Finish:
		if t.start.regroup.Stage == regroup.Inherit {
			t.writePromiseNote(t.disk.promises.TakeOver(&t.takeover))
		}
		t.synced(func() {
			t.rebuildShards(t.tokenRange, t.group, nil, t.current, func() {
				t.checkRebuilt(t.tokenRange)
				t.After(t.delay(0.05), t.while(t.complete))
			})
		})
	case rangetransfer.Wait, rangetransfer.Switch: // A change of groups has no switch.
		t.After(s.After/transferSpeedup+time.Millisecond, t.while(t.next))
	}
}

// pulled ends the current pull.
func (t *regroupTask) pulled(err error) {
	t.machine.Pulled(t.Now*transferSpeedup, 0, err)
	t.next()
}

// complete proposes, until it succeeds, a layout that marks the task as done.
func (t *regroupTask) complete() {
	t.isDone = true
	if !t.stagePaused() {
		t.propose(func(next *layout, _ foci.Epoch) bool {
			next.regroup.done[t.group][t.tokenRange] = true
			return true
		})
	}
	t.After(t.Between(10*time.Millisecond, 30*time.Millisecond), t.while(t.complete))
}

// call simulates a request without the cost of the operation machine. It runs serve when the request arrives at
// a node, and passes the result to the done callback. A request for a layout that the node is fetching is resent.
func (t *regroupTask) call(to *node, serve func(foci.Epoch) error, done func(error)) {
	epoch := t.epoch
	t.After(t.delay(0.005), func() {
		err := error(errDown)
		if to.up && !t.IsCut(engine.Path{From: t.at, To: to.at}) {
			err = serve(epoch)
		}
		if foci.KindOf(err) == foci.Busy && to.epoch < epoch {
			t.After(5*time.Millisecond, t.while(func() { t.call(to, serve, done) }))
			return
		}
		t.After(t.delay(0.005), t.while(func() { done(err) }))
	})
}

// askSource reads from the source's disk, and continues when the response arrives. An error ends the pull.
func (t *regroupTask) askSource(read func(*store), then func()) {
	t.call(t.source, func(e foci.Epoch) error {
		err := t.source.refusesPull(&wire.Target{Epoch: e}, t.tokenRange)
		if err == nil {
			read(t.source.disk)
		}
		return err
	}, func(err error) {
		if err != nil {
			t.pulled(err)
			return
		}
		then()
	})
}

// inherit adopts the source's promises, and marks local content as in doubt if a promise may have ruled it out.
func (t *regroupTask) inherit() {
	t.inheritState(false, func(promised foci.Version) {
		ours := map[string][]record.Record{}
		for _, key := range t.keysOf(t.tokenRange) {
			ours[key] = t.disk.from(objectID(key), t.disk.replicaState(objectID(key)).Base)
		}
		t.askSource(func(source *store) {
			for _, key := range t.keysOf(t.tokenRange) {
				base := source.replicaState(objectID(key)).Base
				lacks := func(r record.Record) bool { // A merge may have added any record to the source's history.
					return !promised.Less(r.Version) && (!source.holds(&r) || r.Version.Less(base) && t.mutant != HistoryTrusted)
				}
				if slices.ContainsFunc(ours[key], lacks) && t.mutant != RegroupDoubtsLeft {
					t.Regroup.Doubted++
					t.takeover.SourceLacks(objectID(key), new(t.disk.replicaState(objectID(key))), promised)
				}
			}
		}, func() {
			t.inheritState(true, func(foci.Version) { t.pulled(nil) })
		})
	})
}

// inheritState durably adopts the source's handoff state, and passes the source's promise to the callback.
func (t *regroupTask) inheritState(doubtsOnly bool, then func(promised foci.Version)) {
	var state wire.HandoffState
	t.askSource(func(source *store) {
		state = source.promises.HandoffState([]wire.TokenRange{boundsOf(t.tokenRange)}, true)
	}, func() {
		promised := state.Promised
		if doubtsOnly || t.mutant == RegroupPromisesLeft {
			state.Promised = foci.Version{}
		}
		note, err := t.disk.promises.Inherit(&state, t.wall())
		if err != nil {
			t.pulled(err)
			return
		}
		t.writePromiseNote(note)
		t.synced(func() { then(promised) })
	})
}
