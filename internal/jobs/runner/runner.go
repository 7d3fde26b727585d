package runner

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// pollInterval is the time between two checks of the definitions.
	pollInterval = 2 * time.Second
	// contenders is the number of nodes that queue for a job's lock.
	contenders = 2
	// sweepDelay is the time from a change of the definitions until the records of removed jobs are removed.
	sweepDelay    = 30 * time.Second
	sweepInterval = time.Hour
)

// Runner runs a node's share of the cluster's jobs.
type Runner struct {
	// Client must have administrator rights.
	Client *client.Client
	// Keys opens the secrets of destinations. It is nil in a cluster without a key.
	Keys *auth.Keys
	// Log may be nil.
	Log *slog.Logger
	// Kinds has the function that opens the workers of each kind.
	Kinds map[job.Kind]Open
	// Node is this node's name.
	Node string
	// Others returns the names of the other nodes that are up. If Others is nil, this node queues for every job.
	Others func() []string
	// Defined, if it is not nil, receives all definitions after the first read and after each change, before a worker is
	// opened for them. It must not block or modify the slice.
	Defined func([]job.Job)
	// Disks, if it is not nil, lets idle jobs keep their state in memory while the node's disks may sleep.
	Disks Disks
}

// Disks describes the data disks of a node. Its methods must not block.
type Disks interface {
	// MaySleep reports whether idle jobs must leave the disks alone.
	MaySleep() bool
	// IsAsleep reports whether the disks may have spun down.
	IsAsleep() bool
}

// host is a running [Runner].
type host struct {
	Runner
	store  job.Store
	leases leases
}

// Run runs jobs until ctx ends. It then saves their positions and releases their locks.
func (r Runner) Run(ctx context.Context) {
	r.Log = cmp.Or(r.Log, slog.New(slog.DiscardHandler))
	store := job.Store{Session: r.Client.Session(client.SessionOptions{})}
	p := poller{host: &host{Runner: r, store: store, leases: leases{session: store.Session}}, slots: map[string]*slot{}}
	defer p.running.Wait()
	for ok := true; ok; ok = wait.For(ctx, pollInterval) {
		if store.Available() {
			p.refresh(ctx)
			p.assign(ctx)
			p.sweep(ctx)
		}
	}
}

// poller follows the definitions. Only the goroutine of Run uses it.
type poller struct {
	*host
	jobs    []job.Job
	version foci.Version // version is no newer than the definitions in jobs.
	listed  bool         // listed reports that a read has succeeded.
	failed  bool         // failed reports that the last read has failed and was logged.
	sweepAt time.Time    // sweepAt is zero in a cluster that has never had a job.
	slots   map[string]*slot
	running sync.WaitGroup
}

// refresh reads the definitions if they have changed. After an error, the jobs continue as they were.
func (p *poller) refresh(ctx context.Context) {
	info, err := p.store.Session.Stat(ctx, job.Definitions)
	err = foci.Except(err, foci.NotFound)
	changed := err == nil && info.Version != p.version
	if changed {
		var jobs []job.Job
		if jobs, err = p.store.List(ctx); err == nil {
			p.jobs, p.version, p.sweepAt = jobs, info.Version, time.Now().Add(sweepDelay)
		}
	}
	if err == nil && (changed || !p.listed) && p.Defined != nil {
		p.Defined(p.jobs)
	}
	p.listed = p.listed || err == nil
	if err != nil && !p.failed && ctx.Err() == nil && (len(p.jobs) > 0 || errors.Is(err, job.ErrDamaged)) {
		p.Log.Warn("cannot read the definitions of the jobs", "err", err)
	}
	p.failed = err != nil
}

// assign starts, updates and stops the slots.
func (p *poller) assign(ctx context.Context) {
	var others []string
	if p.Others != nil && len(p.jobs) > 0 {
		others = p.Others()
	}
	active := make(map[string]order, len(p.jobs))
	for _, j := range p.jobs {
		switch {
		case j.Paused || p.Kinds[j.Kind] == nil:
		case j.Machine == "":
			active[j.ID] = order{job: j, rank: rank(j.ID, p.Node, others)}
		case j.RunsOn(p.Node, len(peer.Of(p.Client).Layout().Nodes)):
			active[j.ID] = order{job: j}
		}
	}
	for id, s := range p.slots {
		switch o, ok := active[id]; {
		case s.ended.Load():
			delete(p.slots, id)
			peer.Of(p.Client).ForgetJobState(id)
		case !ok || o.rank >= contenders && !s.holding.Load():
			s.stop()
		default:
			s.order.Store(&o)
		}
	}
	for id, o := range active {
		if p.slots[id] == nil && o.rank < contenders {
			ctx, stop := context.WithCancel(ctx)
			s := &slot{host: p.host, stop: stop}
			s.order.Store(&o)
			p.slots[id] = s
			p.running.Go(func() { s.contend(ctx) })
		}
	}
}

// sweep removes unused records when that is due, on one of the nodes.
func (p *poller) sweep(ctx context.Context) {
	if p.sweepAt.IsZero() || time.Now().Before(p.sweepAt) {
		return
	}
	p.sweepAt = time.Now().Add(sweepInterval)
	if p.Others != nil && rank("", p.Node, p.Others()) > 0 {
		return
	}
	p.running.Go(func() {
		if err := p.store.Sweep(ctx); err != nil && ctx.Err() == nil {
			p.Log.Info("cannot remove the records of removed jobs yet", "err", err)
		}
	})
}

// rank returns the number of other nodes that come before the given node in a job's order of preference. Rendezvous
// hashing spreads the jobs over the nodes, and a node that comes or goes affects only its own jobs.
func rank(id, node string, others []string) (ahead int) {
	score := func(node string) []byte {
		sum := sha256.Sum256([]byte(id + "/" + node))
		return sum[:]
	}
	own := score(node)
	for _, other := range others {
		if bytes.Compare(score(other), own) > 0 {
			ahead++
		}
	}
	return ahead
}
