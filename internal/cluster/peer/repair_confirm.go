package peer

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/oprunner"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// confirm continues a two-group repair after one group rejected a missing
// record because that group had made a Paxos promise not to accept versions that old.
//
//  1. Compare all groups of the object. If enough groups hold the record, the
//     rejecting group accepts it despite its promise.
//  2. If too few hold it, or some are unreachable, confirm the content with a
//     compare-and-set.
//
// The compare-and-set may complete without the rejecting group. In that case the repair ends with
// Outbid, and a later repair of the two groups finishes the job.
func (r *repair) confirm() {
	y := quorum.NewAny(r.config(), wire.Fetch{ID: r.id, Limit: 1})
	r.p.Run(y, oprunner.Op{ID: r.id, Class: foci.Recovery, Deadline: r.deadline, Among: r.groups, Done: func() {
		m, _, err := y.Result()
		if err != nil {
			r.finish(err)
			return
		}
		r.compareAll(m.Name)
	}})
}

// compareAll compares all groups of the object, using at most half of the
// remaining time.
func (r *repair) compareAll(n foci.Name) {
	now := r.p.Now()
	op := oprunner.Op{ID: r.id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: now + (r.deadline-now)/2}
	cfg, err := r.p.Config(n.Bucket, r.id, foci.All, op.Deadline)
	if err != nil {
		r.finish(err)
		return
	}
	cfg.Restarts = repairRestarts
	r.read(cfg, op, func(err error) {
		if err == nil {
			r.finish(nil)
			return
		}
		r.confirmByCAS(n)
	})
}

// confirmByCAS confirms the content by a compare-and-set, and then compares the groups again.
func (r *repair) confirmByCAS(n foci.Name) {
	cfg, err := r.p.Config(n.Bucket, r.id, foci.Quorum, r.deadline)
	if err != nil {
		r.finish(err)
		return
	}
	cfg.Plan.Ask(r.groups) // the rejecting group receives the content only if it takes part
	c := paxos.New(cfg, paxos.Change{Record: record.Record{ID: r.id, Name: n}})
	r.p.Run(c, oprunner.Op{ID: r.id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: r.deadline, Done: func() {
		if _, err := c.Result(); err != nil {
			r.finish(err)
			return
		}
		r.compare(r.finish)
	}})
}
