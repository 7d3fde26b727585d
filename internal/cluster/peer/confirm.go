package peer

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/oprunner"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// confirm goes on with a repair of two groups of which one refuses what it lacks, as it has
// promised to take nothing as old. It compares all groups of the object: if enough hold that,
// it is taken all the same. If they do not, or not all can be reached, the content is
// confirmed by a compare-and-set. It may leave out the group that refuses: then done hears
// Outbid, and a later repair of the two will do.
func (r *repair) confirm() {
	y := quorum.NewAny(r.config(), wire.Fetch{ID: r.id, Limit: 1})
	r.p.Run(y, oprunner.Op{ID: r.id, Class: foci.Recovery, Deadline: r.deadline, Among: r.among, Done: func() {
		m, _, err := y.Result()
		if err != nil {
			r.finish(err)
			return
		}
		r.compareAll(m.Name)
	}})
}

// compareAll compares all groups of the object, for half of the time that is left.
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
		r.agree(n)
	})
}

// agree confirms the content by a compare-and-set, and then compares the groups again.
func (r *repair) agree(n foci.Name) {
	cfg, err := r.p.Config(n.Bucket, r.id, foci.Quorum, r.deadline)
	if err != nil {
		r.finish(err)
		return
	}
	cfg.Plan.Ask(r.among) // the one that refuses gets what the others have only if it takes part
	c := paxos.New(cfg, paxos.Change{Record: record.Record{ID: r.id, Name: n}})
	r.p.Run(c, oprunner.Op{ID: r.id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: r.deadline, Done: func() {
		if _, err := c.Result(); err != nil {
			r.finish(err)
			return
		}
		r.compare(r.finish)
	}})
}
