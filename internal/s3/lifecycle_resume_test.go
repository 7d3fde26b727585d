package s3

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// laterRun returns a run that takes place in three days, and whose progress has been stored and loaded.
func (s *sandbox) laterRun(from lifecycle.Progress) *lifecycle.Run {
	run := &lifecycle.Run{Catalog: s.server.catalog, Session: s.session, Log: s.server.cfg.Log, Now: s.now().Add(3 * oneDay)}
	text, err := json.Marshal(from)
	s.check(errors.Join(err, json.Unmarshal(text, &run.Progress)))
	return run
}

// interruptedRun gives the keys a, b and c a noncurrent version, and interrupts a run after key a.
func (s *sandbox) interruptedRun() lifecycle.Progress {
	s.setVersioning("Enabled")
	s.must("PUT", "", "lifecycle", oneRule(expireNoncurrent))
	for _, key := range []string{"a", "a", "b", "b", "c", "c"} {
		s.put(key, "x")
	}
	run, crash := s.laterRun(lifecycle.Progress{}), errors.New("crash")
	run.Checkpoint = func() error { return crash }
	if err := run.Continue(s.server.running); !errors.Is(err, crash) || len(run.Failed) > 0 {
		s.t.Fatalf("got %v with %+v, want only an interruption", err, run.Progress)
	}
	return run.Progress
}

func (s *sandbox) wantVersionKeys(want string) {
	s.t.Helper()
	got := ""
	for v, err := range s.session.ListVersions(s.server.running, sandboxBucket, client.ListVersionsOptions{}) {
		s.check(err)
		got += v.Key
	}
	if got != want {
		s.t.Errorf("the versions have the keys %s, want %s", got, want)
	}
}

func TestLifecycleRunSkipsFinishedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		progress := s.interruptedRun()
		s.wantVersionKeys("abbcc")
		s.put("a", "x")
		s.check(s.laterRun(progress).Continue(t.Context()))
		s.wantVersionKeys("aabc")
	})
}

func TestLifecycleRunRepeatsBucketWithChangedRules(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		progress := s.interruptedRun()
		s.put("a", "x")
		s.must("PUT", "", "lifecycle", oneRule(xmlElement("NoncurrentVersionExpiration", "<NoncurrentDays>2</NoncurrentDays>")))
		s.check(s.laterRun(progress).Continue(t.Context()))
		s.wantVersionKeys("abc")
	})
}

// unmigratedCatalog fails for one bucket, and records the buckets that a run visits.
type unmigratedCatalog struct {
	lifecycle.Catalog
	failing string
	visited []string
}

func (c *unmigratedCatalog) RequireBucketMigrated(_ context.Context, bucket string) error {
	c.visited = append(c.visited, bucket)
	if bucket == c.failing {
		return foci.Busy
	}
	return nil
}

func TestLifecycleRunRepeatsOnlyFailedSteps(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		rules := oneRule(expireNoncurrent)
		for _, bucket := range []string{"first", "second"} {
			_, err := s.session.Put(t.Context(), reserved.Name(reserved.Lifecycle, bucket), strings.NewReader(rules), int64(len(rules)), client.PutOptions{})
			s.check(err)
		}
		var progress lifecycle.Progress
		for _, c := range []struct {
			days             int64
			failing, visited string
		}{
			{0, "first", "first second"},
			{0, "first", "first"},
			{1, "first", "first second"}, // A lasting failure does not prevent the next day's run.
			{0, "", "first"},
		} {
			s.day.Add(c.days)
			run, catalog := s.laterRun(progress), &unmigratedCatalog{Catalog: s.server.catalog, failing: c.failing}
			run.Catalog = catalog
			err := run.Continue(t.Context())
			progress = run.Progress
			if got := strings.Join(catalog.visited, " "); got != c.visited || (err == nil) != (c.failing == "") || (err == nil) != (len(run.Failed) == 0) {
				t.Fatalf("%+v: visited %s with error %v and progress %+v", c, got, err, progress)
			}
		}
	})
}

func TestGatewayDefinesLifecycleJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		jobs := job.Store{Session: s.session}
		wantJobs := func(want int) {
			t.Helper()
			s.check(s.server.expire())
			if all, err := jobs.List(t.Context()); err != nil || len(all) != want {
				t.Fatalf("got %+v, %v; want %d jobs", all, err, want)
			}
		}
		wantJobs(0)
		s.must("PUT", "", "lifecycle", oneRule(expireNoncurrent))
		wantJobs(1)
		wantJobs(1)
		s.check(jobs.Pause(t.Context(), "lifecycle"))
		s.must("DELETE", "", "lifecycle", "")
		wantJobs(1)
		s.check(jobs.Resume(t.Context(), "lifecycle"))
		wantJobs(0)
	})
}
