package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// well is a cluster of three nodes that lacks nothing.
func well() ([]peer.NodeStatus, *topology.LayoutStatus) {
	l := &topology.LayoutStatus{Epoch: 7}
	var nodes []peer.NodeStatus
	for _, name := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, peer.NodeStatus{Name: name, Up: true, Node: &report.NodeReport{
			Name: name, Epoch: 7, Build: "v1", Certificate: now.Add(60 * 24 * time.Hour), OpenFiles: 100, MaxFiles: 20000,
			Backends: []report.BackendReport{{Dir: "/disk", Free: 900, LogBytes: 100}},
		}})
		l.Keepers = append(l.Keepers, topology.KeeperStatus{Name: name, Up: true})
	}
	return nodes, l
}

// TestHealth breaks one thing after the other, and wants each named with its remedy and nothing else.
func TestHealth(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(n *report.NodeReport, l *topology.LayoutStatus)
		want  string // parts of the text; empty: nothing is found
	}{
		"nothing":      {func(*report.NodeReport, *topology.LayoutStatus) {}, ""},
		"small offset": {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.ClockOff = time.Second / 2 }, ""},
		"clock":        {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.ClockOff = -5 * time.Second }, "clock n2|5s behind the other nodes|chrony"},
		"very wrong":   {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.ClockOff, n.NotVoting = time.Hour, "x" }, "clock n2|takes no part"},
		"full":         {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].ReadOnly = "no space" }, "disk n2 /disk|no space|foci gc"},
		"nearly full":  {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].Free = 10 }, "disk n2 /disk|only 0 MiB are free"},
		"failed":       {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].NotReady = "gone" }, "disk n2 /disk|out of service: gone"},
		"wrong bytes":  {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].Damaged = 3 }, "disk n2 /disk|has 3 damaged|foci repair run|overwrite or delete"},
		"opening": {func(n *report.NodeReport, _ *topology.LayoutStatus) {
			n.Backends[0].Opening, n.Backends[0].NotReady = "copying", "half done"
		}, "disk n2 /disk|not in service yet: half done|joins by itself"},
		"index at home": {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].IndexMisplaced = "unmounted" }, "the index is in /disk |unmounted|device of index_dir"},
		"wrong index":   {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].IndexWrong = "a sum" }, "disk n2 /disk|disagrees with the log: a sum|restart the node"},
		"late scrub":    {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Backends[0].ScrubLate = true }, "disk n2 /disk|the scrub is late|rate under [scrub]"},
		"certificate":   {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Certificate = now.Add(time.Hour) }, "certificate n2|expires|issuing_key"},
		"short-lived": {func(n *report.NodeReport, _ *topology.LayoutStatus) {
			n.Certificate, n.CertificateLifetime = now.Add(time.Hour), 2*time.Hour
		}, ""},
		"no certificate": {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Certificate = time.Time{} }, ""},
		"busy files":     {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.OpenFiles, n.MaxFiles = 60_000, 65536 }, "open files n2|LimitNOFILE=131072"},
		"few files":      {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.MaxFiles = 1024 }, "open files n2|its limit is 1024|LimitNOFILE"},
		"many files":     {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.OpenFiles = 19000 }, "open files n2|19000"},
		"upgrade":        {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Build = "v2" }, "versions nodes|v1 on n1, n3; v2 on n2"},
		"old layout":     {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.Epoch = 3 }, "layout n2|lacks the latest 4 layout changes"},
		"other layout":   {func(n *report.NodeReport, _ *topology.LayoutStatus) { n.NotVoting = "its layout" }, "layout n2|its layout"},
		"a keeper down":  {func(_ *report.NodeReport, l *topology.LayoutStatus) { l.Keepers[1].Up = false }, ""},
		"two keepers":    {func(_ *report.NodeReport, l *topology.LayoutStatus) { l.Keepers[1].Up, l.Keepers[2].Up = false, false }, "layout keepers|2 of 3 keepers are down (n2, n3)|recover"},
	} {
		nodes, l := well()
		c.spoil(nodes[1].Node, l)
		found := Reported(nodes, l, now)
		if c.want == "" {
			if len(found) > 0 {
				t.Errorf("%s: %+v", name, found)
			}
			continue
		}
		if len(found) != 1 || found[0].Remedy == "" {
			t.Errorf("%s: %+v, want one with a remedy", name, found)
			continue
		}
		f := &found[0]
		for part := range strings.SplitSeq(c.want, "|") {
			if text := string(f.Kind) + " " + f.Thing + " " + f.Why + " " + f.Remedy; !strings.Contains(text, part) {
				t.Errorf("%s: %q lacks %q", name, text, part)
			}
		}
	}
}
