package healplan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/testing/story"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// joinReports lets the backends of each disk share its space and its failure.
func (w *world) joinReports(o *Observation) {
	stored := make(map[foci.BackendID]int64)
	for _, b := range w.l.Backends {
		stored[b.Disk] += o.Disks[b.ID].Stored
	}
	for _, b := range w.l.Backends {
		if r, main := o.Disks[b.ID], w.disks[b.Disk]; main != nil {
			r.Total, r.Device = cmp.Or(main.total, diskSize), main.device
			r.Free = r.Total - stored[b.Disk] - main.foreign
			if main.state == healing.Failed || main.state == healing.Recovering {
				r.State = main.state
			}
			o.Disks[b.ID] = r
		}
	}
}

// settle lets the cluster work while no time passes, and returns the kinds of the actions without repetitions.
func (w *world) settle() (kinds []string) {
	for range 200 {
		epoch := w.l.Epoch
		actions, _ := w.decide()
		for _, a := range actions {
			if !a.IsRoutine() {
				kinds = append(kinds, string(a.Kind))
			}
		}
		w.completeMoves()
		for _, b := range w.l.Backends {
			if w.l.HasRegroupWork(&b) && w.works(b.ID) && w.l.MoveTo(b.ID) == nil {
				_ = w.commit(w.l.EditGroups().FinishRegroupWork(b.ID))
			}
		}
		if w.l.Epoch == epoch {
			return slices.Compact(kinds)
		}
	}
	w.t.Fatalf("the cluster does not come to rest: %v", kinds)
	return nil
}

// describeDisks returns the slots of each disk as a percentage of one ring, rounded to hide the planner's dead band.
func (w *world) describeDisks() []string {
	var disks []string
	shares := w.shares()
	for _, main := range slices.Concat(w.l.Backends, w.l.VacantBackends()) {
		sum := 0.0
		for _, b := range w.l.BackendsOn(main.ID) {
			sum += shares[b.ID]
		}
		text := fmt.Sprintf("%s %.0f%%", main.Dir, 5*math.Round(20*sum))
		if v := w.l.VacancyOf(main.ID); v != nil && v.State != layout.Filled {
			text += " " + string(v.State)
		}
		if !main.IsExtra() {
			disks = append(disks, text)
		}
	}
	slices.Sort(disks)
	d := w.decider.Step(w.now, w.l, w.observe())
	return []string{strings.Join(disks, ", "), fmt.Sprintf("%d replicas, final %t, bytes left %t", len(w.l.DefaultGroups), d.IsPlaced, d.BytesLeft > 0)}
}

func (p *player) createPlannedBucket(args []string) (*layout.Layout, error) {
	groups, err := p.l.GroupsFor(p.Number(args[1]), nil)
	if err != nil {
		return nil, err
	}
	base, err := WithGroups(p.l, p.observe(), layout.Placement{Groups: groups})
	if err != nil {
		return nil, err
	}
	return p.createBucket(base.Layout, append([]string{args[0], layout.GroupList(groups)}, args[2:]...))
}

// TestNewReplicasWhileDataMoves needs every disk for a new bucket, while some token ranges occupy two disks.
func TestNewReplicasWhileDataMoves(t *testing.T) {
	start := func(events ...string) (*player, layout.Placement) {
		w := &player{Story: &story.Story{T: t}, world: newWorld(t, []string{"a=0", "b=0", "c=0", "d="})}
		for _, line := range events {
			w.event(strings.Fields(line))
		}
		if w.decide(); len(w.l.Moves) == 0 {
			t.Fatal("no data is moving")
		}
		return w, layout.Placement{Groups: []foci.Group{1, 2, 3, 4}}
	}
	t.Run("balancing yields", func(t *testing.T) {
		w, _ := start("operator add d0 0")
		if err := w.commit(w.createPlannedBucket([]string{"four", "4"})); err != nil {
			t.Fatal(err)
		}
		w.settle()
		if got, want := w.describeDisks()[1], "3 replicas, final true, bytes left false"; got != want || len(w.l.GroupsOf("four")) != 4 {
			t.Errorf("got %q and the groups %v, want %q and four groups", got, w.l.GroupsOf("four"), want)
		}
	})
	t.Run("the refusal is temporary", func(t *testing.T) {
		w, p := start("operator add d0 0")
		m, err := ModelOf(w.l, w.observe(), p)
		if err != nil {
			t.Fatal(err)
		}
		// After the kind Invalid, a restore would create the bucket with the default replicas.
		if _, err := w.l.WithGroups(m); !errors.Is(err, layout.ErrChanging) || foci.KindOf(err) != foci.NotReady {
			t.Errorf("got the error %v, want one that asks to wait", err)
		}
	})
}

