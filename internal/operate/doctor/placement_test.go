package doctor

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// automatic returns the observation of an automatic cluster with 12,000 objects. Each machine has the given number
// of disks, and sizes lists the size of each machine's disks in TiB. Each backend grows by 1 GiB a day.
func automatic(t testing.TB, disks int, sizes ...int) *Observation {
	plan := &layout.Plan{Cluster: "test"}
	for i, size := range sizes {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 2000+i))
		if err != nil {
			t.Fatal(err)
		}
		backends := slices.Repeat([]layout.PlanBackend{{Limit: display.Size(size) << 40}}, disks)
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: backends})
	}
	o := &Observation{Time: time.Unix(1e9, 0), Layout: &topology.LayoutStatus{Automatic: true}, Records: Records{results: make([]result, len(checks))}}
	o.Records.healing = &topology.HealingStatus{Placement: &topology.PlacementProgress{Epoch: 1, Final: true}}
	l, err := layout.Init(plan, rand.Reader)
	o.adopt(t, l, err)
	o.Figures.Inventory = status.Inventory{}
	for g := range o.Snapshot.Ring.Groups() {
		for owner, share := range o.Snapshot.Ring.Shares(g) {
			o.Figures.Inventory[owner.Backend] = status.BackendInventory{Content: map[uint32]status.Content{0: {Objects: int64(12000 * share)}}}
		}
	}
	for i, n := range l.Nodes {
		reported, size := &report.NodeReport{Machine: fmt.Sprint("m", i)}, uint64(sizes[i])<<40
		for _, b := range o.Snapshot.BackendsOf(n.ID) {
			reported.Backends = append(reported.Backends, report.BackendReport{
				ID: b.ID, DiskID: b.Disk, Group: b.Group, Dir: "/" + b.ID.Short(),
				Growth: report.GrowthReport{Device: binary.BigEndian.Uint64(b.Disk[:]), Limited: true, Total: size, Free: size, Known: true, PerDay: 1 << 30},
			})
		}
		o.Nodes = append(o.Nodes, peer.NodeStatus{ID: n.ID, Name: n.Name, Up: true, Node: reported})
	}
	return o
}

func (o *Observation) wantText(t *testing.T, want string) {
	t.Helper()
	text := o.text()
	for part := range strings.SplitSeq(want, "|") {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %s", part, text)
		}
	}
}

func TestLimitAndAdvice(t *testing.T) {
	automatic(t, 1, 4).wantText(t, "add next 2 disks of 4TiB, for 3 replicas")
	automatic(t, 4, 4).wantText(t, "m0 0% of 16TiB|2 more machines")
	automatic(t, 1, 4, 4, 4).wantText(t, "fill evenly|1 disk of 4TiB on each of the machines m0, m1, m2, for 7.8TiB usable")
	automatic(t, 2, 1, 1, 4).wantText(t, "6TiB of machine m2 is unusable|add next 1 disk of 4TiB on each of the machines m0, m1, for 5.8TiB")
	o := automatic(t, 1, 4, 4, 4, 4, 4, 4, 4)
	o.wantText(t, "ok: |7 of 7 up, 0% to 0% full|fill evenly|1 disk of 4TiB on machine m0|run foci redundancy 4+2 to get")
	o.disk(5).Growth.Free /= 4
	o.wantText(t, "0% to 75% full; m5 75% of 4TiB|other files take 3TiB of disk|on n5, so it fills up first|foci disk limit")
	o.Records.healing.Placement = &topology.PlacementProgress{BytesLeft: 3 << 30}
	o.wantText(t, "ok: |about 3GiB left to move")
}

func TestBackendsOfADiskCountOnce(t *testing.T) {
	o := automatic(t, 1, 1, 1, 1, 1)
	n := slices.MaxFunc(o.Nodes, func(a, b peer.NodeStatus) int { return len(a.Node.Backends) - len(b.Node.Backends) }).Node
	if f := o.firstForecast(); len(n.Backends) < 2 || f.PerDay != int64(len(n.Backends))<<30 {
		t.Errorf("a disk with %d backends has the forecast %+v", len(n.Backends), f)
	}
	for i := range slices.Backward(n.Backends) { // The main backend fails last.
		n.Backends[i].NotReady, n.Backends[i].Disk = "I/O error", report.DiskFailed
		o.wantText(t, "redundancy is reduced|3 of 4 disks in service")
		if found := o.Diagnose().Findings; len(found) != 1 || !strings.HasSuffix(found[0].Remedy, "--dir DIR, then run foci disk remove "+n.Backends[0].ID.Short()) {
			t.Errorf("got the findings %+v", found)
		}
	}
}

// In each of two groups, a backend merges a token range in which the other backend serves.
func TestBalancingIsNoAlarm(t *testing.T) {
	o := automatic(t, 2, 1, 1, 1)
	l := *o.Snapshot.Layout
	l.Epoch++
	for i, g := range l.DefaultGroups[:2] {
		to, _ := o.Snapshot.Ring.OwnerAt(g, 0)
		old := l.Backends[slices.IndexFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g && b.ID != to.Backend })]
		ranges := []layout.TokenRange{{From: layout.Point(10 + 10*i), End: layout.Point(20 + 10*i), Owner: old.ID}}
		l.Moves = append(l.Moves, layout.Move{Group: g, To: to.Backend, Began: 1, Switched: 2, TokenRanges: ranges})
	}
	o.adopt(t, &l, nil)
	o.wantText(t, "ok: |6 of 6 disks in service|tolerates no further failure")

	// The third group loses the disk that has none of these ranges, and then the disk that has them.
	needed, _ := o.Snapshot.Ring.OwnerAt(l.DefaultGroups[2], 0)
	if v, err := o.state().CheckStop([]foci.NodeID{needed.Node}); err != nil || v.CanStop || !v.WaitingHelps {
		t.Errorf("got the verdict %+v, %v", v, err)
	}
	for _, want := range []string{"warning: all data is available", "critical: "} {
		for _, b := range topology.BackendReports(o.Nodes) {
			if b.Group == l.DefaultGroups[2] && (b.ID != needed.Backend || want == "critical: ") {
				b.NotReady = "failed"
			}
		}
		o.wantText(t, want)
	}
}

