package alerts

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

var chatJob = job.Job{ID: "id", Name: JobName("chat"), Kind: job.Alerts, Destination: "chat", Interval: time.Second}

// newService returns a service whose file has chatJob, in a cluster that has no jobs.
func newService(t *testing.T) *Service {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Addrs, Network: c.Network})
	check(err)
	t.Cleanup(func() { check(cl.Close()) })
	text, err := json.Marshal([]memory{{Job: chatJob}})
	check(err)
	file := filepath.Join(t.TempDir(), FileName)
	check(os.WriteFile(file, text, 0o600))
	return NewService(Config{Client: cl, Log: testcluster.Logger(), Node: "n1", Others: func() []string { return nil }, File: file})
}

// A node can get a job's lock because the holder has seen the pause or the removal first.
func TestLateOpenDoesNotReviveAlerts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, paused := newService(t), chatJob
		paused.Paused = true
		s.Define([]job.Job{paused})
		_, _ = s.Open(t.Context(), runner.Env{Job: chatJob}) // The destination does not exist.
		if !s.allWatches()[chatJob.ID].recall().Job.Paused {
			t.Error("opening the job has ended its pause")
		}
		s.Define(nil)
		if _, err := s.Open(t.Context(), runner.Env{Job: chatJob}); err == nil || len(s.allWatches()) != 0 {
			t.Errorf("opening a removed job: error %v and %d watches", err, len(s.allWatches()))
		}
	})
}

// The node was down while the alerts were removed, or its directory belonged to another cluster.
func TestStartingNodeForgetsUndefinedAlerts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		if len(s.allWatches()) != 1 {
			t.Fatal("the service has not read its file")
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { s.Run(ctx) })
		running.Go(func() { runner.Runner{Client: s.Client, Node: s.Node, Defined: s.Define}.Run(ctx) })
		bubble.Sleep(10 * time.Second)
		if text, err := os.ReadFile(s.File); err != nil || string(text) != "[]" {
			t.Errorf("the file has %s, %v", text, err)
		}
	})
}
