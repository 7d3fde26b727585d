package clustercmd

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// TestWaitTellsWhatWasNotDone has one backend scrub all the time that --wait waits for,
// beside one that does something else.
func TestWaitTellsWhatWasNotDone(t *testing.T) {
	old, done := time.Unix(100, 0), time.Unix(200, 0)
	scrub := func(r report.ScrubReport) *[]report.ScrubReport {
		r.Backend = foci.BackendID{2}
		return &[]report.ScrubReport{r}
	}
	for _, c := range []struct {
		name        string
		first, then *[]report.ScrubReport // nil: the node does not answer
		want        string                // of the error or of the report; empty: all was done
	}{
		{"done", scrub(report.ScrubReport{Asked: true, Ended: old}), scrub(report.ScrubReport{Ended: done}), ""},
		{"done at once", scrub(report.ScrubReport{Ended: done}), scrub(report.ScrubReport{Ended: done}), ""},
		{"not ready", scrub(report.ScrubReport{Error: "the log is damaged"}), scrub(report.ScrubReport{}), "the log is damaged"},
		{"down at first", nil, scrub(report.ScrubReport{Ended: old}), "did not receive the request: no channel"},
		{"down at the end", scrub(report.ScrubReport{Asked: true}), nil, "1 of 2 nodes"},
		{"restarted", scrub(report.ScrubReport{Asked: true, Ended: old}), scrub(report.ScrubReport{Ended: old}), "interrupted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				scrubs := besideBusy(c.first, c.then, done)
				s := &taskFlags{wait: true}
				s.Timeout = time.Second
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				all, err := scrubs.follow(ctx, s)
				if err != nil {
					t.Fatal(err)
				}
				got := ""
				if err := scrubs.incompleteError(all); err != nil {
					got = err.Error()
				}
				if all[1].Is != nil {
					got += (*all[1].Is)[0].Error
				}
				if !strings.Contains(got, c.want) || c.want == "" && got != "" {
					t.Errorf("%q, want %q", got, c.want)
				}
			})
		})
	}
}

// besideBusy is a scrub of two backends. The first takes a minute; the reports of the
// second are given, nil where its node does not answer.
func besideBusy(first, then *[]report.ScrubReport, done time.Time) *task[report.ScrubReport] {
	began := time.Now()
	return &task[report.ScrubReport]{
		run: scrubRun,
		requestReports: func(_ context.Context, _ *client.Client, start bool) ([]peer.ProcessStatus[[]report.ScrubReport], error) {
			busy, other := report.ScrubReport{Backend: foci.BackendID{1}, Asked: true}, then
			if time.Since(began) > time.Minute {
				busy.Asked, busy.Ended = false, done
			}
			if start {
				other = first
			}
			all := []peer.ProcessStatus[[]report.ScrubReport]{{ID: foci.NodeID{1}, Is: &[]report.ScrubReport{busy}}, {ID: foci.NodeID{2}, Is: other}}
			if other == nil {
				all[1].Error = "no channel"
			}
			return all, nil
		},
	}
}

// A repair can finish before the scrub does. The result must still show that the disk had damage.
func TestScrubResultCountsRepairedRecords(t *testing.T) {
	for found, want := range map[uint64]string{0: "found no corrupt record", 2: "found 4 corrupt records"} {
		reports := []report.ScrubReport{{Found: found}, {}, {Found: found}}
		if got := scrubResult(scrubs{{Is: &reports}}); !strings.Contains(got, want) {
			t.Errorf("the result is %q, want %q", got, want)
		}
	}
}
