package topology

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
)

// fixture is the state of a cluster whose nodes are named n0, n1 and so on, and have one backend each.
type fixture struct {
	ClusterState
	t *testing.T
}

func healthyCluster(t *testing.T, groups string) *fixture {
	f, plan := &fixture{t: t}, &layout.Plan{Cluster: "test"}
	for i, digit := range groups {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 2000+i))
		if err != nil {
			t.Fatal(err)
		}
		g := foci.Group(digit - '0')
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: g}}})
	}
	plan.DefaultGroups = plan.Groups()[:min(3, len(plan.Groups()))]
	f.adopt(layout.Init(plan, rand.Reader))
	for _, b := range f.Layout.Backends {
		f.Nodes = append(f.Nodes, peer.NodeStatus{ID: b.Node, Node: &report.NodeReport{Backends: []report.BackendReport{{ID: b.ID}}}})
	}
	for _, id := range f.Layout.KeeperIDs() {
		f.Keepers = append(f.Keepers, KeeperStatus{ID: id, Up: true, Joined: true})
	}
	return f
}

func (f *fixture) adopt(l *layout.Layout, err error) {
	f.t.Helper()
	if err == nil {
		f.Layout, err = layout.NewSnapshot(l)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) backend(i int) *report.BackendReport { return &f.Nodes[i].Node.Backends[0] }

func (f *fixture) down(i int) {
	f.Nodes[i].Node = nil
	if i < len(f.Keepers) {
		f.Keepers[i].Up = false
	}
}

func (f *fixture) refill(i int) {
	f.adopt(f.Layout.EditMoves().Claim(f.backend(i).ID, foci.Birth{1}, false))
}

func (f *fixture) bucket(code record.Code, groups ...foci.Group) {
	f.adopt(f.Layout.EditBuckets().Create(&layout.NewBucket{Name: "docs", Groups: groups, Erasure: &code}))
	if f.Layout.Buckets["docs"].Creating != nil {
		f.adopt(f.Layout.EditBuckets().DecideBucket("docs", true))
	}
}

func (f *fixture) coded() { f.bucket(record.Code{Data: 4, Parity: 2}, 1, 2, 3, 4, 5, 6) }

func (f *fixture) drain(i int) {
	f.adopt(f.Layout.EditMembers().Change(&layout.Change{Remove: []foci.BackendID{f.backend(i).ID}}, rand.Reader))
}

func (f *fixture) takeOver(lost ...foci.NodeID) {
	f.adopt(f.Layout.EditMembers().RemoveLostNodes(lost))
}

func (f *fixture) loseKey(i int) { f.Nodes[i].Node.KeyError = "no key" }

// unlink cuts the link between two nodes.
func (f *fixture) unlink(i, j int) {
	for from, to := range map[int]int{i: j, j: i} {
		n := f.Nodes[from].Node
		n.Uptime, n.Unlinked = 2*linkingTime, append(n.Unlinked, f.Nodes[to].ID)
	}
}

// reserve starts to move a node's disk to another group.
func (f *fixture) reserve(i int, target foci.Group) {
	old := f.Layout.Backend(f.backend(i).ID)
	r, err := layout.Reserve(old, "", target)
	if err != nil {
		f.t.Fatal(err)
	}
	f.adopt(f.Layout.EditMembers().Change(&layout.Change{Remove: []foci.BackendID{old.ID}, AddBackends: []layout.Backend{r}}, rand.Reader))
	n := f.Nodes[i].Node
	n.Backends = append(n.Backends, report.BackendReport{ID: f.Layout.Reservations()[0].ID})
}

const yes, needed, later, waits, never = "yes", "needed", "needed later", "wait", "never"

var stopCases = map[string]struct {
	groups     string // groups has the group of each node.
	fault      func(*fixture)
	stop       string // stop has the numbers of the nodes to stop.
	want, text string
}{
	"healthy":         {"123", nil, "0", yes, ""},
	"two of three":    {"123", nil, "01", never, "the default groups would have no quorum even in a healthy cluster"},
	"one node":        {"1", nil, "0", never, ""},
	"two groups":      {"12", nil, "1", never, ""},
	"one whole group": {"123123", nil, "03", yes, ""},
	"other node down": {"123", func(f *fixture) { f.down(1) }, "0", needed, "because node n1 is down"},
	"own node down":   {"123", func(f *fixture) { f.down(1) }, "1", yes, ""},
	"same group down": {"123123", func(f *fixture) { f.down(3) }, "0", yes, ""},
	"failed disk":     {"123", func(f *fixture) { f.backend(1).NotReady = "damaged" }, "0", needed, "n1 is not ready"},
	"wrong clock":     {"123", func(f *fixture) { f.Nodes[1].Node.NotVoting = "clock" }, "0", needed, "n1 is out of quorum"},
	"other refills":   {"123", func(f *fixture) { f.refill(0) }, "2", needed, "n0 is being refilled"},
	"own refill":      {"123", func(f *fixture) { f.refill(0) }, "0", yes, ""},
	"quorum is lost":  {"123", func(f *fixture) { f.refill(0); f.down(1) }, "2", later, "n1 is down"},
	"of no use":       {"123", func(f *fixture) { f.refill(0); f.down(1) }, "0", waits, ""},
	"one full disk":   {"123", func(f *fixture) { f.backend(1).ReadOnly = "full" }, "0", needed, "n1 takes no writes"},
	"writes stopped":  {"123", func(f *fixture) { f.backend(1).ReadOnly, f.backend(2).ReadOnly = "full", "full" }, "0", yes, ""},
	"other lacks key": {"123", func(f *fixture) { f.loseKey(1) }, "0", needed, "n1 lacks a master key"},
	"both lack a key": {"123", func(f *fixture) { f.loseKey(0); f.loseKey(1) }, "0", yes, ""},
	"one damaged":     {"123", func(f *fixture) { f.backend(1).Damaged = 1 }, "0", yes, ""},
	"two damaged":     {"123", func(f *fixture) { f.backend(1).Damaged, f.backend(2).Damaged = 1, 1 }, "0", needed, "no intact replica"},
	"older layout":    {"123", func(f *fixture) { f.Nodes[0].Node.Epoch, f.Nodes[2].Node.Epoch = 2, 2 }, "0", needed, "n1 has an outdated layout"},
	"only relay":      {"123", func(f *fixture) { f.unlink(1, 2) }, "0", needed, "n1 has no link to node n2"},
	"another relay":   {"1231", func(f *fixture) { f.unlink(1, 2) }, "0", yes, ""},
	"cut off itself":  {"123", func(f *fixture) { f.unlink(0, 1); f.unlink(0, 2) }, "0", yes, ""},
	"newer layout": {"123", func(f *fixture) {
		f.Nodes[0].Node.Moves = []report.MoveReport{{Backend: f.backend(0).ID, Lost: true, Merging: true}}
	}, "2", needed, "n0 is being refilled"},
	"copying": {"1231", func(f *fixture) { f.drain(0) }, "1", yes, ""},
	"merging": {"1231", func(f *fixture) {
		f.drain(0)
		f.adopt(f.Layout.EditMoves().SwitchMove(f.backend(3).ID))
	}, "1", needed, "n3 is taking over"},
	"growing to three groups": {"123", func(f *fixture) {
		f.Layout.DefaultGroups = []foci.Group{1}
		f.adopt(f.Layout.EditGroups().ChangeGroups("", []foci.Group{1, 2, 3}, nil))
	}, "0", needed, "a change of groups"},
	"bucket on one group": {"1234", func(f *fixture) { f.bucket(record.Code{}, 4) }, "3", never, "bucket docs"},
	"coded":               {"123456", (*fixture).coded, "34", yes, ""},
	"missing shards": {"123456", func(f *fixture) {
		f.coded()
		f.backend(5).MissingShards = 1
	}, "34", needed, "bucket docs would have too few shards, because backend"},
	"shard beyond repair": {"123456", func(f *fixture) {
		f.coded()
		f.backend(5).MissingShards, f.backend(5).LostRecords = 1, 1
	}, "34", yes, ""},
	"joining keeper": {"123", func(f *fixture) { f.Keepers[1].Joined = false }, "0", needed, "n1 has not rejoined the keepers"},
	"last voting keeper": {"123123", func(f *fixture) {
		f.Keepers[1].Joined, f.Keepers[2].Joined = false, false
	}, "0", later, "the keepers would have no majority"},
	"no keeper, no majority": {"123123", func(f *fixture) {
		f.Keepers[1].Joined, f.Keepers[2].Joined = false, false
	}, "3", yes, "the keepers have no majority"},
	"objects in doubt": {"123", func(f *fixture) { f.backend(1).Unconfirmed = 1 }, "0", needed, "n1 has objects in doubt"},
	"own doubt":        {"123", func(f *fixture) { f.backend(1).Unconfirmed = 1 }, "1", yes, ""},
	"reservation":      {"123123", func(f *fixture) { f.reserve(1, 1) }, "1", yes, ""},
	"spreading":        {"123123", func(f *fixture) { f.reserve(1, 1) }, "13", needed, "data is still moving"},
	"only a reservation works": {"123123", func(f *fixture) {
		f.reserve(1, 1)
		f.backend(1).NotReady, f.Keepers[0].Joined = "damaged", false
	}, "1", waits, "n0 has not rejoined the keepers"},
	"two keepers": {"1123", nil, "01", yes, "the keepers lose their majority"},
}

func TestCheckStop(t *testing.T) {
	t.Parallel()
	for name, c := range stopCases {
		f := healthyCluster(t, c.groups)
		if c.fault != nil {
			c.fault(f)
		}
		var nodes []foci.NodeID
		for _, digit := range c.stop {
			nodes = append(nodes, f.Nodes[digit-'0'].ID)
		}
		v, err := f.CheckStop(nodes)
		if err != nil {
			t.Fatal(err)
		}
		names := map[[4]bool]string{{true}: yes, {false, true, true}: needed, {false, true, false, true}: later, {false, true}: waits, {}: never}
		got := names[[4]bool{v.CanStop, v.WaitingHelps, v.Needed, v.NeededLater && !v.Needed}]
		if got != c.want || !strings.Contains(v.Why()+strings.Join(v.Warnings, ""), c.text) {
			t.Errorf("%s: got %+v, want %s and %q", name, v, c.want, c.text)
		}
	}
}
