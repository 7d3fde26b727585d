package doctor

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/remote/job"
)

func TestJobs(t *testing.T) {
	found := Jobs([]job.Status{
		{Name: "fine", Health: job.Running},
		{Name: "brief", Health: job.Failing},
		{Name: "b/x;'y", Health: job.Stuck, Node: "n1"},
		{Name: "abandoned", Health: job.Stuck},
		{Name: "restored", Health: job.Paused, Job: job.Job{Restored: true}},
	})
	want := []string{`foci jobs show 'b/x;'\''y' `, "logs of the nodes", "foci jobs resume restored;"}
	if len(found) != len(want) {
		t.Fatalf("got %+v", found)
	}
	for i, f := range found {
		if f.Kind != StuckJob || !strings.Contains(f.Remedy, want[i]) {
			t.Errorf("got %+v, want a remedy with %q", f, want[i])
		}
	}
}
