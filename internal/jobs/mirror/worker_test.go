package mirror

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// s3Job is a mirror that a runner runs. The mirror and its destination have the name of the source bucket.
type s3Job struct {
	*s3Rig
	admin Admin
	name  string
}

// runJobs runs the site's mirrors until the test ends.
func (s *s3Site) runJobs(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		runner.Runner{Client: s.client, Node: "n1", Log: testcluster.Logger(), Kinds: map[job.Kind]runner.Open{job.Mirror: Open}}.Run(ctx)
	}()
	t.Cleanup(func() { stop(); <-ended })
}

func (r *s3Rig) start(spec Spec) *s3Job {
	r.t.Helper()
	ctx := r.t.Context()
	j := &s3Job{r, Admin{r.client, destination.OnNode(r.src.Session, nil)}, r.from.name}
	s3Must(r.t, j.admin.Destinations.Add(ctx, destination.Destination{Name: j.name, Kind: destination.S3, Address: r.proxied.url, Region: "us-east-1"}, r.proxied.secret))
	spec.Bucket = r.to.name
	added, _, err := j.admin.Add(ctx, Definition{Name: j.name, Bucket: r.from.name, Destination: j.name, Spec: spec})
	if s3Must(r.t, err); added.DestinationCreated.IsZero() {
		r.t.Error("the mirror is not bound to its destination")
	}
	r.t.Cleanup(func() { _, _ = j.admin.jobs().Remove(context.Background(), j.name) })
	return j
}

// await waits until the mirror reports that all changes so far have arrived.
func (j *s3Job) await() job.Status {
	j.t.Helper()
	now := time.Now()
	return j.until("all changes arrive", func(s *job.Status) bool { return s.Through.After(now) })
}

func (j *s3Job) until(what string, holds func(*job.Status) bool) (s job.Status) {
	j.t.Helper()
	poll := time.Tick(250 * time.Millisecond) // A job saves its state only every few seconds.
	testwait.Until(j.t, s3Patience, what, func() (err error) {
		<-poll
		if s, err = j.admin.jobs().Status(j.t.Context(), j.name); err == nil && !holds(&s) {
			err = fmt.Errorf("the state is %+v", s.State)
		}
		return err
	})
	return s
}

// TestDestinationFaults runs mirrors with the real feed and runner.
func TestDestinationFaults(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	tests := siteTests{}
	for name, test := range map[string]func(*s3Rig){"slow": s3Slow, "refuses one key": s3RefusesOneKey, "broken listing": s3BrokenListing, "idle": s3Idle} {
		tests[name] = func(t *testing.T, site *s3Site) { test(site.rig(t, site.gateway, s3Versioned)) }
	}
	for name, fault := range map[string]s3fault.Fault{
		"down": s3fault.Drop, "throttles": s3fault.Throttle, "error inside a 200": s3fault.ErrorIn200,
		"full": s3fault.Fail(http.StatusInsufficientStorage, "XMinioStorageFull"),
	} {
		tests[name] = func(t *testing.T, site *s3Site) { s3Outage(site.rig(t, site.gateway, s3Versioned), fault) }
	}
	for name, settings := range map[string]client.BucketSettings{"loop": s3Plain, "versioned loop": s3Versioned} {
		tests[name] = func(t *testing.T, site *s3Site) {
			s3Loop(site.rig(t, site.gateway, settings), site.rig(t, site.gateway, settings))
		}
	}
	tests.run(t, newSiteWithJobs)
}

// s3Outage makes all writes fail for a while. The status must show the problem, and nothing may be lost.
func s3Outage(r *s3Rig, fault s3fault.Fault) {
	rule := r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Put, s3fault.Delete}}, fault)
	r.edit("old", "a -")
	j := r.start(Spec{})
	r.edit("new", "a b - c")
	written := time.Now()
	if s := j.until("the status shows the problem", func(s *job.Status) bool { return s.Health == job.Failing }); s.Through.After(written) {
		r.t.Errorf("the mirror claims to be complete until %v", s.Through)
	}
	rule.Remove()
	j.await()
	r.to.want("old", "a -")
	r.to.want("new", "a b - c")
}

