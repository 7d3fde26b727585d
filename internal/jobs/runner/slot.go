package runner

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	// lockTTL is the time after which another node takes over the jobs of a node that has failed.
	lockTTL = 10 * time.Second
	// standbyDelay lets the preferred node reach the lock of a new job first.
	standbyDelay = pollInterval + time.Second
	// partingTimeout limits each write that a stopping node attempts, because the other nodes may be stopping too.
	partingTimeout = time.Second
)

// yieldBackoff says how long a node keeps a job before it offers the job to a node that comes earlier in the job's
// order of preference.
var yieldBackoff = backoff.Policy{First: time.Minute, Max: time.Hour}

// order is the latest state of a job that the poller has passed to a slot.
type order struct {
	job  job.Job
	rank int // rank is the number of nodes before this node in the job's order of preference.
}

// slot is a node's candidacy for running one job.
type slot struct {
	*host
	order   atomic.Pointer[order]
	stop    context.CancelFunc
	holding atomic.Bool
	ended   atomic.Bool
	// yields counts the times that this node has offered the job to a preferred node.
	yields int
}

// contend queues for the job's lock and runs the job, until ctx ends.
func (s *slot) contend(ctx context.Context) {
	defer s.ended.Store(true)
	defer s.stop()
	if s.order.Load().rank > 0 && !wait.For(ctx, standbyDelay) {
		return
	}
	s.leases.join()
	defer s.leases.leave(ctx)
	for ok := true; ok; ok = wait.For(ctx, time.Second) {
		lease, err := s.leases.current(ctx)
		if err != nil {
			continue // The status shows that no node runs the job.
		}
		if held, err := lease.Mutex(job.LockPrefix + s.order.Load().job.ID).Lock(ctx); err == nil {
			s.hold(ctx, lease, held)
		}
	}
}

// The reasons for which a run ends while the node continues.
var (
	errChanged = errors.New("the definition has changed")
	errYielded = errors.New("the job prefers another node")
	errLost    = errors.New("the node has lost the job's lock")
)

// hold runs the job until the node has to give up the lock.
func (s *slot) hold(ctx context.Context, lease *lock.Session, held *lock.Held) {
	s.holding.Store(true)
	defer s.holding.Store(false)
	for {
		r := newRun(s, lease, held.Fence())
		err := r.run(ctx)
		if ctx.Err() != nil || errors.Is(err, errYielded) || errors.Is(err, errLost) || lease.Err() != nil {
			break
		}
		if !errors.Is(err, errChanged) { // Another node may be able to run the job.
			r.log.Warn("cannot start a job", "err", err)
			break
		}
		if !r.began && !wait.For(ctx, pollInterval/4) { // The poller has yet to see the change.
			break
		}
	}
	parting, cancel := context.WithTimeout(context.WithoutCancel(ctx), partingTimeout)
	defer cancel()
	_ = held.Unlock(parting) // After an error, the session releases the lock later, or expires.
}

// leases shares one lock session among the slots of a node. A node without slots has no session, and writes nothing.
type leases struct {
	session *client.Session

	mu    wait.Mutex // guards the fields below
	lease *lock.Session
	users int
}

func (l *leases) join() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users++
}

// current returns a session that has not ended.
func (l *leases) current(ctx context.Context) (_ *lock.Session, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lease == nil || l.lease.Err() != nil {
		l.close(ctx)
		amongNodes := peer.With(l.session, peer.Options{AmongNodes: true})
		l.lease, err = lock.NewSession(ctx, amongNodes, job.Bucket, lockTTL)
	}
	return l.lease, err
}

func (l *leases) leave(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users--; l.users == 0 {
		l.close(ctx)
	}
}

func (l *leases) close(ctx context.Context) {
	if l.lease == nil {
		return
	}
	parting, cancel := context.WithTimeout(context.WithoutCancel(ctx), partingTimeout)
	defer cancel()
	_ = l.lease.Close(parting) // After an error, the session expires, and a sweep removes its record.
	l.lease = nil
}