// TestUnsafeMovesOfThePlannerAreRejected proposes every move of a whole group. Only a move within a node keeps the tolerance.
func TestUnsafeMovesOfThePlannerAreRejected(t *testing.T) {
	w := &player{Story: &story.Story{T: t}, world: newWorld(t, []string{"a=0", "b=0", "c=0"})}
	w.event(strings.Fields("operator add a1 0"))
	p := newPlanner(w.l, w.observe())
	m, err := p.model(w.l.Layout)
	if err != nil {
		t.Fatal(err)
	}
	for g, from := range m.Ranges[0].Owners {
		for to, id := range m.DiskIDs {
			name := w.disks[m.DiskIDs[from]].name + " to " + w.disks[id].name
			_, o := p.safeMoves(w.l.Layout, m, []placement.Move{{Group: g, Old: from, New: to}}, false)
			if from != to && (o == nil) != (name == "a0 to a1") {
				t.Errorf("the move from %s has the obstacle %v", name, o)
			}
		}
	}
}

// TestRandomWalkOfDisks mixes faults, steps of moves and an operator's commands in automatic clusters. No switch that
// healing allows may lower a tolerance. Once all hardware works again, the placement must become final and stay so.
func TestRandomWalkOfDisks(t *testing.T) {
	testmain.Slow(t)
	shapes := []string{"a=0 b=0 c=0 d=0", "a=0,0 b=0,0 c=0,0 d=0", "a=0 b=0 c=0 d=0 e=0 f=0 g=0", "a=0,0,0 b= c= d=", "a=0 b= c= d="}
	for seed := range testmain.Size(10, 400) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			w := &walker{player: &player{Story: &story.Story{T: t}}, dice: rand.New(rand.NewPCG(uint64(seed), 0))}
			defer func() {
				if t.Failed() {
					t.Log("\n" + strings.Join(slices.Concat(w.log, w.describe([]foci.Group{1, 2, 3, 4, 5, 6})), "\n"))
				}
			}()
			w.do("cluster " + shapes[seed%len(shapes)])
			w.do("operator replicas coded " + w.pick("3", "6 4+2", "3 2+1"))
			for range 50 {
				w.stepDisks()
				w.checkLayout()
			}
			w.checkFinal()
		})
	}
}

func (w *walker) stepDisks() {
	all := slices.Concat(w.l.Backends, w.l.VacantBackends())
	b := all[w.dice.IntN(len(all))]
	name, node := w.disks[b.Disk].name, w.l.Nodes[w.dice.IntN(len(w.l.Nodes))].Name
	switch n := w.dice.IntN(100); {
	case n < 9:
		w.do(w.pick("fail "+name, "fail "+name, "fail "+w.disks[b.ID].name, "failing "+name))
	case n < 13 && w.mayLoseDisk():
		w.do("blank " + name)
	case n < 16:
		w.do("down " + node)
	case n < 36:
		w.do("up " + node)
		if d := w.disks[b.ID]; d.state == healing.Failed {
			w.log, d.state = append(w.log, "serve "+d.name), healing.Serving
		}
	case n < 56:
		w.switchOne()
	case n < 62:
		w.do("settle")
	case n < 72:
		add := "add " + node + strconv.Itoa(len(w.disks)) + " 0"
		w.do("operator " + w.pick(add, add, add, "remove "+name, "cancel "+name, "on", "maintenance "+node+" 20m"))
	case n < 75:
		w.do(w.pick("restart", "occupy 85 "+name, "resize 2000 "+name))
	default:
		w.do("wait " + w.pick("0m", "1m", "11m", "11m", "61m"))
		w.checkExplained()
	}
}