// s3Slow holds the write of one key. Neither the source nor other keys wait for that write.
func s3Slow(r *s3Rig) {
	j := r.start(Spec{})
	rule := r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Put}, Key: "slow"}, s3fault.Hang)
	r.edit("slow", "a")
	written := time.Now()
	testwait.True(r.t, s3Patience, "the write hangs", func() bool { return rule.Hits() > 0 })
	r.edit("slow", "b")
	r.edit("fast", "a")
	j.until("the other key arrives", func(*job.Status) bool { return r.to.history("fast") == "a" })
	now := time.Now()
	if s := j.until("the state is saved", func(s *job.Status) bool { return s.State.Saved.After(now) }); s.Through.After(written) {
		r.t.Errorf("the mirror claims to be complete until %v", s.Through)
	}
	rule.Remove()
	j.await()
	r.to.want("slow", "a b")
}

func s3RefusesOneKey(r *s3Rig) {
	ctx := r.t.Context()
	j := r.start(Spec{})
	rule := r.proxy.Inject(s3fault.Match{Ops: []s3fault.Op{s3fault.Put}, Key: "refused"}, s3fault.Refuse)
	r.edit("refused", "a b")
	r.edit("other", "a")
	s := j.until("only the refused key fails", func(s *job.Status) bool { return s.Failing == 1 && r.to.history("other") == "a" })
	failures, err := j.admin.jobs().Failures(ctx, s.ID)
	if s3Must(r.t, err); len(failures) != 1 || failures[0].Key != "refused" || !strings.Contains(failures[0].Reason, "AccessDenied") {
		r.t.Errorf("the failing keys are %+v", failures)
	}
	rule.Remove()
	s3Must(r.t, j.admin.jobs().Compare(ctx, j.name))
	j.await()
	r.to.want("refused", "a b")
}

// s3BrokenListing cuts off the listings of a comparison, and then puts empty pages into them.
func s3BrokenListing(r *s3Rig) {
	r.edit("k", "a")
	j := r.start(Spec{Delete: true})
	j.await()
	s3Must(r.t, r.to.Remove(r.t.Context(), r.to.name, "k", minio.RemoveObjectOptions{VersionID: r.to.stat("k").VersionID}))
	rule := r.proxy.Inject(s3fault.On(s3fault.ListVersions), s3fault.CutResponse)
	r.proxy.Inject(s3fault.On(s3fault.ListVersions), s3fault.EmptyPages())
	s3Must(r.t, j.admin.jobs().Compare(r.t.Context(), j.name))
	j.until("the comparison fails", func(s *job.Status) bool { return s.Health == job.Failing && s.Comparing != "" })
	rule.Remove()
	j.await()
	r.to.want("k", "a")
}

func s3Idle(r *s3Rig) {
	r.edit("k", "a b")
	j := r.start(Spec{})
	j.await()
	j.await() // The check of the destination that follows the last delivery can come after the first wait.
	before := r.proxy.Count()
	if j.await(); r.proxy.Count() != before {
		r.t.Errorf("an idle mirror sent %d requests to its destination", r.proxy.Count()-before)
	}
}

// s3Loop mirrors two buckets to each other, with permanent deletions.
func s3Loop(a, b *s3Rig) {
	a.to, b.to = b.from, a.from
	there, back := a.start(Spec{Delete: true}), b.start(Spec{Delete: true})
	a.edit("from-a", "a b")
	b.edit("from-b", "c - d")
	a.edit("deleted", "e -")
	for writes := -1; writes != a.writes()+b.writes(); {
		writes = a.writes() + b.writes()
		there.await()
		back.await()
		if writes > 20 {
			a.t.Fatal("the mirrors do not come to rest")
		}
	}
	want := map[string]string{"from-a": "a b", "from-b": "c - d", "deleted": "e -"}
	if a.src.Settings().Versioning == client.VersioningOff {
		want = map[string]string{"from-a": "b", "from-b": "d"}
	}
	for key, history := range want {
		a.from.want(key, history)
		b.from.want(key, history)
	}
}

