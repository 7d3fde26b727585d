package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/expiry"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// expireLarge expires all objects that have content.
const expireLarge = `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></Filter>
<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>`

// stoppingProgress stops its node after the first save.
type stoppingProgress struct {
	runner.Progress
	stop context.CancelFunc
}

func (p stoppingProgress) SaveMemo(ctx context.Context, memo json.RawMessage) error {
	if err := p.Progress.SaveMemo(ctx, memo); err != nil {
		return err
	}
	p.stop()
	return context.Canceled
}

// TestAnotherNodeContinuesRun stops a node in the middle of a bucket. The next node must continue at once, after the saved key.
func TestAnotherNodeContinuesRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Dir: "/data", Tables: testcluster.Nodes(1), Change: func(_ int, cfg *node.Config) { cfg.FS = vfs.NewCrashable() }})
		own := client.Hosted(c.Nodes[0].Peer())
		s := own.Session(client.SessionOptions{})
		put := func(n foci.Name, text string) error {
			_, err := s.Put(t.Context(), n, strings.NewReader(text), int64(len(text)), client.PutOptions{})
			return err
		}
		expiring := func() (keys []string) {
			for item, err := range s.List(t.Context(), "logs", client.ListOptions{}) {
				check(t, err)
				if item.Size > 0 {
					keys = append(keys, item.Key)
				}
			}
			return keys
		}
		var puts errgroup.Group
		puts.SetLimit(16)
		for i := range 1000 {
			puts.Go(func() error { return put(foci.Name{Bucket: "logs", Key: fmt.Sprint("m", i)}, "") })
		}
		check(t, puts.Wait())
		check(t, put(foci.Name{Bucket: "logs", Key: "a"}, "x"))
		check(t, put(foci.Name{Bucket: "logs", Key: "z"}, "x"))
		check(t, put(reserved.Name(reserved.Lifecycle, "logs"), expireLarge))
		jobs := job.Store{Session: s}
		check(t, jobs.SetLifecycle(t.Context(), true))

		time.Sleep(time.Second) // A run leaves out the objects that are not older than the run.
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		runner.Runner{Client: own, Node: "first", Kinds: map[job.Kind]runner.Open{job.Lifecycle: func(ctx context.Context, env runner.Env) (runner.Worker, error) {
			env.Progress = stoppingProgress{env.Progress, stop}
			return expiry.Open(ctx, env)
		}}}.Run(ctx)
		if got := expiring(); !slices.Equal(got, []string{"z"}) {
			t.Fatalf("after the first node, %v have yet to expire; want z", got)
		}

		stopped := time.Now()
		check(t, put(foci.Name{Bucket: "logs", Key: "b"}, "x"))
		time.Sleep(time.Second)
		var second errgroup.Group
		t.Cleanup(func() { check(t, second.Wait()) })
		second.Go(func() error {
			runner.Runner{Client: own, Node: "second", Kinds: map[job.Kind]runner.Open{job.Lifecycle: expiry.Open}}.Run(t.Context())
			return nil
		})
		testwait.True(t, time.Minute, "the second node has finished the run", func() bool {
			status, err := jobs.Status(t.Context(), "lifecycle")
			return err == nil && !status.State.CursorTime.IsZero()
		})
		if got := expiring(); !slices.Equal(got, []string{"b"}) {
			t.Errorf("after the second node, %v have yet to expire; want b, which is before the saved key", got)
		}
		if status, err := jobs.Status(t.Context(), "lifecycle"); err != nil || status.State.CursorTime.After(stopped) {
			t.Errorf("the interval counts from %v, not from the beginning of the run: %v", status.State.CursorTime, err)
		}
	})
}
