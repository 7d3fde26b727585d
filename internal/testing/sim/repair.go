package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// repair runs a repair, as peer.Peer.Repair does. It does not call the done callback if the node crashes.
func (k *hintService) repair(job repair.Job, done func(error)) {
	k.client.adoptNewest()
	cfg := k.client.config(foci.All)
	cfg.CopiesStubs = k.codes
	r, transfers := repair.New(cfg, job, repairCluster{k}), k.disk.promises.Transfers()
	k.continueRepair(r, func(err error) {
		if r.Result().InPlace {
			k.InPlace++
			var note promise.Update
			note, err = k.disk.promises.ClearDoubt(job.ID, transfers)
			k.writePromiseNote(note)
		}
		done(err)
	})
}

// repairCluster implements [repair.Cluster].
type repairCluster struct{ *hintService }

// IsSteady implements [repair.Cluster].
func (k repairCluster) IsSteady(foci.Name, []foci.Group) bool { return k.isSteady() }

func (c *cluster) isSteady() bool { return !c.isLayoutChanging() && !c.isAnyNodeDown() }

// Config implements [repair.Cluster].
func (k repairCluster) Config(n foci.Name, level foci.Level) (quorum.Config, error) {
	k.client.adoptNewest()
	cfg := k.client.config(level)
	if n.Bucket != bucket { // Reference records have no versions.
		cfg.Plan.Versioning = record.VersioningOff
	}
	return cfg, nil
}

func (k *hintService) continueRepair(r *repair.Repair, done func(error)) {
	step := r.Next(k.Now)
	if step == nil {
		done(r.Result().Err)
		return
	}
	m := step.Machine
	if _, confirms := m.(*paxos.Proposer); confirms {
		k.Confirmed++
		if k.mayConfirmInPlace() {
			m = unfetchable{m}
		}
	}
	if step.Among == nil && step.Name.Bucket != bucket {
		m = unversioned{m}
	}
	k.client.runAmong(m, step.Deadline, step.Among, func() { k.continueRepair(r, done) })
}

// mayConfirmInPlace decides at random whether a confirmation finds the content unreadable. Simulated content always
// fits into one record, so without this fault the simulator would never run a confirmation in place. Such a
// confirmation needs all owners, so all must be in quorum.
func (c *cluster) mayConfirmInPlace() bool {
	isOut := func(n *node) bool { return n.readyAt > c.Now }
	return c.inPlaceRate > 0 && c.isSteady() && !slices.ContainsFunc(c.nodes, isOut) && c.Chance(c.inPlaceRate)
}

// unfetchable is a machine whose fetches fail as if the content were damaged on every replica.
type unfetchable struct{ quorum.Machine }

// Answer implements [quorum.Machine].
func (u unfetchable) Answer(now time.Duration, request quorum.RequestID, a quorum.Answer) quorum.Out {
	if _, fetched := a.Msg.(*wire.FetchReply); fetched {
		a = quorum.Answer{Node: a.Node, Err: foci.Errorf(foci.Corrupt, "a record is unreadable")}
	}
	return u.Machine.Answer(now, request, a)
}

// limitRepair serves a Hint request that has Now set. As in production, a limit keeps confirmations from outbidding each
// other without end, and reference records have a limit of their own.
func (k *hintService) limitRepair(m *wire.Hint, reply func(quorum.Answer)) {
	var inBucket string
	if records := k.disk.from(m.ID, foci.Version{}); len(records) > 0 {
		inBucket = records[0].Name.Bucket
	}
	repairing := k.repairing
	if repairing[inBucket] {
		reply(quorum.Answer{Err: &foci.Error{Kind: foci.Busy, Msg: "too many read repairs", RetryAfter: k.UpTo(50 * time.Millisecond)}})
		return
	}
	repairing[inBucket] = k.shares
	k.repairNow(m, func(a quorum.Answer) {
		repairing[inBucket] = false
		reply(a)
	})
}

// repairNow repairs an object for a reader, as replicaService.readRepair in package node does.
func (k *hintService) repairNow(m *wire.Hint, reply func(quorum.Answer)) {
	state := k.disk.log(m.ID).ReplicaState()
	if state.Newest.IsZero() {
		reply(quorum.Answer{Err: foci.Errorf(foci.NotFound, "the replica has no records of the object")})
		return
	}
	respond := func(err error) {
		if err != nil && foci.KindOf(err) != foci.Outbid {
			reply(quorum.Answer{Err: err})
			return
		}
		k.Brought++
		reply(quorum.Answer{Msg: &wire.HintReply{Epoch: m.Epoch}})
	}
	key := hint{m.ID, m.Missed}
	if !k.joined.Join(key, respond) {
		return
	}
	k.repair(repair.Job{ID: m.ID, From: state.Base, One: m.Group, Other: m.Missed, ForRead: true}, func(err error) {
		for _, respond := range k.joined.End(key) {
			respond(err)
		}
	})
}
