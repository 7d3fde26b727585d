package mirror

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRecoveryBeforeTheUpgradeIsFinalized checks that feature level 3 refuses the steps that store new fields, and allows the
// other steps.
func TestRecoveryBeforeTheUpgradeIsFinalized(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	ctx, level := t.Context(), feature.Recovery
	cluster, err := testcluster.New(testcluster.Config{
		Dir: t.TempDir(), Tables: testcluster.Nodes(1), Groups: 1, Level: &level,
		Change: func(_ int, cfg *node.Config) { cfg.KeepersNow = true },
	})
	s3Must(t, err)
	t.Cleanup(func() { s3Must(t, cluster.Close()) })
	site := serveS3Site(t, cluster)
	site.runJobs(t)
	d := site.drill(t, site, destination.Foci, s3Plain, 0)
	d.from.put("old", "1")
	d.failOver(Spec{Adopt: true})
	d.to.put("new", "2")

	s3WantError(t, d.admin.Failback(ctx, d.name, &FailbackOptions{}), "feature level 4")
	_, err = d.admin.Change(ctx, d.name, func(s *Spec, _ *time.Duration) { s.Prefix = "a/" })
	s3WantError(t, err, "feature level 4")
	s3WantError(t, throttle.Store{Session: d.src.Session}.Set(ctx, throttle.Subject{Kind: throttle.Bucket, Name: d.name}, throttle.Limit{Requests: 1}), "feature level 4")
	_, err = d.admin.Resync(ctx, d.name, true)
	s3WantError(t, err, "feature level 4")
	d.wantFinding(d.failBack(FailbackOptions{DryRun: true}), Fetched, "new")
	d.from.want("new", "")
	_, err = d.admin.Resync(ctx, d.name, false)
	s3Must(t, err)
	notes, err := d.admin.Resume(ctx, d.name, true)
	s3Must(t, err)
	if len(notes) != 1 || !strings.Contains(notes[0], "only its own copies") {
		t.Errorf("resuming with overwrite returned the notes %q", notes)
	}

	status, err := d.admin.jobs().Status(ctx, d.name)
	s3Must(t, err)
	stored, err := json.Marshal([]any{status.Job, status.State})
	s3Must(t, err)
	for _, field := range []string{`"inherit"`, `"overwrite"`, `"failback"`, `"memo"`} {
		if strings.Contains(string(stored), field) {
			t.Errorf("the job has the field %s of level 4: %s", field, stored)
		}
	}
}
