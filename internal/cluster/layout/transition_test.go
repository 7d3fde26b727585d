package layout

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
)

func must(t testing.TB) func(l *Layout, err error) *Layout {
	return func(l *Layout, err error) *Layout {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
}

func snapshot(t testing.TB, l *Layout) *Snapshot {
	t.Helper()
	s, err := NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// newNode is a node with one backend in each of some groups.
func newNode(name string, port uint16, r *rand.ChaCha8, groups ...foci.Group) (Node, []Backend) {
	id, _ := foci.NewUUID(r)
	addr, _ := route.ParseAddress("10.9.0.1:1025:2-0")
	addr.Port = port
	n := Node{ID: id, Name: name, Addrs: []route.Address{addr}}
	var bs []Backend
	for _, g := range groups {
		bs = append(bs, Backend{Node: n.ID, Group: g})
	}
	return n, bs
}

func shares(s *Snapshot, g foci.Group) map[foci.BackendID]float64 {
	out := make(map[foci.BackendID]float64)
	for o, share := range s.Ring.Shares(g) {
		out[o.Backend] = share
	}
	return out
}

// TestFourthBackend tells how a cluster of three groups of three backends grows.
func TestFourthBackend(t *testing.T) {
	random := source("fourth")
	before := made(t, plan(9, 3))
	n, bs := newNode("new", 1, random, 1, 2, 3)
	l := must(t)(before.EditMembers().Change(&Change{AddNodes: []Node{n}, AddBackends: bs}, random))
	if l.Epoch != 2 || len(l.Moves) != 3 || len(before.Backends) != 9 {
		t.Fatalf("epoch %d, %d moves", l.Epoch, len(l.Moves))
	}
	if !reflect.DeepEqual(l.Backends[:9], before.Backends) {
		t.Error("owners changed before the switch")
	}
	total := 0.0
	for _, x := range l.Transfers() {
		total += x.Fraction
	}
	if math.Abs(total-0.75) > 1e-6 {
		t.Errorf("%.6f of three rings moves, want a quarter of each", total)
	}
	if _, err := l.EditMembers().Change(&Change{Weights: map[foci.BackendID]uint32{l.Backends[0].ID: 7}}, random); foci.KindOf(err) != foci.Busy ||
		!strings.Contains(err.Error(), l.Moves[0].To.String()) || !strings.Contains(err.Error(), "foci layout show") {
		t.Errorf("a second change of the group: %v", err)
	}
	first, second := l.Moves[0].To, l.Moves[1].To
	l = must(t)(l.EditMoves().SwitchMove(first))
	s := snapshot(t, l)
	if got := shares(s, 1)[first]; math.Abs(got-0.25) > 1e-6 {
		t.Errorf("the new owner has %.6f of its ring", got)
	}
	at := uint64(s.MoveTo(first).TokenRanges[0].From)
	if !s.Merging(1, at) || s.Merging(2, at) || s.OwnedSince(at) != 3 || s.LastSwitch() != 3 {
		t.Errorf("merging %v, owned since %d, last switch %d", s.Merging(1, at), s.OwnedSince(at), s.LastSwitch())
	}
	if allocs := testing.AllocsPerRun(100, func() { s.Merging(1, at); s.OwnedSince(at) }); allocs != 0 {
		t.Errorf("a lookup makes %v allocations", allocs)
	}
	if overlap(ringRanges(l.Moves[0].TokenRanges), ringRanges(l.Moves[1].TokenRanges)) {
		if _, err := l.EditMoves().SwitchMove(second); foci.KindOf(err) != foci.Busy {
			t.Errorf("two groups of a range at once: %v", err)
		}
	}
	if _, err := l.EditMoves().CancelMove(first); foci.KindOf(err) != foci.Invalid {
		t.Errorf("cancelled after the switch: %v", err)
	}
	l = must(t)(l.EditMoves().FinishMove(first, foci.Birth{1}))
	l = must(t)(l.EditMoves().SwitchMove(second))
	l = must(t)(l.EditMoves().FinishMove(second, foci.Birth{}))
	l = must(t)(l.EditMoves().CancelMove(l.Moves[0].To))
	if len(l.Moves) != 0 || len(l.Backends) != 11 || len(l.Nodes) != 10 {
		t.Errorf("in the end %d moves, %d backends, %d nodes", len(l.Moves), len(l.Backends), len(l.Nodes))
	}
	if s := snapshot(t, l); s.Merging(1, at) || s.OwnedSince(at) < 3 {
		t.Error("a finished move still merges, or its switch is forgotten")
	}
}

func TestRemoveNode(t *testing.T) {
	l := made(t, plan(6, 3))
	gone := l.Nodes[0].ID
	l.Keepers = []foci.NodeID{gone, l.Nodes[1].ID, l.Nodes[2].ID}
	l = must(t)(l.EditMembers().Change(&Change{RemoveNodes: []foci.NodeID{gone}}, nil))
	to := l.Moves[0].To
	l = must(t)(l.EditMoves().SwitchMove(to))
	if len(l.Backends) != 6 {
		t.Error("the old owner left while its content was needed")
	}
	if _, err := l.EditMembers().DropNodes(); foci.KindOf(err) != foci.Invalid {
		t.Errorf("the node left before its backend: %v", err)
	}
	l = must(t)(l.EditMoves().FinishMove(to, foci.Birth{}))
	l = must(t)(l.EditMembers().DropNodes())
	if len(l.Nodes) != 5 || len(l.Backends) != 5 || slices.Contains(l.KeeperIDs(), gone) || len(l.KeeperIDs()) != 3 {
		t.Errorf("%d nodes, %d backends, keepers %v", len(l.Nodes), len(l.Backends), l.KeeperIDs())
	}
	if _, err := l.EditMembers().Change(&Change{Remove: []foci.BackendID{to}}, nil); foci.KindOf(err) != foci.Invalid {
		t.Errorf("emptied a group: %v", err)
	}
}

func TestClaim(t *testing.T) {
	l := made(t, plan(3, 3))
	b := l.Backends[0].ID
	l = must(t)(l.EditMoves().Claim(b, foci.Birth{1}, false))
	m := snapshot(t, l).MoveTo(b)
	if m == nil || m.Switched != 2 || m.Birth != (foci.Birth{1}) || m.TokenRanges[0].Owner != b {
		t.Fatalf("the move is %+v", m)
	}
	for _, p := range snapshot(t, l).Fragments(m) {
		if len(p.Owners) != 2 || p.Owners[0].Group != 2 {
			t.Errorf("refilled from %v", p.Owners)
		}
	}
	if _, err := l.EditMoves().Claim(b, foci.Birth{1}, false); foci.KindOf(err) != foci.Invalid {
		t.Errorf("claimed twice: %v", err)
	}
	l = must(t)(l.EditMoves().Claim(b, foci.Birth{2}, false))
	if m = snapshot(t, l).MoveTo(b); m.Switched != 3 || m.Birth != (foci.Birth{2}) || len(l.Moves) != 1 {
		t.Errorf("the move did not begin again: %+v", m)
	}
	if _, err := l.EditMoves().FinishMove(b, foci.Birth{1}); foci.KindOf(err) != foci.Invalid {
		t.Errorf("an older directory finished the move: %v", err)
	}
	l = must(t)(l.EditMoves().FinishMove(b, foci.Birth{2}))
	l.Buckets = map[string]Bucket{"single": {Groups: []foci.Group{1}}}
	if _, err := l.EditMoves().Claim(b, foci.Birth{3}, false); err == nil || !strings.Contains(err.Error(), "bucket single") || !strings.Contains(err.Error(), "--accept-loss") {
		t.Errorf("the only copy was lost: %v", err)
	}
	must(t)(l.EditMoves().Claim(b, foci.Birth{3}, true))
}

func TestRedrawGivesOtherPoints(t *testing.T) {
	for _, n := range []int{2, 3, 20} {
		l := made(t, plan(n, 1))
		b := l.Backends[0]
		for range 3 {
			l = must(t)(l.EditMembers().Change(&Change{Redraw: []foci.BackendID{b.ID}}, source("redraw")))
			for len(l.Moves) > 0 {
				to := l.Moves[0].To
				l = must(t)(must(t)(l.EditMoves().SwitchMove(to)).EditMoves().FinishMove(to, foci.Birth{}))
			}
			if slices.Equal(l.Backends[0].Points, b.Points) {
				t.Errorf("%d backends: the points are the same", n)
			}
			if got := shares(snapshot(t, l), 1)[b.ID] * float64(n); math.Abs(got-1) > 0.1 {
				t.Errorf("%d backends: the redrawn one has %.3f of its part", n, got)
			}
		}
	}
}

func TestReplaceTheOnlyBackend(t *testing.T) {
	l := made(t, plan(3, 3))
	old := l.Backends[0]
	c := &Change{AddBackends: []Backend{{Node: l.Nodes[1].ID, Group: 1, Dir: "/srv/other"}}, Remove: []foci.BackendID{old.ID}}
	l = must(t)(l.EditMembers().Change(c, source("only")))
	to := l.Moves[0].To
	l = must(t)(l.EditMoves().SwitchMove(to))
	s := snapshot(t, l)
	if got := shares(s, 1)[to]; got != 1 || s.OwnedSince(0) != 3 || s.OwnedSince(math.MaxUint64) != 3 {
		t.Errorf("the new backend owns %v of the ring, from epoch %d", got, s.OwnedSince(0))
	}
	// The old owner is lost before its content is taken over.
	l = must(t)(l.EditMoves().Claim(old.ID, foci.Birth{1}, false))
	if m := l.Moves[0]; m.TokenRanges[0].Owner != to || len(l.Backends) != 3 {
		t.Errorf("it is still asked: %+v", m)
	}
	// So is the new one.
	l = must(t)(l.EditMoves().Claim(to, foci.Birth{2}, false))
	l = must(t)(l.EditMoves().FinishMove(to, foci.Birth{2}))
	if len(l.Moves) != 0 || len(l.Backends) != 3 || len(l.Nodes) != 3 {
		t.Errorf("in the end %d moves, %d backends, %d nodes", len(l.Moves), len(l.Backends), len(l.Nodes))
	}
}

func TestClaimWhileMoreIsCopied(t *testing.T) {
	l := made(t, plan(9, 3))
	b := l.Backends[0]
	l = must(t)(l.EditMembers().Change(&Change{Weights: map[foci.BackendID]uint32{b.ID: 300}}, nil))
	copied := snapshot(t, l).MoveTo(b.ID)
	if copied == nil || len(l.Moves) != 1 {
		t.Fatalf("the moves are %+v", l.Moves)
	}
	l = must(t)(l.EditMoves().Claim(b.ID, foci.Birth{1}, false))
	s := snapshot(t, l)
	from := map[foci.BackendID]float64{}
	for _, x := range l.Transfers() {
		from[x.From] += x.Fraction
	}
	if len(l.Moves) != 1 || len(from) != 3 || math.Abs(from[b.ID]-1.0/3) > 1e-6 || math.Abs(shares(s, 1)[b.ID]-0.6) > 1e-6 {
		t.Errorf("%d moves from %v", len(l.Moves), from)
	}
}

// TestClaimsThatOverlap: two backends of different groups are lost, and each was copying a part of what the
// other one has just taken over. Neither waits for the other.
func TestClaimsThatOverlap(t *testing.T) {
	l := made(t, plan(9, 3))
	a, b := l.Backends[0], l.Backends[1]
	if a.Group == b.Group {
		t.Fatal("one group")
	}
	heavier := func(b *Backend) {
		l = must(t)(l.EditMembers().Change(&Change{Weights: map[foci.BackendID]uint32{b.ID: 5 * b.Weight}}, nil))
	}
	heavier(&a)
	l = must(t)(l.EditMoves().SwitchMove(a.ID))
	heavier(&b)
	if _, err := l.EditMoves().SwitchMove(b.ID); foci.KindOf(err) != foci.Busy {
		t.Fatalf("the moves do not overlap: %v", err)
	}
	l = must(t)(l.EditMoves().Claim(b.ID, foci.Birth{1}, false))
	l = must(t)(l.EditMoves().Claim(a.ID, foci.Birth{2}, false))
	if len(l.Moves) != 2 || l.Moves[0].Switched == 0 || l.Moves[1].Switched == 0 || math.Abs(shares(snapshot(t, l), b.Group)[b.ID]-1.0/3) > 1e-6 {
		t.Errorf("the moves are %+v", l.Moves)
	}
}

func TestChangeRefuses(t *testing.T) {
	l := made(t, plan(6, 3))
	a, b := l.Backends[0], l.Backends[3]
	for name, c := range map[string]*Change{
		"nothing":               {},
		"unknown backend":       {Remove: []foci.BackendID{{9}}},
		"unknown weight":        {Weights: map[foci.BackendID]uint32{{9}: 1}},
		"unknown redraw":        {Redraw: []foci.BackendID{{9}}},
		"unknown node":          {RemoveNodes: []foci.NodeID{{9}}},
		"weight 0":              {Weights: map[foci.BackendID]uint32{a.ID: 0}},
		"the last of a group":   {Remove: []foci.BackendID{a.ID, b.ID}},
		"removed and redrawn":   {Remove: []foci.BackendID{a.ID}, Redraw: []foci.BackendID{a.ID}},
		"redrawn alone":         {Remove: []foci.BackendID{a.ID}, Redraw: []foci.BackendID{b.ID}},
		"too many redrawn":      {Redraw: make([]foci.BackendID, MaxRedraw+1)},
		"new one with points":   {AddBackends: []Backend{{Node: a.Node, Group: 1, Points: []Point{1}}}},
		"new one of no node":    {AddBackends: []Backend{{Group: 1}}},
		"new one in group 0":    {AddBackends: []Backend{{Node: a.Node}}},
		"new one is too heavy":  {AddBackends: []Backend{{Node: a.Node, Group: 1, Weight: 1 << 21}}},
		"node without address":  {AddNodes: []Node{{Name: "x"}}},
		"node of the same name": {AddNodes: []Node{{Name: "n0", Addrs: l.Nodes[0].Addrs}}},
	} {
		if _, err := l.EditMembers().Change(c, source("refused")); err == nil || foci.KindOf(err) == foci.Internal {
			t.Errorf("%s: %v, want it refused", name, err)
		}
	}
	if _, err := l.EditMembers().Change(&Change{AddBackends: []Backend{{Node: a.Node, Group: 1}}}, strings.NewReader("short")); err == nil {
		t.Error("an identity was drawn from nothing")
	}
}

func TestNewGroupOwnsAtOnce(t *testing.T) {
	l := made(t, plan(3, 3))
	c := &Change{AddBackends: []Backend{{Node: l.Nodes[0].ID, Group: 4}, {Node: l.Nodes[1].ID, Group: 4, Weight: 300}}}
	l = must(t)(l.EditMembers().Change(c, source("group")))
	if got := shares(snapshot(t, l), 4)[l.Backends[4].ID]; len(l.Moves) != 0 || math.Abs(got-0.75) > 1e-6 {
		t.Errorf("%d moves, the second backend owns %v", len(l.Moves), got)
	}
}

func TestChangeIsDeterministic(t *testing.T) {
	l := made(t, plan(30, 3))
	n, bs := newNode("new", 1, source("node"), 1, 2, 3)
	c := &Change{AddNodes: []Node{n}, AddBackends: bs, Weights: map[foci.BackendID]uint32{}, Redraw: []foci.BackendID{l.Backends[4].ID}}
	for i := range 9 {
		c.Weights[l.Backends[i].ID] = uint32(70 * (i + 1))
	}
	first := must(t)(l.EditMembers().Change(c, source("same")))
	for range 5 {
		if again := must(t)(l.EditMembers().Change(c, source("same"))); !reflect.DeepEqual(again, first) {
			t.Fatal("the same change of the same layout differs")
		}
	}
}

// TestTooManyPointsWait holds for a backend with all the points that it may have.
func TestTooManyPointsWait(t *testing.T) {
	l := made(t, plan(3, 1))
	for i := range 2 {
		l.Backends[i].Points = nil
		for j := range foci.MaxPoints {
			l.Backends[i].Points = append(l.Backends[i].Points, Point(2*j+i)<<55)
		}
	}
	a, c := l.Backends[0].ID, l.Backends[2].ID
	l.Backends[2].Points = nil
	tokenRange := TokenRange{From: 1 << 54, End: 1<<54 + 1, Owner: a}
	l.Moves = []Move{{Group: 1, To: c, Began: 1, TokenRanges: []TokenRange{tokenRange}}}
	if _, err := l.EditMoves().SwitchMove(c); foci.KindOf(err) != foci.Busy || !strings.Contains(err.Error(), a.String()) {
		t.Errorf("a backend got too many points: %v", err)
	}
	l.Moves[0].TokenRanges[0].From = 0
	must(t)(l.EditMoves().SwitchMove(c))
}
