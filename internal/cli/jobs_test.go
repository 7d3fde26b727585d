package cli_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// No node of this cluster runs jobs, so the test writes the status itself.
func TestJobsCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := clitest.StartNodes(t, 1, nil), t.Context()
		clitest.WantOutput(t, true, `no jobs`, "jobs")
		clitest.WantOutput(t, false, `no such job`, "jobs", "show", "photos")
		clitest.MustRun(t, "bucket", "create", "photos")
		cl, err := client.Dial(ctx, client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		store := job.Store{Session: cl.Session(client.SessionOptions{})}
		j, err := store.Create(ctx, job.Job{Name: "photos", Kind: job.FileSystemMirror, Interval: time.Minute, Bucket: "photos", Destination: "far", Spec: []byte(`{"id":"01","bucket":"copy"}`)}, nil)
		old := time.Now().Add(-2 * time.Hour)
		var failures []job.Failure
		for i := range 25 {
			failures = append(failures, job.Failure{Key: fmt.Sprint("k\x1b", i), Reason: "denied\x1b[2J", Attempts: 3, Failed: old})
		}
		state := job.State{Start: 1, Node: "n1", Saved: old, Through: old, Counts: job.Counts{Failing: len(failures)}, FailingSince: old}
		if err := errors.Join(err, store.SaveFailures(ctx, j.ID, client.Fence{}, failures), store.SaveState(ctx, j.ID, client.Fence{}, &state)); err != nil {
			t.Fatal(err)
		}

		clitest.WantOutput(t, true, `photos +fs-mirror +photos +far +stuck +2h\d+m\d+s +0 +25 +-`, "jobs")
		clitest.WantOutput(t, true, `"state":"stuck".*"lag_ns":\d+.*"failing":25`, "jobs", "ls", "--json")
		clitest.WantOutput(t, true, `(?s)destination bucket +copy\n.*reason: no node has run the job.*"k\\x1b0": failing since .*3 attempts\n  denied\\x1b\[2J.*5 more`, "jobs", "show", "photos")
		clitest.WantOutput(t, true, `"key":"k\\u001b24"`, "jobs", "show", "photos", "--json")
		clitest.WantOutput(t, false, `stuck job: fs-mirror photos: no node has run the job`, "doctor")
		clitest.WantOutput(t, true, `photos: paused`, "jobs", "pause", "photos")
		clitest.WantOutput(t, false, `paused and has not caught up`, "jobs", "wait", "photos")
		clitest.WantOutput(t, false, `either --object or --all`, "jobs", "skip", "photos")
		clitest.WantOutput(t, false, `a mirror cannot skip`, "jobs", "skip", "photos", "--all")
		clitest.WantOutput(t, true, `when it is resumed`, "jobs", "retry", "photos")
		clitest.WantOutput(t, true, `"state":"waiting"`, "jobs", "resume", "photos", "--json")
		copied := foci.Name{Bucket: job.LedgerBucket, Key: "01/copy"}
		if _, err := store.Session.Put(ctx, copied, strings.NewReader(""), 0, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		clitest.WantOutput(t, true, `photos: removed`, "jobs", "rm", "photos")
		if _, err := store.Session.Stat(ctx, copied); !errors.Is(err, foci.NotFound) {
			t.Errorf("reading the removed mirror's ledger returned %v", err)
		}
		clitest.WantOutput(t, true, `no jobs`, "jobs", "ls")
	})
}
