package healplan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/route"
)

// A disk has a capacity of 1,000 units. A group stores 300 units, unless a test changes world.size.
const (
	diskSize  = 1000 << 20
	groupSize = 300 << 20
)

// world is a cluster without data. It has a real layout, and a model of what the nodes report.
type world struct {
	t       testing.TB
	l       *layout.Snapshot
	decider *Decider
	now     time.Duration
	random  *rand.ChaCha8
	size    int64

	disks         map[foci.BackendID]*disk
	named         map[string]foci.BackendID
	isDown        map[foci.NodeID]bool
	otherProtocol map[foci.NodeID]bool
	places        layout.Places
	troubles      map[foci.NodeID]healing.Trouble
}

// disk is the model of a backend's disk.
type disk struct {
	name        string
	state       healing.State // state is Serving for a working disk, even if its backend is vacant.
	isFailing   bool
	lacksShards bool
	foreign     int64 // foreign is the space that other files occupy.
	device      uint64
	nextBirth   foci.Birth
	progress    string
	total       int64 // total replaces the usual capacity of a planned disk.
}

// newWorld creates a cluster from words such as a=1,2, which is node a with the backends a0 in group 1 and a1 in group 2.
// The default groups are 1, 2 and 3. Group 0 makes the cluster automatic.
func newWorld(t testing.TB, nodes []string) *world {
	w := &world{
		t: t, decider: New(), random: rand.NewChaCha8([32]byte{}), size: groupSize,
		disks: map[foci.BackendID]*disk{}, named: map[string]foci.BackendID{}, isDown: map[foci.NodeID]bool{}, places: layout.Places{},
		otherProtocol: map[foci.NodeID]bool{},
		troubles:      map[foci.NodeID]healing.Trouble{},
	}
	plan := &layout.Plan{Cluster: "home", DefaultGroups: []foci.Group{1, 2, 3}}
	for i, word := range nodes {
		name, groups, _ := strings.Cut(word, "=")
		addr, err := route.ParseAddress(fmt.Sprintf("10.0.0.%d:1025:2-0", i+1))
		if err != nil {
			t.Fatal(err)
		}
		n := layout.PlanNode{Name: name, Addrs: []route.Address{addr}}
		for j, g := range w.groups(groups) {
			if g == 0 {
				plan.DefaultGroups = nil
			}
			n.Backends = append(n.Backends, layout.PlanBackend{Group: g, Dir: name + strconv.Itoa(j)})
		}
		plan.Nodes = append(plan.Nodes, n)
	}
	if err := w.commit(layout.Init(plan, w.random)); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *world) groups(list string) (groups []foci.Group) {
	for word := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		n, err := strconv.Atoi(word)
		if err != nil {
			w.t.Fatal(err)
		}
		groups = append(groups, foci.Group(n))
	}
	return groups
}

// commit adopts the result of an edit, and gives each new backend a working disk that is named after its directory.
// An extra backend has a name such as a0/2, with its group.
func (w *world) commit(next *layout.Layout, err error) error {
	if err != nil {
		return err
	}
	if w.l != nil {
		if err := w.l.CheckSuccessor(next); err != nil {
			w.t.Fatal(err)
		}
	}
	if w.l, err = layout.NewSnapshot(next); err != nil {
		w.t.Fatal(err)
	}
	for _, b := range next.Backends {
		if w.disks[b.ID] == nil {
			if b.IsExtra() {
				b.Dir = fmt.Sprint(w.l.Backend(b.Disk).Dir, "/", b.Group)
			}
			w.disks[b.ID], w.named[b.Dir] = &disk{name: b.Dir, state: healing.Serving}, b.ID
		}
	}
	return nil
}

// mount puts an empty disk in a backend's place.
func (w *world) mount(d *disk, state healing.State) {
	birth, err := foci.NewUUID(w.random)
	if err != nil {
		w.t.Fatal(err)
	}
	d.state, d.nextBirth = state, birth
}

