package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestOverviewFollowsFailures(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManualCluster(t, 4) // Group 1 has the nodes n1 and n4.
		f := c.console(t, "*=rw,admin")
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		tab := f.subscribe(t, "overview-live")
		tab.until(t, "All data is available", "<strong>1</strong> more node may fail", "4 of 4", "4 of 4 disks in service")

		_, err := f.session.Put(t.Context(), foci.Name{Bucket: "docs", Key: "a"}, strings.NewReader(strings.Repeat("x", 3<<10)), 3<<10, client.PutOptions{})
		check(err)
		tab.until(t, `<span class="value">3 KiB</span>`, "Disk writes", "<meter", "with 3 replicas")
		reader := c.console(t, "docs=r")
		reader.await(t, "/", "<meter")

		check(c.Stop(3))
		tab.until(t, "redundancy is reduced", "<strong>0</strong> more nodes may fail", "1 of 2 disks", "silent node", "start the node")
		reader.awaitWithout(t, "<meter", "/", "3 of 4", "All data is available", "needs the right to read all buckets")
		writer := c.console(t, "*=rw")
		writer.await(t, "/", "redundancy is reduced", "1 problem", "needs a credential with the admin right").wantNot(t, "data-code", "start the node", "No check asks")
		writer.await(t, "/nodes/node?id="+c.Layout.Nodes[3].ID.String(), "The node does not respond").wantNot(t, "data-code", "start the node")

		check(c.Stop(1))
		tab.until(t, "Reads and writes fail in the default groups", "no further failure")
		check(c.Stop(0))
		check(c.Stop(2))
		tab.until(t, "0 of 4")
		f.await(t, "/", "cannot reach any node")

		for i := range c.Nodes {
			check(c.Start(i))
		}
		tab.until(t, "4 of 4", "<strong>1</strong> more node may fail")
	})
}

// Another client creates the bucket, so the console must fetch the new layout on its own.
func TestOverviewJudgesBucketsWithTheirOwnGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		f, admin := c.console(t, "docs=r"), c.config(t, "*=rw,admin").Client
		if err := admin.CreateBucket(t.Context(), "single", client.BucketOptions{Groups: []foci.Group{3}}); err != nil {
			t.Fatal(err)
		}
		f.await(t, "/", "the weakest bucket is single", "<strong>0</strong> more nodes may fail", "Your credential cannot write")
		if err := admin.SetBucket(t.Context(), "single", client.BucketSettings{LowRedundancyAccepted: new(true)}); err != nil {
			t.Fatal(err)
		}
		c.console(t, "*=r,admin").await(t, "/", "accepted risk")
		f.await(t, "/", "No problems found").wantNot(t, "accepted risk")
		c.console(t, "*=r,docs=w").await(t, "/", "All data is available").wantNot(t, "Your credential cannot write")
		if err := c.Stop(2); err != nil {
			t.Fatal(err)
		}
		f.await(t, "/", "Reads and writes fail in bucket single")
	})
}

func TestDisksThatRefuseWritesDoNotCount(t *testing.T) {
	t.Parallel()
	id := foci.BackendID{1}
	for name, report := range map[string]report.NodeReport{
		"healthy":       {Backends: []report.BackendReport{{ID: id}}},
		"full":          {Backends: []report.BackendReport{{ID: id, ReadOnly: "full"}}},
		"not ready":     {Backends: []report.BackendReport{{ID: id, NotReady: "hung"}}},
		"missing":       {Backends: []report.BackendReport{{ID: foci.BackendID{2}}}},
		"out of quorum": {Backends: []report.BackendReport{{ID: id}}, NotVoting: "clock"},
		"merging":       {Backends: []report.BackendReport{{ID: id}}, Moves: []report.MoveReport{{Backend: id, Merging: true}}},
	} {
		var g groupState
		if g.add(&peer.NodeStatus{Up: true, Node: &report}, id, true); g.Backends != 1 || (g.Writable == 1) != (name == "healthy") {
			t.Errorf("%s: %d of %d backends are writable", name, g.Writable, g.Backends)
		}
	}
}

func TestGroupsShowNodesAsTheNodesPageDoes(t *testing.T) {
	t.Parallel()
	for tone, report := range map[string]*report.NodeReport{"ok": {}, "info": {Moves: []report.MoveReport{{}}}, "warn": {NotVoting: "clock"}, "bad": {DirHung: "hung"}} {
		var g groupState
		if g.add(&peer.NodeStatus{Up: true, Node: report}, foci.BackendID{1}, true); g.Nodes[0].Tone != tone {
			t.Errorf("%+v, want the tone %s", g.Nodes[0], tone)
		}
	}
}

