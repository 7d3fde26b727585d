package layout

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

func TestNameNodes(t *testing.T) {
	a := foci.NodeID{0xaa}
	nodes := []Node{{ID: a, Name: "a"}, {ID: foci.NodeID{0xbb}, Name: "b"}, {ID: foci.NodeID{0xcc}, Name: "c"}, {ID: foci.NodeID{0xcc, 15: 1}, Name: "twin"}}
	for text, want := range map[string]string{
		"node aa000000: no channel to node bb000000": "node a (aa000000): no channel to node b (bb000000)",
		"attempt 1 to aa000000 by relay bb000000":    "attempt 1 to a (aa000000) by relay b (bb000000)",
		"keeper " + a.String() + " is down":          "keeper a (aa000000) is down",
		"node a (aa000000)":                          "node a (aa000000)",
		"node dd000000, node aa0000001":              "node dd000000, node aa0000001",
		"node cc000000":                              "node cc000000",
		"backend aa000000; foci node add aa000000":   "backend aa000000; foci node add aa000000",
	} {
		if got := NameNodes(text, nodes); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNamesInErrorsAndLogs(t *testing.T) {
	s, err := NewSnapshot(made(t, plan(1, 1)))
	if err != nil {
		t.Fatal(err)
	}
	n := s.Nodes[0]
	want := "node " + n.Name + " (" + n.ID.Short() + "): full"
	busy := &foci.Error{Kind: foci.Busy, Where: "node " + n.ID.Short(), Msg: "full", RetryAfter: time.Second}
	var named *foci.Error
	if !errors.As(s.NameNodesIn(busy), &named) || named.Error() != want || named.Kind != foci.Busy || named.RetryAfter != time.Second || !errors.Is(named, busy) {
		t.Errorf("got %#v", named)
	}

	var out strings.Builder
	log := NamingLogger(slog.New(slog.NewTextHandler(&out, nil)), func() *Snapshot { return s })
	log.With("part", "mesh").Warn("failed", "peer", n.ID, "err", busy)
	if want := "part=mesh peer=" + n.ID.String() + " peer_name=" + n.Name + ` err="` + want; !strings.Contains(out.String(), want) {
		t.Errorf("want %q in %q", want, out.String())
	}
}
