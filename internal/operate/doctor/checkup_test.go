package doctor

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// healthy returns the observation of three nodes n0, n1 and n2, each with a disk /d that holds 1000 objects.
func healthy(t *testing.T) *Observation {
	plan := &layout.Plan{Cluster: "test"}
	for i := range 3 {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 2000+i))
		if err != nil {
			t.Fatal(err)
		}
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: foci.Group(i + 1)}}})
	}
	o := &Observation{Time: time.Unix(1e9, 0), Layout: &topology.LayoutStatus{}, Records: Records{results: make([]result, len(checks))}}
	l, err := layout.Init(plan, rand.Reader)
	o.adopt(t, l, err)
	for i, b := range o.Snapshot.Backends {
		name := fmt.Sprint("n", i)
		report := &report.NodeReport{Machine: name, Backends: []report.BackendReport{{ID: b.ID, Group: b.Group, Dir: "/d", Objects: 1000}}}
		o.Nodes = append(o.Nodes, peer.NodeStatus{ID: b.Node, Name: name, Up: true, Node: report})
	}
	return o
}

func (o *Observation) adopt(t testing.TB, l *layout.Layout, err error) {
	if err == nil {
		o.Snapshot, err = layout.NewSnapshot(l)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (o *Observation) disk(i int) *report.BackendReport { return &o.Nodes[i].Node.Backends[0] }

func (o *Observation) stop(i int) { o.Nodes[i].Up, o.Nodes[i].Node = false, nil }

// text returns the health, the reason and the rows.
func (o *Observation) text() string {
	d := o.Diagnose()
	s := o.Summarize(&d)
	return fmt.Sprint(s.Health, ": ", s.Reason, s.Rows())
}

func TestSummary(t *testing.T) {
	scrubbed := func(o *Observation, i int, ago time.Duration) { o.disk(i).Scrubbed = o.Time.Add(-ago).UnixNano() }
	for want, change := range map[string]func(o *Observation){
		"ok: |1 disk, 1 node or 1 machine|none running|no disk has finished":          func(*Observation) {},
		"warning: all data is available, but redundancy|no further failure|2 of 3 up": func(o *Observation) { o.stop(0) },
		"critical: reads and writes fail|no further failure":                          func(o *Observation) { o.stop(0); o.stop(1) },
		"critical: some objects cannot be read":                                       func(o *Observation) { o.disk(0).LostRecords = 1 },
		"critical: writes fail":                                                       func(o *Observation) { o.disk(0).ReadOnly, o.disk(1).ReadOnly = "full", "full" },
		"warning: some records are damaged|2 damaged records":                         func(o *Observation) { o.disk(0).Damaged = 2 },
		"warning: |found 1 problem":                                                   func(o *Observation) { o.Nodes[0].Node.DenyError = "invalid" },
		"warning: |not checked secrets":                                               func(o *Observation) { o.Records.results[0].err = errors.New("timeout") },
		"ok: |not checked secrets (the credential":                                    func(o *Observation) { o.Records.results[0].err = foci.Errorf(foci.Denied, "no") },
		"1 disk not scrubbed yet, the others within the last 4 days":                  func(o *Observation) { scrubbed(o, 0, time.Hour); scrubbed(o, 1, 73*time.Hour) },
		"rebuilding 600 shards, about 5 minutes left":                                 func(o *Observation) { o.disk(0).MissingShards, o.Figures.Rates.Shards = 600, 2 },
	} {
		o := healthy(t)
		change(o)
		for part := range strings.SplitSeq(want, "|") {
			if got := o.text(); !strings.Contains(got, part) {
				t.Errorf("want %q in %s", part, got)
			}
		}
	}
}

func TestBackupRow(t *testing.T) {
	fresh := backupplan.Report{Name: "fresh", State: backupplan.OK, Last: time.Unix(1, 0), Age: time.Hour}
	weekly, late := fresh, backupplan.Report{Name: "new", State: backupplan.Late}
	weekly.Name, weekly.Age = "weekly", 100*time.Hour
	for want, backups := range map[string][]backupplan.Report{
		"unknown":        nil,
		"none scheduled": {},
		"the last complete backup began 5 days ago (weekly: ok, the worst of 2; see foci backups status)": {fresh, weekly},
		"no complete backup yet (new: late, the worst of 3; see foci backups status)":                     {fresh, late, weekly},
	} {
		if got := (&Summary{Backups: backups}).backupText(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHealingRow(t *testing.T) {
	h := &topology.HealingStatus{
		HealingPolicy: topology.HealingPolicy{Enabled: true},
		Maintenance:   []topology.Maintenance{{Node: "n1", Remaining: time.Minute}, {Remaining: time.Hour}},
		Backends:      []topology.HealingBackend{{State: topology.BackendVacant}, {State: topology.BackendDraining}, {State: topology.BackendVacant}},
		Waits:         []topology.HealingWait{{Reason: "no-room"}, {Reason: "delay", Node: "n2", Remaining: time.Hour}, {Reason: "delay", Node: "n3", Backend: foci.BackendID{1}, Remaining: time.Second}},
	}
	want := "on; maintenance of the cluster for 60 minutes, and 1 more; 1 disk draining; 2 disks vacant; waits 1 second for a disk of n3; 1 problem on hold (see foci healing)"
	if got := healingText(h); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestRemainingTimeOfARefill(t *testing.T) {
	for _, c := range []struct {
		stored, moved int64
		stuck         bool
		want          string
	}{
		{0, 0, false, "refilling 1 disk, no estimate yet"},
		{250, 250, false, "refilling 1 disk 25% done, about 30 minutes left"},
		{750, 250, false, "refilling 1 disk 75% done, about 10 minutes left"}, // The node has restarted.
		{250, 250, true, "refilling 1 disk 25% done, stuck"},
	} {
		o := healthy(t)
		l, err := o.Snapshot.EditMoves().Claim(o.disk(0).ID, foci.Birth{1}, false)
		o.adopt(t, l, err)
		o.disk(0).Objects = uint64(c.stored)
		o.Nodes[0].Node.Moves = []report.MoveReport{{Backend: o.disk(0).ID, Began: o.Time.Add(-10 * time.Minute), Objects: c.moved, Stuck: c.stuck}}
		if got := o.text(); !strings.Contains(got, c.want) {
			t.Errorf("want %q in %s", c.want, got)
		}
	}
}

func TestKeysIgnoreNumbersAndTellProblemsApart(t *testing.T) {
	o := healthy(t)
	keys := func(n uint64) (all []string) {
		b := o.disk(0)
		b.Damaged, b.Free, b.LogBytes, b.ScrubLate, b.ScrubPart, b.MissingShards = n, n<<20, 1<<40, true, float64(n)/10, int64(n)
		o.disk(1).NotReady = fmt.Sprint("error ", n)
		o.stop(2)
		o.Nodes[2].Error = fmt.Sprint("timeout ", n)
		for _, f := range o.Diagnose().Findings {
			all = append(all, f.Key())
		}
		return all
	}
	if first, second := keys(1), keys(7); !slices.Equal(first, second) || len(slices.Compact(slices.Sorted(slices.Values(first)))) != 6 {
		t.Errorf("want the same six keys:\n%q\n%q", first, second)
	}
}

func TestHiddenFindingsAreBlind(t *testing.T) {
	for name, c := range map[string]struct {
		cause, next func(o *Observation)
		blind       bool
	}{
		"repaired":           {func(o *Observation) { o.disk(0).Damaged = 1 }, func(o *Observation) { o.stop(1) }, false},
		"node returns":       {func(o *Observation) { o.stop(0) }, func(o *Observation) { o.stop(1) }, false},
		"disk's node down":   {func(o *Observation) { o.disk(0).Damaged = 1 }, func(o *Observation) { o.stop(0) }, true},
		"disk not served":    {func(o *Observation) { o.disk(0).Damaged = 1 }, func(o *Observation) { o.disk(0).NotReady = "failed" }, true},
		"node down":          {func(o *Observation) { o.Nodes[0].Node.DenyError = "invalid" }, func(o *Observation) { o.stop(0) }, true},
		"other version down": {func(o *Observation) { o.Nodes[0].Node.Build = "old" }, func(o *Observation) { o.stop(0) }, true},
		"no layout":          {func(o *Observation) { o.Layout.Keepers = []topology.KeeperStatus{{}} }, func(o *Observation) { o.Layout = nil }, true},
		"no probe": {func(o *Observation) {
			o.Network = &Network{Findings: []Finding{New(PacketsLost, Subject{}, "")}}
		}, func(*Observation) {}, true},
		"no records": {func(o *Observation) { o.Records.results[0].found = []Finding{RestoreFinding()} }, func(o *Observation) { o.Records = Records{} }, true},
	} {
		before, after := healthy(t), healthy(t)
		c.cause(before)
		c.next(after)
		if found, d := before.Diagnose().Findings, after.Diagnose(); len(found) != 1 || d.IsBlind(found[0].Scope) != c.blind {
			t.Errorf("%s: findings %+v, want one that is blind=%t", name, found, c.blind)
		}
	}
}