// observe returns the nodes' reports. Like a node, it empties the disk of a vacant backend, and opens an empty disk once
// the layout has the disk's generation.
func (w *world) observe() *Observation {
	o := &Observation{Up: map[foci.NodeID]bool{}, Disks: map[foci.BackendID]healing.Disk{}, Places: w.places, OtherProtocol: w.otherProtocol}
	o.Troubles = map[foci.NodeID]healing.Trouble{}
	for _, n := range w.l.Nodes {
		if !w.isDown[n.ID] {
			o.Up[n.ID], o.Troubles[n.ID] = true, w.troubles[n.ID]
		}
	}
	report := func(id foci.BackendID, node foci.NodeID, share float64) {
		d, stored := w.disks[id], int64(share*float64(w.size))
		r := healing.Disk{State: d.state, IsFailing: d.isFailing, LacksShards: d.lacksShards, Device: d.device, Total: diskSize}
		if d.state == healing.Serving {
			r.Stored = stored
		} else {
			r.NextBirth = d.nextBirth
		}
		r.Free = diskSize - r.Stored - d.foreign
		if w.troubles[node] != "" && d.state != healing.Failed {
			r.State = healing.Recovering
		} else if d.state == healing.Recovering {
			r.Progress = d.progress
		}
		o.Disks[id] = r
	}
	shares := w.shares()
	for _, b := range w.l.Backends {
		if d := w.disks[b.ID]; (d.state == healing.Blank || d.state == healing.Emptied) && d.nextBirth == b.Birth {
			d.state = healing.Serving
		}
		report(b.ID, b.Node, shares[b.ID])
	}
	for _, v := range w.l.Vacancies {
		if v.State != layout.Vacant {
			continue
		}
		if d := w.disks[v.ID]; d.state == healing.Serving {
			w.mount(d, healing.Emptied)
		}
		report(v.ID, v.Node, 0)
	}
	w.joinReports(o)
	return o
}

func (w *world) shares() map[foci.BackendID]float64 {
	shares := make(map[foci.BackendID]float64)
	for g := range w.l.Ring.Groups() {
		for owner, share := range w.l.Ring.Shares(g) {
			shares[owner.Backend] = share
		}
	}
	return shares
}

// decide commits actions until there is none, and returns the actions and the last decision.
func (w *world) decide() (actions []*healing.Action, last Decision) {
	for {
		last = w.decider.Step(w.now, w.l, w.observe())
		if (last.Action == nil) != (last.Next == nil) {
			w.t.Fatalf("the action is %v, but the next layout is %v", last.Action, last.Next)
		}
		if last.Action == nil {
			return actions, last
		}
		if actions = append(actions, last.Action); len(actions) > 30 {
			w.t.Fatalf("healing does not come to rest: %s", w.readable(fmt.Sprint(actions)))
		}
		_ = w.commit(last.Next, nil)
	}
}

// advance takes the move to a backend through its next step.
func (w *world) advance(to foci.BackendID) error {
	if m := w.l.MoveTo(to); m == nil || m.Switched == 0 {
		return w.commit(w.l.EditMoves().SwitchMove(to))
	}
	birth := w.l.Backend(to).Birth
	if birth.IsZero() {
		birth = foci.Birth{1}
	}
	return w.commit(w.l.EditMoves().FinishMove(to, birth))
}

// works reports whether a backend's node is up and its disk serves.
func (w *world) works(id foci.BackendID) bool {
	node, main := w.l.Backend(id).Node, w.disks[w.l.Backend(id).DiskID()]
	return !w.isDown[node] && w.troubles[node] == "" && w.disks[id].state == healing.Serving && main.state == healing.Serving
}

// completeMoves advances the moves to working backends as far as possible.
func (w *world) completeMoves() {
	for slices.ContainsFunc(w.l.Moves, func(m layout.Move) bool { return w.works(m.To) && w.advance(m.To) == nil }) {
	}
}

// readable replaces the IDs in a message by the names of the disks.
func (w *world) readable(text string) string {
	for id, d := range w.disks {
		for _, form := range []string{id.String(), id.Short()} {
			text = strings.ReplaceAll(text, "backend "+form+" of node "+d.name[:1], d.name)
			text = strings.ReplaceAll(text, "disk "+form+" of node "+d.name[:1], d.name)
			text = strings.ReplaceAll(text, form, d.name)
		}
	}
	return text
}

// describe returns a line for each backend of the given groups, with its share, its vacancy and its move.
func (w *world) describe(groups []foci.Group) (lines []string) {
	shares := w.shares()
	for id, d := range w.disks {
		b, v := w.l.Backend(id), w.l.VacancyOf(id)
		if (b == nil || !slices.Contains(groups, b.Group)) && (v == nil || !slices.Contains(groups, v.Group)) {
			continue
		}
		line := fmt.Sprintf("%s %.0f%%", d.name, 100*shares[id])
		if v != nil {
			line += " " + string(v.State)
		}
		if m := w.l.MoveTo(id); m != nil {
			line += ", " + w.describeMove(m)
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

func (w *world) describeMove(m *layout.Move) string {
	var parts []string
	for _, t := range (layout.Moves{*m}).Transfers() {
		from := w.disks[t.From].name
		if t.From == t.To {
			from = "the other groups"
		}
		parts = append(parts, fmt.Sprintf("from %s %.0f%%", from, 100*t.Fraction))
	}
	slices.Sort(parts)
	text := "copying "
	switch {
	case m.Switched != 0:
		text = "merging "
	case m.Held:
		text = "held, copying "
	}
	if text += strings.Join(parts, " and "); m.Accepted {
		text += " (loss accepted)"
	}
	if !m.Healing && m.Switched == 0 {
		text += " (operator)"
	}
	return text
}
