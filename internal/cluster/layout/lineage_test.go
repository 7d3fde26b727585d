package layout

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// recovered is a layout after a recovery by nodes of which some are up.
func recovered(t *testing.T, l *Layout, random string, others ...Ended) *Layout {
	t.Helper()
	next, err := l.EditKeepers().Recover(func(id foci.NodeID) bool { return id != l.Nodes[0].ID }, others, source(random))
	if err != nil {
		t.Fatal(err)
	}
	text, err := next.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Parse(text); err != nil {
		t.Fatal(err)
	}
	return next
}

func at(l *Layout, e foci.Epoch) *Layout {
	c := l.Clone()
	c.Epoch = e
	return c
}

// older is a layout of epoch 9 without a lineage.
func older(l *Layout) *Layout {
	c := at(l, 9)
	c.Lineage = foci.Birth{}
	return c
}

func TestFollows(t *testing.T) {
	first := made(t, plan(4, 3))
	other := first.Clone()
	other.Lineage[0]++
	// Programs before lineages have made these.
	old, namesake := older(first), older(first)
	for i := range namesake.Nodes {
		namesake.Nodes[i].ID[0]++
	}
	nine, ten := at(first, 9), at(first, 10)
	one := recovered(t, nine, "one")
	two := recovered(t, nine, "two")
	after := recovered(t, ten, "after", Ended{one.Lineage, one.Epoch + 3})
	for _, c := range []struct {
		what      string
		next, now *Layout
		want      string // in the error; empty: next is adopted
	}{
		{"the next one", ten, nine, ""},
		{"another one of the same epoch", ten, at(first, 10), "two different layouts"},
		{"recovered", one, nine, ""},
		{"recovered, and changed since", at(one, one.Epoch+5), first, ""},
		{"recovered without a node that knows more", one, ten, "recovered from the layout of epoch 9, but this node has the layout of epoch 10"},
		{"recovered twice", two, one, "recovered twice"},
		{"recovered again, with the one that knew more", after, ten, ""},
		{"recovered again, from the first recovery", after, at(one, one.Epoch+3), ""},
		{"recovered again, and the first recovery went on", after, at(one, one.Epoch+4), "this node has the layout of"},
		{"of another cluster", at(other, 10), nine, "another cluster"},
		{"of another cluster, without lineages", namesake, old, "another cluster"},
		{"another one of the same epoch, without lineages", older(first), old, "two different layouts"},
	} {
		err := c.next.Follows(c.now)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.what, err, c.want)
		}
	}
}

func TestRecover(t *testing.T) {
	l := at(made(t, plan(5, 3)), 7)
	l.Recent = []Switch{{Epoch: 5, TokenRanges: []TokenRange{{End: 4}}}}
	next := recovered(t, l, "recovery")
	if next.Epoch != Span+1 || !next.StartsLineage() || next.Ends(l.Lineage) != 7 {
		t.Errorf("epoch %d, ended %v", next.Epoch, next.Ended)
	}
	if s := snapshot(t, next); s.OwnedSince(1) != next.Epoch {
		t.Errorf("a request of epoch %d is not stale", s.OwnedSince(1))
	}
	if len(next.Keepers) != 3 || slices.Contains(next.Keepers, l.Nodes[0].ID) {
		t.Errorf("the keepers are %v, and %v is down", next.Keepers, l.Nodes[0].ID)
	}
	if again := recovered(t, next, "again"); again.Epoch != 2*Span+1 || len(again.Ended) != 2 {
		t.Errorf("the second recovery has epoch %d, ended %v", again.Epoch, again.Ended)
	}
	if _, err := l.EditKeepers().Recover(func(foci.NodeID) bool { return false }, nil, source("")); foci.KindOf(err) != foci.Unreachable {
		t.Errorf("without any node: %v", err)
	}
}

// After a recovery by one node there are three keepers as soon as there can be.
func TestMoreKeepers(t *testing.T) {
	l := made(t, plan(3, 3))
	one := func(id foci.NodeID) bool { return id == l.Nodes[2].ID }
	all := func(foci.NodeID) bool { return true }
	alone, err := l.EditKeepers().Recover(one, nil, source("alone"))
	if err != nil || !slices.Equal(alone.Keepers, []foci.NodeID{l.Nodes[2].ID}) {
		t.Fatalf("keepers %v, %v", alone.Keepers, err)
	}
	if _, err := alone.EditKeepers().MoreKeepers(one); err == nil {
		t.Error("there are more keepers than nodes")
	}
	three, err := alone.EditKeepers().MoreKeepers(all)
	if err != nil || len(three.Keepers) != 3 {
		t.Fatalf("keepers %v, %v", three, err)
	}
	for _, l := range []*Layout{three, l} {
		if _, err := l.EditKeepers().MoreKeepers(all); err == nil {
			t.Error("there are more than three keepers")
		}
	}
}

func TestHistory(t *testing.T) {
	l := made(t, plan(1, 1))
	for range MaxHistory + 5 {
		l = newDraft(l).Layout
		l.Record(time.Now(), strings.Repeat("ä", maxEventText))
	}
	if n := len(l.History); n != MaxHistory || l.History[n-1].Epoch != l.Epoch {
		t.Errorf("%d events, the last one of epoch %d", n, l.History[n-1].Epoch)
	}
	text, err := l.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	again, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	if snapshot(t, again).Sum() != snapshot(t, l).Sum() {
		t.Error("a layout that was sent has another checksum")
	}
}

// TestBranches: the keepers were put back from an older copy, and have made other layouts since. A
// node notices that also when theirs has the higher epoch.
func TestBranches(t *testing.T) {
	first := made(t, plan(4, 3))
	step := func(l *Layout, why string, weight uint32) *Layout {
		t.Helper()
		next := must(t)(l.EditMembers().Change(&Change{Weights: map[foci.BackendID]uint32{l.Backends[0].ID: weight}}, nil))
		next.Record(time.Unix(int64(next.Epoch), 0), why)
		for len(next.Moves) > 0 {
			m := &next.Moves[0]
			if m.Switched == 0 {
				next = must(t)(next.EditMoves().SwitchMove(m.To))
			} else {
				next = must(t)(next.EditMoves().FinishMove(m.To, foci.Birth{1}))
			}
		}
		return next
	}
	ours := step(first, "heavier", 200)
	theirs := step(step(first, "lighter", 50), "heavier again", 150)
	if err := theirs.Follows(ours); err == nil || !strings.Contains(err.Error(), "two layouts of epoch 2") || foci.KindOf(err) != foci.NotReady {
		t.Errorf("another branch: %v", err)
	}
	unnamed := step(first, "heavier", 50) // the switches alone tell
	unnamed.History = slices.Clone(ours.History)
	if err := at(unnamed, ours.Epoch+9).Follows(ours); err == nil {
		t.Error("other owners are no other branch")
	}
	l := ours
	for i := range MaxHistory + MaxRecent { // until all that both know is forgotten
		if l = step(l, "again", uint32(100+100*(i%2))); l.Follows(ours) != nil || l.Follows(first) != nil {
			t.Fatalf("epoch %d: %v, %v", l.Epoch, l.Follows(ours), l.Follows(first))
		}
	}
}
