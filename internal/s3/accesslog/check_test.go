package accesslog

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestGapIsStoredAfterTheOutage(t *testing.T) {
	withRig(t, func(r *rig) {
		outage := errors.New("no quorum")
		r.fake.fail("deliver one", outage)
		r.fake.fail("save gaps", outage)
		r.get("one", 1)
		r.after(time.Hour)
		r.fake.fail("save gaps", nil)
		r.after(time.Hour)
		if got := r.fake.gaps; len(got) != 1 || got[0]["one"].Error != outage.Error() || r.reporting {
			r.t.Errorf("the stored gaps are %v, and the reporter runs: %t", got, r.reporting)
		}
	})
}

// The check examines only the first of two logs in advance.
func TestCheckReportsRecentGapsOfThePresentSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		nodes := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		ctx, s, now := t.Context(), client.Hosted(nodes.Nodes[0].Peer()).Session(client.SessionOptions{}), time.Now()
		c := cluster{session: s}
		setting := &record{Setting: Setting{TargetBucket: "first"}, Owner: job.Owner{Name: "ann", Rights: rights.Data().String()}}
		for _, bucket := range []string{"first", "second"} {
			must(s.RegisterBucket(ctx, bucket))
			must(nil, c.write(ctx, bucket, setting))
		}
		want := func(at time.Time, buckets ...string) {
			t.Helper()
			got, more, err := Check(ctx, s, 1, at)
			if err != nil || !more || !slices.EqualFunc(got, buckets, func(p Problem, bucket string) bool { return p.Bucket == bucket }) {
				t.Fatalf("got %+v, %t, %v; want problems in %q", got, more, err, buckets)
			}
		}
		want(now)
		must(nil, c.saveGaps(ctx, map[string]Gap{"second": {Time: now}, "unlogged": {Time: now}}))
		want(now, "second")
		want(now.Add(gapReported))

		// Lines that were queued before a restart of the log can be refused after the restart.
		old, err := c.read(ctx, "second")
		must(nil, err)
		must(nil, Restart(ctx, s, "second", setting.Setting, "ann")) // The owner is not a stored user.
		must(nil, c.saveGaps(ctx, map[string]Gap{"second": {Time: now, Setting: old.version}}))
		want(now)
	})
}
