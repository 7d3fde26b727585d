package schedule

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const day = 24 * time.Hour

// friday is the time at which each test starts.
var friday = time.Date(2026, 1, 2, 9, 30, 0, 0, time.UTC)

func at(d time.Duration) int64 { return friday.Add(d).UnixNano() }

type history struct{ fsformat.Catalog }

func newHistory(s fsformat.Schedule) *history {
	return &history{fsformat.Catalog{Generation: 1, Schedule: s, Attempts: fsformat.Attempts{Since: at(0)}}}
}

func (h *history) add(name string, d time.Duration) {
	h.Snapshots = append(h.Snapshots, fsformat.Snapshot{Generation: h.Generation, Name: name, Time: at(d)})
	h.Generation++
}

// run checks the schedule every ten minutes, and returns the number of snapshots that it took.
func (h *history) run(from, to time.Duration) (taken int) {
	for d := from; d <= to; d += 10 * time.Minute {
		if Claim(&h.Catalog, at(d)) {
			h.add(fsformat.ScheduledPrefix+friday.Add(d).Format("Jan2/15:04"), d)
			Complete(&h.Catalog, at(d))
			taken++
		}
	}
	return taken
}

func (h *history) want(t *testing.T, names string) {
	t.Helper()
	var got []string
	for _, s := range h.Snapshots {
		got = append(got, strings.TrimPrefix(s.Name, fsformat.ScheduledPrefix))
	}
	if !slices.Equal(got, strings.Fields(names)) {
		t.Errorf("the snapshots are %v, want %s", got, names)
	}
}

func TestRulesKeepTheFirstSnapshotOfEachPeriod(t *testing.T) {
	h := newHistory(fsformat.Schedule{Every: 20 * time.Minute, Keep: 2, Hourly: 2, Daily: 2, Weekly: 2, Monthly: 2})
	h.add("manual", 0)
	if taken := h.run(0, 70*day); taken != 70*24*3+1 {
		t.Errorf("took %d snapshots, want one for every 20 minutes", taken)
	}
	h.want(t, "manual Feb1/00:00 Mar1/00:00 Mar2/00:00 Mar9/00:00 Mar12/00:00 Mar13/00:00 Mar13/08:00 Mar13/09:00 Mar13/09:20")
}

func TestClockJumpDisplacesOneSnapshot(t *testing.T) {
	for jump, name := range map[time.Duration]string{100 * day: "Apr12/09:30", -100 * day: "Sep24/09:30"} {
		h := newHistory(fsformat.Schedule{Hourly: 3})
		h.run(0, 2*time.Hour)
		h.run(jump, jump+20*time.Minute)
		h.want(t, "Jan2/10:00 Jan2/11:00 "+name)
		h.run(2*time.Hour, 5*time.Hour)
		h.want(t, "Jan2/12:00 Jan2/13:00 Jan2/14:00")
	}
}

func TestSlowClockTakesNoSecondSnapshot(t *testing.T) {
	h := newHistory(fsformat.Schedule{Hourly: 1})
	h.run(0, 30*time.Minute)
	h.run(29*time.Minute, 29*time.Minute)
	h.want(t, "Jan2/10:00")
}

func TestNothingExpiresWhileOff(t *testing.T) {
	h := newHistory(fsformat.Schedule{Hourly: 3})
	h.run(0, time.Hour)
	h.Schedule = fsformat.Schedule{}
	if h.run(0, day) != 0 || len(Kept(&h.Catalog)) != 2 || Failing(&h.Catalog, at(day)) {
		t.Errorf("the catalog is %+v", h.Catalog)
	}
}

func TestFailuresBackOffAndAreReported(t *testing.T) {
	h := newHistory(fsformat.Schedule{Daily: 1})
	c := &h.Catalog
	if Failing(c, at(Lateness)) || !Failing(c, at(Lateness+1)) {
		t.Error("a schedule that no node runs must count as failing once it is late")
	}
	var minutes []float64
	for d := time.Duration(0); d < 30*time.Minute; d += time.Second {
		if Claim(c, at(d)) {
			minutes = append(minutes, d.Minutes())
			if Fail(c, "no space"); Failing(c, at(d)) != (d > 0) {
				t.Errorf("Failing is wrong after %d failures", len(minutes))
			}
		}
	}
	if want := []float64{0, 0.5, 1.5, 3.5, 7.5, 15.5, 23.5}; !slices.Equal(minutes, want) {
		t.Errorf("attempts after %v minutes, want %v", minutes, want)
	}
	h.run(time.Hour, time.Hour)
	if Fail(c, "a late report"); Failing(c, at(time.Hour)) || c.Attempts.Error != "" {
		t.Errorf("the attempts after a success are %+v", c.Attempts)
	}
}
