package job_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// patience is a time that only a hang can reach.
const patience = 5 * time.Minute

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func newStore(t *testing.T, nodes int, level feature.Level) (job.Store, *testcluster.Cluster) {
	c := must(testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(nodes), Groups: nodes, Level: &level}))
	cl := must(client.Dial(t.Context(), client.Config{Remotes: c.Addrs}))
	t.Cleanup(func() { check(errors.Join(cl.Close(), c.Close())) })
	return job.Store{Session: cl.Session(client.SessionOptions{Timeout: patience})}, c
}

func mirrorOf(bucket string) job.Job {
	return job.Job{Name: bucket, Kind: job.Mirror, Bucket: bucket, Destination: "d"}
}

func rule(bucket, id, prefix, spec string) job.Job {
	return job.Job{Name: job.RuleName(bucket, id), Kind: job.Notification, Bucket: bucket, Prefix: prefix, Destination: "d", Spec: json.RawMessage(spec)}
}

func setRules(t *testing.T, s job.Store, bucket string, rules []job.Job) error {
	return s.EditRules(t.Context(), bucket, func([]job.Job) ([]job.Job, error) { return rules, nil })
}

func wantKind(t *testing.T, what string, err error, want foci.Kind) {
	t.Helper()
	if err == nil || foci.KindOf(err) != want {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func TestJobsNeedTheFeatureLevel(t *testing.T) {
	t.Parallel()
	s, _ := newStore(t, 1, feature.Protection)
	must(s.Session.RegisterBucket(t.Context(), "old"))
	if _, err := s.Create(t.Context(), mirrorOf("old"), nil); err == nil || !strings.Contains(err.Error(), "feature level 3") {
		t.Errorf("got %v", err)
	}
	check(setRules(t, s, "old", nil))
	if page := must(s.Session.ListPage(t.Context(), job.Bucket, client.ListOptions{})); len(page.Items) > 0 {
		t.Errorf("the cluster has stored %v", page.Items)
	}
}

func TestStore(t *testing.T) {
	t.Parallel()
	s, c := newStore(t, 3, feature.Newest)
	t.Run("definitions", func(t *testing.T) { testDefinitions(t, s) })
	t.Run("rules", func(t *testing.T) { testRules(t, s) })
	t.Run("fences and sweeps", func(t *testing.T) { testRecords(t, s) })
	t.Run("a confirmed marker is the same bucket", func(t *testing.T) {
		ctx := t.Context()
		check(c.Stop(2))
		must(s.Session.RegisterBucket(ctx, "confirmed"))
		j := must(s.Create(ctx, mirrorOf("confirmed"), nil))
		check(c.Start(2))
		check(c.Stop(0))
		testwait.Until(t, patience, "the restarted node to refuse a second marker", func() error {
			_, err := s.Session.Put(ctx, reserved.Name(reserved.Marker, "confirmed"), strings.NewReader(""), 0, client.PutOptions{IfAbsent: true})
			if foci.KindOf(err) != foci.PreconditionFailed {
				return fmt.Errorf("got %v", err)
			}
			return nil
		})
		if must(s.BucketRemoved(ctx, &j)) {
			t.Error("the bucket counts as removed")
		}
	})
}

func testDefinitions(t *testing.T, s job.Store) {
	ctx := t.Context()
	_, err := s.Create(ctx, mirrorOf("photos"), nil)
	wantKind(t, "a missing bucket", err, foci.NotFound)
	must(s.Session.Put(ctx, foci.Name{Bucket: "photos", Key: "k"}, strings.NewReader(""), 0, client.PutOptions{}))
	for what, change := range map[string]func(*job.Job){
		"an escape in the name": func(j *job.Job) { j.Name = "a\x1b[2J" },
		"a slash in the name":   func(j *job.Job) { j.Name = "photos/x" },
		"a reserved bucket":     func(j *job.Job) { j.Bucket = reserved.Bucket },
		"an unused interval":    func(j *job.Job) { j.Interval = 1e9 },
		"invalid settings":      func(j *job.Job) { j.Spec = []byte("{") },
	} {
		j := mirrorOf("photos")
		change(&j)
		_, err := s.Create(ctx, j, nil)
		wantKind(t, what, err, foci.Invalid)
	}
	_, err = s.Create(ctx, mirrorOf("photos"), func([]job.Job) error { return foci.Errorf(foci.Busy, "no") })
	wantKind(t, "a refusing check", err, foci.Busy)
	made := must(s.Create(ctx, mirrorOf("photos"), nil))
	_, err = s.Create(ctx, mirrorOf("photos"), nil)
	wantKind(t, "a second job", err, foci.PreconditionFailed)
	_, err = s.Update(ctx, "photos", func(j *job.Job) error { j.Prefix = "p"; return nil })
	wantKind(t, "a new prefix", err, foci.Invalid)
	moved := must(s.Update(ctx, "photos", func(j *job.Job) error { j.Destination = "e"; return nil }))
	if made.Start.Cursor == "" || moved.Start.Cursor != made.Start.Cursor || moved.CompareAsked.IsZero() {
		t.Errorf("the job %+v became %+v", made, moved)
	}
	check(s.Pause(ctx, "photos"))
	err = s.ResumeIf(ctx, "photos", func(*job.Job) error { return foci.Errorf(foci.Conflict, "no") })
	wantKind(t, "a refused resume", err, foci.Conflict)
	if !must(s.Get(ctx, "photos")).Paused {
		t.Error("the refused resume has changed the job")
	}
	must(s.Remove(ctx, "photos"))
	wantKind(t, "a removed job", s.Pause(ctx, "photos"), foci.NotFound)
}

func testRules(t *testing.T, s job.Store) {
	ctx := t.Context()
	must(s.Session.RegisterBucket(ctx, "events"))
	check(setRules(t, s, "events", []job.Job{rule("events", "a", "", "1"), rule("events", "b", "", "2"), rule("events", "c", "", "3"), rule("events", "d", "", "4")}))
	check(s.Pause(ctx, "events/a"))
	old := must(s.Rules(ctx, "events"))
	wantKind(t, "equal IDs", setRules(t, s, "events", []job.Job{rule("events", "x", "", "1"), rule("events", "x", "", "2")}), foci.Invalid)
	wantKind(t, "another bucket's rule", setRules(t, s, "events", []job.Job{rule("photos", "x", "", "1")}), foci.Invalid)

	check(setRules(t, s, "events", []job.Job{rule("events", "a", "", "9"), rule("events", "b2", "", "2"), rule("events", "c", "p", "3")}))
	now := must(s.Rules(ctx, "events"))
	if len(now) != 3 || now[0].ID != old[0].ID || !now[0].Paused || string(now[0].Spec) != "9" || now[1].ID != old[1].ID || now[2].ID == old[2].ID {
		t.Errorf("the rules %+v became %+v", old, now)
	}

	check(s.Session.Client().RemoveBucket(ctx, "events", client.BucketOptions{}))
	must(s.Session.RegisterBucket(ctx, "events"))
	if inherited := must(s.Rules(ctx, "events")); len(inherited) > 0 || must(s.RemovalTime(ctx, &now[0])).IsZero() {
		t.Errorf("the new bucket has the rules %+v, or the time of the removal is unknown", inherited)
	}
	check(setRules(t, s, "events", []job.Job{rule("events", "a", "", "9")}))
	if fresh := must(s.Rules(ctx, "events")); len(fresh) != 1 || fresh[0].ID == old[0].ID || fresh[0].Paused {
		t.Errorf("the new bucket has the rules %+v", fresh)
	}
}

func testRecords(t *testing.T, s job.Store) {
	ctx := t.Context()
	must(s.Session.RegisterBucket(ctx, "fenced"))
	j := must(s.Create(ctx, mirrorOf("fenced"), nil))
	first, second := client.Fence{Lock: "l", Token: 1}, client.Fence{Lock: "l", Token: 2}
	check(s.SaveState(ctx, j.ID, first, &job.State{Cursor: "first"}))
	claimed := must(s.ClaimState(ctx, j.ID, second))
	wantKind(t, "a former runner's save", s.SaveState(ctx, j.ID, first, &job.State{Cursor: "late"}), foci.PreconditionFailed)
	check(s.Sweep(ctx))
	if kept := must(s.State(ctx, j.ID)); claimed.Cursor != "first" || kept.Cursor != "first" {
		t.Errorf("claimed %+v, and kept %+v", claimed, kept)
	}
	must(s.Remove(ctx, "fenced"))
	check(s.Sweep(ctx))
	if left := must(s.State(ctx, j.ID)); left.Cursor != "" {
		t.Errorf("the sweep has left %+v", left)
	}
}
