package diagcmd

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestMeshFilter(t *testing.T) {
	names := map[foci.NodeID]string{{1}: "n1", {2}: "n2", {3}: "n3"}
	for _, c := range []struct {
		f        meshFilter
		links    int
		channels int
	}{
		{meshFilter{}, 2, 3},
		{meshFilter{node: "n1"}, 2, 3}, // which reports it
		{meshFilter{node: "n3"}, 1, 1},
		{meshFilter{node: "n4"}, 0, 0},
		{meshFilter{class: "ping"}, 2, 2},
		{meshFilter{state: "opening"}, 1, 1},
		{meshFilter{state: "down"}, 1, 1},
		{meshFilter{node: "n2", state: "down"}, 0, 0},
	} {
		link := func(to byte, up bool, state string, channels ...report.ChannelStatus) report.LinkStatus {
			l := report.LinkStatus{Up: up, State: state, Channels: channels}
			l.Peer.Node = foci.NodeID{to}
			return l
		}
		p := peer.ProcessStatus[report.MeshStatus]{Name: "n1", Is: &report.MeshStatus{Links: []report.LinkStatus{
			link(2, true, "up", report.ChannelStatus{Class: foci.Ping, State: "open"}, report.ChannelStatus{Class: foci.Reg, State: "open"}),
			link(3, false, "down", report.ChannelStatus{Class: foci.Ping, State: "opening"}),
		}}}
		c.f.apply(&p, names)
		channels := 0
		for i := range p.Is.Links {
			channels += len(p.Is.Links[i].Channels)
		}
		if len(p.Is.Links) != c.links || channels != c.channels {
			t.Errorf("%+v: %d links and %d channels, want %d and %d", c.f, len(p.Is.Links), channels, c.links, c.channels)
		}
	}
}

// TestNoRelayHasNoName: the command's own process has no id, and neither has the relay of a direct leg.
func TestNoRelayHasNoName(t *testing.T) {
	names := processNames([]peer.ProcessStatus[report.MeshStatus]{{Name: "this client", Self: true}, {Name: "n1", ID: foci.NodeID{1}}})
	if none, n1 := nameOf(names, foci.NodeID{}), nameOf(names, foci.NodeID{1}); none != "-" || n1 != "n1" {
		t.Errorf("no relay is called %q, n1 is called %q", none, n1)
	}
}
