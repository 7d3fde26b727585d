package repair

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// maxRestarts limits how often a comparison restarts. The limit is small because each restart sends the
// missing records again, and the caller repeats a failed repair anyway.
const maxRestarts = 2

// Job describes a repair.
type Job struct {
	ID foci.ID
	// From is the version from which the replicas' histories are compared.
	From foci.Version
	// One and Other are the groups of the two replicas. If they are equal, the repair confirms the content
	// that is in doubt on that replica.
	One, Other foci.Group
	// ForRead reports that a reader waits for the repair. The copies may then use the reserve of a full disk.
	ForRead bool
}

// Cluster describes the present state of the cluster to the repair of one object.
type Cluster interface {
	// Config returns the configuration for an operation on all groups of the object. It fails if no layout is known.
	Config(n foci.Name, level foci.Level) (quorum.Config, error)
	// IsSteady reports whether the object's owners in the given groups are reachable, and no move, refill or change of
	// groups concerns the object.
	IsSteady(n foci.Name, groups []foci.Group) bool
}

// Result is the outcome of a repair.
type Result struct {
	// Effort is the work of all comparisons.
	Effort quorum.Effort
	// InPlace reports that the content was confirmed without a new record. The caller may then clear the doubt of the
	// replica in the group Job.One.
	InPlace bool
	// Err has the kind Outbid if a quorum agrees on the content, but one of the two replicas has not received that
	// content. A later repair finishes the job.
	Err error
}

// Step is one operation of a repair.
type Step struct {
	Machine  quorum.Machine
	Deadline time.Duration
	// Among lists the only groups that the operation may contact. If Among is nil, the operation uses the groups
	// of the object, and Name is set.
	Among []foci.Group
	Name  foci.Name
}

// Repair is the state of one repair.
type Repair struct {
	job     Job
	pair    quorum.Config // pair is the configuration of the operations on the job's groups.
	cluster Cluster

	next     func(now time.Duration) *Step // next handles the result of the last step.
	name     foci.Name
	disputed []wire.QueryReply // disputed holds the replica states that the failed comparisons have seen.
	newest   foci.Group        // newest is the group with the newest record, if all groups were compared.
	result   Result
}

// New returns a repair. The configuration supplies the epoch, the deadline and the clock.
func New(cfg quorum.Config, job Job, c Cluster) *Repair {
	cfg.Plan.Groups = []foci.Group{job.One, job.Other}
	if job.One == job.Other {
		cfg.Plan.Groups = cfg.Plan.Groups[:1]
		job.From = foci.Version{Time: foci.MaxTime} // A single replica has no history to compare.
	}
	cfg.Level, cfg.Restarts = foci.All, maxRestarts
	cfg.Owners = foci.MaxGroups // The number of groups is unknown. Assume the maximum, so that two holders never override a promise.
	if job.ForRead {
		cfg.Access = wire.AccessCopy
	}
	r := &Repair{job: job, pair: cfg, cluster: c}
	r.next = r.start
	return r
}

// Next returns the next operation, or nil if the repair has ended. The previous operation must be done.
func (r *Repair) Next(now time.Duration) *Step {
	next := r.next
	if next == nil {
		return nil
	}
	r.next = nil
	step := next(now)
	if step != nil && now >= step.Deadline {
		return r.end(foci.Errorf(foci.NoQuorum, "the repair has not finished before its deadline"))
	}
	return step
}

// Result returns the outcome after Next has returned nil.
func (r *Repair) Result() Result { return r.result }

func (r *Repair) end(err error) *Step {
	r.next, r.result.Err = nil, err
	return nil
}

func (r *Repair) start(time.Duration) *Step {
	return r.compare(r.pair, r.pair.Plan.Groups, func(m *quorum.Read, err error) *Step {
		if err == nil || foci.KindOf(err) != foci.Outbid {
			return r.end(err)
		}
		r.disputed = m.Replies()
		resolvesDoubt := r.job.ForRead || r.job.One == r.job.Other
		if m.InDoubt() && resolvesDoubt && !mutant.On(mutant.DoubtOutvoted) {
			return r.fetchName(r.confirm)
		}
		return r.fetchName(r.compareAll)
	})
}

// compare compares the groups of a plan, and copies the missing records. The argument named "among" is as in [Step].
func (r *Repair) compare(cfg quorum.Config, among []foci.Group, then func(*quorum.Read, error) *Step) *Step {
	m := quorum.NewRepair(cfg, r.job.ID, r.job.From)
	r.next = func(time.Duration) *Step {
		r.result.Effort.Add(m.Effort())
		_, err := m.Result()
		return then(m, err)
	}
	return &Step{Machine: m, Deadline: cfg.Deadline, Among: among, Name: r.name}
}

func (r *Repair) fetchName(then func(now time.Duration) *Step) *Step {
	m := quorum.NewAny(r.pair, wire.Fetch{ID: r.job.ID, Limit: 1})
	r.next = func(now time.Duration) *Step {
		reply, _, err := m.Result()
		if err != nil {
			return r.end(err)
		}
		r.name = reply.Name
		return then(now)
	}
	return &Step{Machine: m, Deadline: r.pair.Deadline, Among: r.pair.Plan.Groups}
}

// compareAll compares all groups of the object. It leaves half of the remaining time for a confirmation.
func (r *Repair) compareAll(now time.Duration) *Step {
	cfg, err := r.cluster.Config(r.name, foci.All)
	if err != nil {
		return r.end(err)
	}
	cfg.Deadline = now + (r.pair.Deadline-now)/2
	cfg.Restarts, cfg.CopiesStubs = maxRestarts, r.pair.CopiesStubs
	return r.compare(cfg, nil, func(m *quorum.Read, err error) *Step {
		if err == nil {
			return r.end(nil)
		}
		r.disputed, r.newest = append(r.disputed, m.Replies()...), m.NewestHolder()
		return r.confirm(now)
	})
}

// confirm confirms the content by a compare-and-set, and then compares the two replicas again.
func (r *Repair) confirm(time.Duration) *Step {
	cfg, err := r.cluster.Config(r.name, foci.Quorum)
	if err != nil {
		return r.end(err)
	}
	cfg.Deadline = r.pair.Deadline
	cfg.Plan.Ask(r.pair.Plan.Groups)     // A replica that takes part in the ballot accepts the ballot's record.
	cfg.Plan.Ask([]foci.Group{r.newest}) // The ballot will supersede this group's records, so the ballot should adopt those records.
	change := paxos.Change{Record: record.Record{ID: r.job.ID, Name: r.name}}
	if !mutant.On(mutant.DisputesIgnored) {
		change.Disputed = r.disputed
	}
	m := paxos.New(cfg, change)
	r.next = func(time.Duration) *Step {
		_, err := m.Result()
		if cannotStoreAgain(err) {
			return r.confirmInPlace(err)
		}
		if err != nil {
			return r.end(err)
		}
		r.pair.Plan.Epoch = max(r.pair.Plan.Epoch, cfg.Plan.Epoch)
		return r.compare(r.pair, r.pair.Plan.Groups, func(_ *quorum.Read, err error) *Step { return r.end(err) })
	}
	return &Step{Machine: m, Deadline: cfg.Deadline, Name: r.name}
}
