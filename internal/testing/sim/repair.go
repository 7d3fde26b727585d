package sim

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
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
	k.continueRepair(repair.New(cfg, job, k.planRepair), done)
}

// planRepair implements [repair.Planner].
func (k *hintService) planRepair(n foci.Name, level foci.Level) (quorum.Config, error) {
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
		_, err := r.Result()
		done(err)
		return
	}
	m := step.Machine
	if _, confirms := m.(*paxos.Proposer); confirms {
		k.Confirmed++
	}
	if step.Among == nil && step.Name.Bucket != bucket {
		m = unversioned{m}
	}
	k.client.runAmong(m, step.Deadline, step.Among, func() { k.continueRepair(r, done) })
}

// repairNow serves a Hint request that has Now set, as replicaService.readRepair in package node does.
func (k *hintService) repairNow(m *wire.Hint, reply func(quorum.Answer)) {
	state := k.disk.log(m.ID).ReplicaState()
	if state.Newest.IsZero() {
		reply(quorum.Answer{Err: foci.Errorf(foci.NotFound, "the replica has no records of the object")})
		return
	}
	k.repair(repair.Job{ID: m.ID, From: state.Base, One: m.Group, Other: m.Missed, ForRead: true}, func(err error) {
		if err != nil && foci.KindOf(err) != foci.Outbid {
			reply(quorum.Answer{Err: err})
			return
		}
		k.Brought++
		reply(quorum.Answer{Msg: &wire.HintReply{Epoch: m.Epoch}})
	})
}