// TestOutageLongerThanTombstones deletes objects while the destination is down, and waits until the source
// has destroyed the tombstones. The node that ran the mirror has forgotten the deletions by then.
func TestOutageLongerThanTombstones(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		site := newS3SiteOf(t, 3, func(_ int, cfg *node.Config) {
			cfg.UploadAge, cfg.HistoryAge, cfg.SegmentBytes, cfg.CompactGarbage = 7*time.Second, time.Millisecond, 64<<10, 5
		})
		site.runJobs(t)
		ctx, r := t.Context(), site.rig(t, newS3SiteOf(t, 1, nil).gateway, s3Plain)
		r.to.create(true)
		r.edit("deleted", "a")
		r.edit("changed", "a")
		j := r.start(Spec{})
		j.await()

		down := r.proxy.Down()
		r.edit("changed", "b")
		j.until("the status shows the outage", func(s *job.Status) bool { return s.Health == job.Failing })
		s3Must(t, j.admin.jobs().Pause(ctx, j.name))
		_, err := j.admin.jobs().AwaitStopped(ctx, j.name)
		s3Must(t, err)
		r.edit("deleted", "-")
		poll := time.Tick(500 * time.Millisecond)
		testwait.Until(t, s3Patience, "the tombstone is destroyed", func() error {
			<-poll
			// Compaction skips the newest segment, so each poll fills a segment.
			if _, err := r.src.Session.Put(ctx, foci.Name{Bucket: "litter", Key: "k"}, strings.NewReader(strings.Repeat("x", 70<<10)), 70<<10, client.PutOptions{}); err != nil {
				return err
			}
			if _, err := topology.Compactions(ctx, site.client, true); err != nil {
				return err
			}
			page, err := r.src.Session.With(client.SessionOptions{Read: foci.All}).ListPage(ctx, r.from.name, client.ListOptions{Prefix: "deleted", Removed: true})
			if err == nil && len(page.Items) > 0 {
				err = fmt.Errorf("a replica still has %+v", page.Items)
			}
			return err
		})
		s3Must(t, j.admin.jobs().Resume(ctx, j.name))
		down.Remove()
		if s := j.await(); s.Gaps == 0 {
			t.Error("the feed reported no gap, so the test did not reach the comparison")
		}
		r.to.want("deleted", "a -")
		r.to.want("changed", "a b")
	})
}

// hungTarget is a destination whose checks time out.
type hungTarget struct {
	Target
	checks  int
	timeout chan struct{}
}

func (h *hungTarget) Check(context.Context) error {
	h.checks++
	<-h.timeout
	return foci.Errorf(foci.Unreachable, "no response")
}

// Keys that wait for a destination that does not respond must not sit out one timeout after another.
func TestKeysShareAFailedCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := &hungTarget{timeout: make(chan struct{})}
		w := &worker{connection: &connection{target: target}}
		var keys sync.WaitGroup
		for range runner.Concurrency {
			keys.Go(func() {
				if w.Apply(t.Context(), &runner.Work{}) == nil {
					t.Error("a key has succeeded")
				}
			})
		}
		synctest.Wait()
		close(target.timeout)
		keys.Wait()
		if err := w.Apply(t.Context(), &runner.Work{}); err == nil || target.checks != 2 {
			t.Errorf("got %v after %d checks, want one check for the waiting keys and one for the later key", err, target.checks)
		}
	})
}

// A listing that fails must end the merge before the other side's remaining keys count as deleted.
func TestMergeStopsAtAFailedListing(t *testing.T) {
	broken := foci.Errorf(foci.NoQuorum, "broken")
	listing := func(keys string) iter.Seq2[Listed, error] {
		return func(yield func(Listed, error) bool) {
			for key := range strings.FieldsSeq(keys) {
				if key == "!" {
					yield(Listed{}, broken)
					return
				} else if !yield(Listed{Key: key[:1], Digest: [16]byte{byte(len(key) - 1)}}, nil) {
					return
				}
			}
		}
	}
	for _, c := range [][3]string{{"a c. d.", "b c. d.. e", "a b c= d e"}, {"a", "a", "a"}, {"a !", "a b c", "a !"}, {"", "a !", "a !"}} {
		var got []string
		for p, err := range merge(listing(c[0]), listing(c[1])) {
			switch {
			case err != nil:
				p.key = "!"
			case p.equal:
				p.key += "="
			}
			got = append(got, p.key)
		}
		if strings.Join(got, " ") != c[2] {
			t.Errorf("merging %q and %q gave %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
