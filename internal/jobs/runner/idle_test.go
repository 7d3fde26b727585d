package runner_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

type sleepingDisks struct{ mustWake atomic.Bool }

func (d *sleepingDisks) MaySleep() bool { return !d.mustWake.Load() }
func (d *sleepingDisks) IsAsleep() bool { return d.MaySleep() }

// idleMirror reads the status through another client than the runner's.
func idleMirror(t *testing.T, r *rig) {
	disks := new(sleepingDisks)
	f := r.bucket(t, "idle").define(job.Mirror)
	kinds := map[job.Kind]runner.Open{job.Mirror: func(_ context.Context, env runner.Env) (runner.Worker, error) { return &worker{f, env}, nil }}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		runner.Runner{Client: r.own, Node: testcluster.Name(0), Kinds: kinds, Disks: disks}.Run(t.Context())
	})
	f.put("a", "1")
	name := foci.Name{Bucket: job.Bucket, Key: job.StatePrefix + f.drain("a:1").ID}
	storedAt := func() time.Time { return time.Unix(0, must(r.Session.Stat(t.Context(), name)).Version.Time) }
	f.await("the status is newer than the stored state", func(s *job.Status) bool {
		return s.Health == job.Running && s.Through.After(storedAt())
	})

	idleAt := storedAt()
	f.put("b", "2")
	if f.drain("a:1 b:2"); !storedAt().After(idleAt) {
		t.Error("the job has not stored its position after a delivery")
	}

	disks.mustWake.Store(true)
	f.await("the job stores every state again", func(s *job.Status) bool { return !s.State.InMemory && !s.Through.After(storedAt()) })
}