func TestLateTimeoutDoesNotReplaceANewerReport(t *testing.T) {
	t.Parallel()
	w := nodeWatch{known: map[foci.NodeID]watched{}}
	w.record(3, peer.NodeStatus{Up: true})
	if w.record(1, peer.NodeStatus{}) || !w.known[foci.NodeID{}].status.Up {
		t.Error("the timeout of an earlier round marked the node as down")
	}
	if !w.record(4, peer.NodeStatus{}) || w.known[foci.NodeID{}].status.Lost.IsZero() {
		t.Error("the node was not marked as lost")
	}
}

func nodeThatServed(requests uint64, incarnation foci.Incarnation) []peer.NodeStatus {
	return []peer.NodeStatus{{Up: true, Node: &report.NodeReport{
		Incarnation: incarnation,
		Traffic:     report.TrafficTotals{Requests: requests},
		Served:      []report.ServedClass{{Class: foci.Reg, Done: 7 * requests}}, // Replica requests are not the users' traffic.
		Backends:    []report.BackendReport{{LogBytes: 100 * requests}},
	}}}
}

func TestHistoryIsBoundedAndKeepsItsTotals(t *testing.T) {
	t.Parallel()
	const seconds = 20_000
	var h history
	start := time.Unix(1e9, 0)
	for i := range uint64(seconds + 1) {
		h.add(start.Add(time.Duration(i)*time.Second), nodeThatServed(500+10*i, 1))
	}
	all := h.all()
	var total sample
	for i := range all {
		total.merge(&all[i])
	}
	if len(all) < maxSamples/3 || len(all) > maxSamples || total.span != seconds*time.Second || total.Requests != 10*seconds || total.written != 1000*seconds {
		t.Errorf("%d samples with the totals %+v", len(all), total)
	}
	if line := charts(all)[1].Lines[0]; line.Latest != "10/s" || line.Peak != "10/s" || !strings.HasPrefix(line.Path, "M0.0,0.0 ") || !strings.HasSuffix(line.Path, " 1000.0,0.0") {
		t.Errorf("the line of a constant rate: %+v", line)
	}
}

func TestRestartsCauseNoSpikes(t *testing.T) {
	t.Parallel()
	var h history
	for i, nodes := range [][]peer.NodeStatus{nodeThatServed(10, 1), nodeThatServed(900, 2), {{}}, nodeThatServed(2000, 2)} {
		h.add(time.Unix(int64(1e9+10*i), 0), nodes)
	}
	for _, s := range h.all() {
		if s.activity != (activity{}) || s.stored == 0 {
			t.Errorf("sample %+v", s)
		}
	}
}

func TestFlappingNodesDoNotCauseConstantProbes(t *testing.T) {
	t.Parallel()
	now, nodes := time.Now(), make([]peer.NodeStatus, 30)
	p := prober{last: &networkProbe{up: []foci.NodeID{{1}}}, ended: now}
	if !new(prober).due(now, nodes) || p.due(now.Add(time.Minute), nodes) || !p.due(now.Add(90*time.Second), nodes) {
		t.Error("want a first probe at once, and the probe after a change only after the pause")
	}
}

// BenchmarkOverview measures how long the complete overview of 30 nodes takes to load, with its static
// files. The metric first-ms is the time of the first visit, for which the console must poll the cluster.
// All nodes run in this process, so the machine must be idle.
func BenchmarkOverview(b *testing.B) {
	f := newBenchCluster(b, 30).console(b, "*=rw,admin")
	testwait.Until(b, patience, "the nodes to finish connecting", func() error {
		began := time.Now()
		all, err := peer.Mesh(b.Context(), f.client)
		for _, p := range all {
			if p.Is == nil || slices.ContainsFunc(p.Is.Links, func(l report.LinkStatus) bool { return !l.Up }) {
				return fmt.Errorf("%s lacks links after %v: %s", p.Name, time.Since(began), p.Error)
			}
		}
		return err
	})
	load := func() {
		// The pauses of fixture.await would add to the measured time.
		testwait.Until(b, patience, "the overview", func() error { return f.get(b, "/").contains([]string{"30 of 30"}) })
		for _, name := range []string{"console.css", "overview.css", "theme.js", "console.js", "icons.svg", "icon.svg"} {
			f.send(b, "GET", f.origin+"/static/"+name, nil).want(b, http.StatusOK)
		}
	}
	began := time.Now()
	load()
	first := time.Since(began)
	// The first visit starts a network probe, whose work the nodes of a real cluster do on their own machines.
	testwait.True(b, patience, "the network probe", func() bool { return !f.site.monitor.network.peek().Loading() })
	for b.Loop() {
		load()
	}
	b.ReportMetric(first.Seconds()*1000, "first-ms")
}
