package doctor

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/job"
)

func TestAvailabilityIsNotClaimedInDoubt(t *testing.T) {
	listing := func(kind foci.Kind) func(*Observation) {
		return func(o *Observation) {
			for i, c := range checks {
				if c.name == listingsCheck {
					o.Records.results[i].err = foci.Errorf(kind, "failed")
				}
			}
		}
	}
	for want, change := range map[string]func(*Observation){
		"critical: listings fail":           listing(foci.NoQuorum),
		"warning: a test listing has not":   listing(foci.Canceled),
		"warning: all data is available":    listing(foci.Denied),
		"warning: some records are damaged": func(o *Observation) { o.disk(0).IndexWrong = "a row is missing" },
		"a backup has failed or lacks data": func(o *Observation) {
			o.Records.jobs = []job.Status{job.StatusOf(job.Job{Kind: job.Backup}, job.State{Memo: []byte(`{"omitted":"an object"}`)}, o.Time)}
		},
	} {
		o := healthy(t)
		o.stop(2) // Reduced redundancy must not hide the worse news.
		change(o)
		if got := o.text(); !strings.Contains(got, want) {
			t.Errorf("want %q in %s", want, got)
		}
	}
}
