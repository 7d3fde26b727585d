package doctor

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestExpiring(t *testing.T) {
	now := time.Now()
	for name, test := range map[string]struct {
		left, lifetime               time.Duration
		manual, reported, acceptable bool
	}{
		"far from its end":      {left: 15 * day, lifetime: 365 * day, manual: true},
		"near its end":          {left: 13 * day, lifetime: 365 * day, manual: true, reported: true},
		"short and on time":     {left: 7 * time.Hour, lifetime: day},
		"short and overdue":     {left: 3 * time.Hour, lifetime: day, reported: true},
		"short and made once":   {left: day, lifetime: day, manual: true, reported: true, acceptable: true},
		"accepted, but overdue": {left: time.Hour, lifetime: day, manual: true, reported: true},
	} {
		x := report.Expiry{What: "certificate of a later release", Ends: now.Add(test.left), Lifetime: test.lifetime, Manual: test.manual}
		found := Expiring("n1", []report.Expiry{x, x}, now)
		if len(found) > 1 || (len(found) == 1) != test.reported || test.reported && (found[0].Risks != nil) != test.acceptable {
			t.Errorf("%s: found %+v", name, found)
		}
	}
}

func TestForecastOfASharedDisk(t *testing.T) {
	node := func(g report.GrowthReport) peer.NodeStatus {
		return peer.NodeStatus{Node: &report.NodeReport{Backends: []report.BackendReport{{Growth: g}}}}
	}
	shared := node(report.GrowthReport{Known: true, Device: 1, PerDay: 10, Free: 100, Reclaimable: 50})
	got := Forecasts([]peer.NodeStatus{{}, node(report.GrowthReport{}), node(report.GrowthReport{Known: true, Device: 2, PerDay: 1, Free: 1 << 50}), shared, shared})
	if len(got) != 3 || got[0].FullIn != 10*day || got[2].FullIn != maxForecast {
		t.Errorf("the forecasts are %+v", got)
	}
}