// mayLoseDisk reports whether every disk still has its data.
func (w *walker) mayLoseDisk() bool {
	return len(w.l.DefaultGroups) > 2 && !slices.ContainsFunc(w.l.Backends, func(b layout.Backend) bool {
		state, m := w.disks[b.ID].state, w.l.MoveTo(b.ID)
		return state == healing.Blank || state == healing.Emptied || m != nil && m.Switched != 0
	})
}

// switchOne advances a random move after healing has seen the latest faults.
func (w *walker) switchOne() {
	w.do("wait 0m")
	if len(w.l.Moves) == 0 {
		return
	}
	before, to := w.l, w.l.Moves[w.dice.IntN(len(w.l.Moves))].To
	h := layout.Health{Failed: map[foci.BackendID]bool{}}
	for _, b := range w.l.Backends {
		h.Failed[b.ID] = !w.works(b.ID)
	}
	if h.Failed[to] || w.advance(to) != nil {
		return
	}
	w.log = append(w.log, "advance "+w.disks[to].name)
	for _, pl := range before.Placements() {
		if old, now := pl.ToleranceOn(before.Ring, h), pl.ToleranceOn(w.l.Ring, h); now.Below(old) {
			w.T.Fatalf("the tolerance of %v has fallen from %+v to %+v", pl, old, now)
		}
	}
}

// checkFinal repairs all hardware, and gives each node a new disk, so that every removal can finish.
func (w *walker) checkFinal() {
	clear(w.isDown)
	for d := range maps.Values(w.disks) {
		d.foreign, d.isFailing = 0, false
		if d.state == healing.Failed {
			d.state = healing.Serving
		}
	}
	for _, n := range w.l.Nodes {
		w.do("operator add " + n.Name + strconv.Itoa(len(w.disks)) + " 0")
	}
	w.do("operator on")
	for range 10 {
		w.do("settle")
		for _, v := range w.l.Vacancies {
			if v.Retired && v.State == layout.Vacant {
				w.do("blank " + w.disks[v.ID].name)
			}
		}
		epoch := w.l.Epoch
		w.do("wait 70m")
		if _, last := w.decide(); last.IsPlaced && len(last.Waits) == 0 && w.l.Epoch == epoch {
			w.do("restart")
			if kinds := w.settle(); len(kinds) > 0 {
				w.T.Errorf("another keeper continues with %v", kinds)
			}
			return
		}
	}
	w.T.Error("the placement does not become final")
}

// BenchmarkStep uses an automatic cluster of 100 nodes with 12 disks each.
func BenchmarkStep(b *testing.B) {
	var nodes []string
	for i := range 100 {
		nodes = append(nodes, fmt.Sprintf("n%d-=0", i)+strings.Repeat(",0", 11))
	}
	w := newWorld(b, nodes)
	w.size = 200 * diskSize
	w.settle()
	measure := func(name string, kind healing.Kind) {
		b.Run(name, func(b *testing.B) {
			seen := w.observe()
			for b.Loop() {
				if a := cmp.Or(w.decider.Step(w.now, w.l, seen).Action, new(healing.Action)); a.Kind != kind {
					b.Fatalf("the action is %v", a)
				}
			}
		})
	}
	measure("idle", "")
	w.isDown[w.l.Nodes[50].ID] = true
	for range layout.DefaultNodeDelay / time.Minute {
		w.decide()
		w.now += time.Minute
	}
	measure("dead machine", healing.Rebuild)
	w.decide()
	measure("rebuilding", "")
}
