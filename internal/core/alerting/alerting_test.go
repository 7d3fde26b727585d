package alerting

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// node drives a machine that watches one finding.
type node struct {
	Machine
	name   string
	checks int
}

// observe makes a check that has the finding ('x'), lacks it ('.'), or cannot see it ('?').
func (n *node) observe(c rune, actions ...Action) {
	n.checks++
	check := Check{Header: Message{ID: fmt.Sprint(n.name, n.checks)}, Blind: func(string) bool { return c == '?' }, Actions: actions}
	if c == 'x' {
		check.Findings = []Finding{{Key: "disk", Scope: "n1", Why: fmt.Sprint(n.checks, " damaged records")}}
	}
	n.Observe(check)
}

// deliver empties the outbox, and returns the first letter of each event's type.
func (n *node) deliver() (letters string) {
	for _, m := range n.State.Outbox {
		for _, e := range m.Events {
			letters += string(e.Type[:1])
		}
		n.Delivered(m.ID)
	}
	return letters
}

// play returns the events of each check, or a space.
func (n *node) play(checks string) (events string) {
	for _, c := range checks {
		n.observe(c)
		events += fmt.Sprintf("%1s", n.deliver())
	}
	return events
}

func (n *node) sync(shared *State) {
	n.Merge(*shared)
	*shared = n.State
	n.Stored()
}

func TestDebouncing(t *testing.T) {
	for name, c := range map[string][2]string{
		"lasting": {
			"xxxxxx......",
			"  a      e  ",
		},
		"brief": {
			"xx....xx....",
			"            ",
		},
		"flickering is reported once": {
			"x.x.x.x.x.x.x.x...x...x....",
			"        a                 e",
		},
		"a returning finding ends more slowly": {
			"xxx....xxx.......xxx........",
			"  a   e  a                 e",
		},
		"blind checks count for nothing": {
			"xx??x??????..??????..",
			"    a               e",
		},
	} {
		if got := new(node).play(c[0]); got != c[1] {
			t.Errorf("%s:\nchecks %q\ngot    %q\nwant   %q", name, c[0], got, c[1])
		}
	}
}

func TestFlappingIsForgotten(t *testing.T) {
	var n node
	n.play("xxx...." + strings.Repeat(".", flapChecks))
	if len(n.trends) > 0 || n.play("xxx....") != "  a   e" {
		t.Errorf("the machine remembers %v", n.trends)
	}
}

func TestUnsettled(t *testing.T) {
	var n node
	got := ""
	for _, c := range "x?xx?.?...." {
		n.observe(c)
		got += map[bool]string{true: "u", false: "-"}[n.Unsettled("n1")]
	}
	if want := "uuu--uuuu--"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAnotherNodeContinues(t *testing.T) {
	var shared State
	a, b := node{name: "a"}, node{name: "b"}
	a.play("xxx")
	a.observe('x', Action{7, "rebuild"})
	a.sync(&shared)
	b.sync(&shared)
	if b.Unstored() || !b.State.Has("a4-0") {
		t.Fatalf("the second node has %+v", b.State)
	}
	b.observe('x', Action{7, "rebuild"}, Action{9, "return"})
	if got := b.deliver() + b.play("xxx...."); got != "hh      e" || !b.Unstored() {
		t.Errorf("the second node sent %q", got)
	}
}

// A node reports an outage while it cannot store its state. Afterwards another node must report the end.
func TestOutageIsHandedOver(t *testing.T) {
	var shared State
	a, b := node{name: "a"}, node{name: "b"}
	a.play("xxx")
	b.sync(&shared)
	b.play("....")
	a.sync(&shared)
	b.sync(&shared)
	if got := b.play("...."); got != "   e" {
		t.Errorf("the second node sent %q", got)
	}
	b.sync(&shared)
	a.sync(&shared)
	if got := a.play("....."); got != "     " || len(shared.Open)+len(shared.Outbox) > 0 {
		t.Errorf("the first node sent %q, and the state is %+v", got, shared)
	}
}

func TestOverflowIsCounted(t *testing.T) {
	var n node
	const total = 3 * MaxEvents
	for epoch := uint64(0); epoch < total; {
		var actions []Action
		for range 30 {
			epoch++
			actions = append(actions, Action{Epoch: epoch})
		}
		n.observe('.', actions...)
	}
	kept, dropped := 0, 0
	for _, m := range n.State.Outbox {
		kept += m.size()
		for _, e := range m.Events {
			dropped += e.Count
		}
	}
	if kept > MaxEvents || kept <= MaxEvents-MaxBatch || kept+dropped != total {
		t.Errorf("%d events were kept and %d dropped, of %d", kept, dropped, total)
	}
}

// Three nodes check, deliver and store in any order, and some writes take effect without their node learning of it.
func TestMergingLosesNoMessage(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var shared State
		nodes, made, sent := []*node{{name: "a"}, {name: "b"}, {name: "c"}}, map[string]bool{}, map[string]bool{}
		deliver := func(n *node) {
			for _, m := range n.State.Outbox {
				sent[m.ID] = true
			}
			n.deliver()
		}
		for step := range 400 {
			switch n := nodes[r.IntN(3)]; r.IntN(8) {
			case 0:
				n.sync(&shared)
			case 1:
				n.Merge(shared)
				shared = n.State
			case 2:
				deliver(n)
			default:
				n.observe(rune("x."[step/40%2]))
				for _, m := range n.State.Outbox {
					made[m.ID] = true
				}
			}
		}
		for _, n := range nodes {
			n.sync(&shared)
		}
		deliver(nodes[2])
		if len(made) == 0 || len(sent) != len(made) || len(shared.Open) > 1 {
			t.Fatalf("seed %d: %d of %d messages were sent, and %d findings are open", seed, len(sent), len(made), len(shared.Open))
		}
	}
}
