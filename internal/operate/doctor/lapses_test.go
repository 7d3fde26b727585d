package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/job"
)

func TestOutOfSyncIgnoresExplainedDelays(t *testing.T) {
	now, a, b, neighbor := time.Unix(1e9, 0), foci.BackendID{1}, foci.BackendID{2}, foci.BackendID{3}
	for name, change := range map[string]func(own, other *peer.NodeStatus){
		"":              func(_, _ *peer.NodeStatus) {},
		"no comparison": func(own, _ *peer.NodeStatus) { own.Node.OldestSync = report.OldestSync{} },
		"daily rounds":  func(own, _ *peer.NodeStatus) { own.Node.OldestSync.Every = 24 * time.Hour },
		"node is down":  func(_, other *peer.NodeStatus) { other.Node = nil },
		"node is back":  func(_, other *peer.NodeStatus) { other.Node.Uptime = time.Minute },
		"disk is hung":  func(_, other *peer.NodeStatus) { other.Node.Backends[0].NotReady = "hung" },
		"hints wait":    func(_, other *peer.NodeStatus) { other.Node.Backends[1].NotReady = "failed" },
	} {
		var nodes []peer.NodeStatus
		for _, id := range []foci.BackendID{a, b} {
			nodes = append(nodes, peer.NodeStatus{Node: &report.NodeReport{Uptime: 99 * time.Hour, Backends: []report.BackendReport{{ID: id}}}})
		}
		nodes[0].Node.OldestSync = report.OldestSync{Backend: a, With: b, Time: now.Add(-2 * time.Hour), Every: time.Minute}
		nodes[1].Node.Backends = append(nodes[1].Node.Backends, report.BackendReport{ID: neighbor})
		change(&nodes[0], &nodes[1])
		found := Reported(nodes, &topology.LayoutStatus{Backends: []topology.LayoutBackend{{ID: b}, {ID: neighbor}}}, now)
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Kind == OutOfSync }) != (name == "") {
			t.Errorf("%q: got %+v", name, found)
		}
		found = Reported(nodes, &topology.LayoutStatus{Automatic: true, Backends: []topology.LayoutBackend{{ID: b}, {ID: neighbor}}}, now)
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Kind == OutOfSync }) != (name == "" || name == "hints wait") {
			t.Errorf("%q with automatic placement: got %+v", name, found)
		}
	}
}

func TestExpectedLagIsNoWarning(t *testing.T) {
	through := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		change          func(*job.Status)
		findings, risks int
	}{
		"hours behind":    {func(*job.Status) {}, 1, 1},
		"days behind":     {func(s *job.Status) { s.Lag = 72 * time.Hour }, 1, 2},
		"first copy":      {func(s *job.Status) { s.Job.Start.Time = through }, 1, 0},
		"resync":          {func(s *job.Status) { s.Comparing, s.Job.CompareAsked = "requested", through }, 1, 0},
		"daily snapshots": {func(s *job.Status) { s.Kind, s.Job.Interval = job.FileSystemMirror, 24*time.Hour }, 0, 0},
		"lifecycle run":   {func(s *job.Status) { s.Kind = job.Lifecycle }, 0, 0},
	} {
		s := job.Status{Kind: job.Mirror, Health: job.Running, Through: through, Lag: 7 * time.Hour}
		c.change(&s)
		found := Jobs([]job.Status{s})
		if len(found) != c.findings || len(found) > 0 && (len(found[0].Risks) != c.risks || found[0].IsNote() != (c.risks == 0)) {
			t.Errorf("%s: got %+v", name, found)
		}
	}
}

func TestAcceptanceCoversOneJobAndOnePause(t *testing.T) {
	through, seen := time.Unix(1e9, 0), map[Risk]bool{}
	for _, s := range []job.Status{
		{ID: "1", Health: job.Paused},
		{ID: "1", Health: job.Paused, Job: job.Job{Resumed: through}},
		{ID: "2", Health: job.Paused},
		{ID: "1", Health: job.Running},
		{ID: "2", Health: job.Running},
	} {
		s.Name, s.Kind, s.Through, s.Lag = "photos", job.Mirror, through, 7*time.Hour
		risk := Jobs([]job.Status{s})[0].Risks[0]
		if seen[risk] {
			t.Errorf("an earlier acceptance covers %q", risk)
		}
		seen[risk] = true
	}
}

func TestKeeperGetsTimeToJoin(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		uptime, layoutAge time.Duration
		findings          int
	}{{time.Hour, time.Hour, 1}, {time.Minute, time.Hour, 0}, {time.Hour, time.Second, 0}} {
		l := &topology.LayoutStatus{Keepers: []topology.KeeperStatus{{Up: true}}, History: []topology.LayoutEvent{{Time: now.Add(-c.layoutAge)}}}
		if found := Reported([]peer.NodeStatus{{Node: &report.NodeReport{Uptime: c.uptime}}}, l, now); len(found) != c.findings {
			t.Errorf("%+v: got %+v", c, found)
		}
	}
}