func TestContentIgnoresCopiesInAllGroups(t *testing.T) {
	o := automatic(t, 2, 1, 1, 1)
	l := *o.Snapshot.Layout
	for _, g := range l.DefaultGroups {
		old, _ := o.Snapshot.Ring.OwnerAt(g, 0)
		to := l.Backends[slices.IndexFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g && b.ID != old.Backend })]
		l.Moves = append(l.Moves, layout.Move{Group: g, To: to.ID, Began: 1, TokenRanges: []layout.TokenRange{{End: 10, Owner: old.Backend}}})
		o.Figures.Inventory[to.ID].Content[0] = status.Content{Objects: 9000}
	}
	o.adopt(t, &l, nil)
	if c := o.content(); c.Objects < 11990 || c.Objects > 12010 {
		t.Errorf("got %d objects, want 12,000", c.Objects)
	}
}

func TestToleranceUsesRecordedHardware(t *testing.T) {
	o := automatic(t, 1, 1, 1, 1)
	l := o.Snapshot.Layout
	l.Nodes[0].Place.Machine, l.Nodes[1].Place.Machine = "m", "m"
	o.adopt(t, l, nil)
	moved := layout.Health{Places: layout.Places{l.Nodes[0].ID: {Machine: "other"}}}
	if recorded, reported := o.Snapshot.Tolerance(l.DefaultGroups, layout.Health{}), o.Snapshot.Tolerance(l.DefaultGroups, moved); recorded.Machines != 0 || reported.Machines != 1 {
		t.Errorf("got %+v without reports, and %+v after a node has moved", recorded, reported)
	}
	main, extra := &l.Backends[0], &l.Backends[1]
	extra.Node, extra.DiskFields = main.Node, layout.DiskFields{Disk: main.ID}
	o.adopt(t, l, nil)
	for _, devices := range []map[foci.BackendID]uint64{nil, {main.ID: 7}} {
		if got := o.Snapshot.Tolerance(l.DefaultGroups, layout.Health{Disks: devices}); got.Disks != 0 {
			t.Errorf("two replicas on one disk tolerate %+v", got)
		}
	}
}

func TestSharedIndexSSDFailsAsOneDisk(t *testing.T) {
	o := automatic(t, 3, 1)
	for indexes, want := range map[[3]uint64]int{{}: 1, {1, 8, 9}: 1, {8, 8, 9}: 0, {0, 1, 0}: 0, {2, 1, 0}: 0} {
		for i, b := range o.Snapshot.Backends {
			s := status.BackendInventory{IndexDevice: indexes[i]}
			s.Disk.ID = uint64(i + 1)
			o.Figures.Inventory[b.ID] = s
		}
		if got := o.Summarize(new(Diagnosis)).Tolerates.Disks; got != want {
			t.Errorf("with the indexes on %v, %d disks may fail, want %d", indexes, got, want)
		}
	}
}

func TestTwoReplicasOnAMachineAreAProblem(t *testing.T) {
	wantCrowded := func(name string, o *Observation, want bool) {
		for _, isFinal := range []bool{true, false} {
			found := Planned(o.Snapshot, o.Nodes, isFinal)
			if slices.ContainsFunc(found, func(f Finding) bool { return f.Kind == CrowdedMachine && !f.IsNote() }) != want {
				t.Errorf("%s, final %v: got %+v", name, isFinal, found)
			}
		}
	}
	wantCrowded("three machines", automatic(t, 2, 1, 1, 1), false)
	wantCrowded("two replicas on two machines", automatic(t, 1, 1, 1), false)
	o := automatic(t, 2, 1, 1)
	wantCrowded("three replicas on two machines", o, true)
	o.Snapshot.Automatic.Replicas = 4
	wantCrowded("a replica is missing too", o, true)
}

func BenchmarkCheckupOf1200Disks(b *testing.B) {
	o := automatic(b, 12, slices.Repeat([]int{4, 8}, 50)...)
	o.stop(7)
	for b.Loop() {
		Planned(o.Snapshot, o.Nodes, true)
		o.text()
	}
}

func TestRemediesOfAStalledPlacement(t *testing.T) {
	o := automatic(t, 2, 1, 1)
	h := &topology.HealingStatus{Decider: "n0", Waits: []topology.HealingWait{{Reason: "no-target", Steps: []topology.RemedyStep{{Text: "add a disk"}}}}}
	for want, f := range map[string]Finding{
		"3 working disks are needed": Healing(h, o.Nodes)[0],
		"no data can move":           Planned(o.Snapshot, o.Nodes, false)[0],
	} {
		if got := (&Context{Layout: o.Snapshot, Disks: o.disks(), Healing: h}).Refine([]Finding{f})[0].Remedy; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
