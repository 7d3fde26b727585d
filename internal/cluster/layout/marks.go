package layout

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/placement"
)

// Marks keep new hardware from taking space away; see docs/internals/placement.md. Healing records them whenever the
// placement is final, and the planner obeys them.

const (
	defaultMark = "default" // defaultMark names the mark of the default groups, whose number can change.
	maxMarks    = 256       // maxMarks exceeds the number of codes and numbers of replicas.
	markBand    = 0.01      // markBand is the least gain of space that is worth a new layout.
)

// Mark holds the highest usable space and tolerances that a redundancy has reached.
type Mark struct {
	// Redundancy is "default" for the default groups, and otherwise a code or a number of replicas.
	Redundancy string `json:"redundancy"`
	// Usable is the most space since an operator last removed hardware. It is 0 until the placement is final again.
	Usable   int64 `json:"usable"`
	Replicas int   `json:"replicas"` // Replicas is the highest number of groups.
	// Quorum and Data hold the highest tolerances of zones, machines, nodes and devices.
	Quorum [4]int `json:"quorum"`
	Data   [4]int `json:"data"`
}

// Marks is an immutable list.
type Marks []Mark

// UnmarshalJSON refuses a list that is too long.
func (ms *Marks) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]Mark)(ms), maxMarks, "marks")
}

func (ms Marks) find(redundancy string) *Mark {
	if i := slices.IndexFunc(ms, func(m Mark) bool { return m.Redundancy == redundancy }); i >= 0 {
		return &ms[i]
	}
	return nil
}

func (v *validator) checkMarks() error {
	if !v.IsAutomatic() || len(v.Automatic.Marks) == 0 {
		return nil
	}
	if slices.ContainsFunc(v.Automatic.Marks, func(m Mark) bool { return m.Usable < 0 || len(m.Redundancy) > MaxNameLen }) {
		return foci.Errorf(foci.Invalid, "a mark has a negative space, or too long a name")
	}
	return nil
}

// marks returns nil for a manual cluster.
func (l *Layout) marks() Marks { return cmp.Or(l.Automatic, new(Automatic)).Marks }

// setMarks replaces the marks in a copy of a layout.
func (l *Layout) setMarks(marks Marks) {
	if l.IsAutomatic() {
		l.Automatic = new(*l.Automatic)
		l.Automatic.Marks = marks
	}
}

// forgetSpace lets the space after an operator's change become the new mark. The tolerances stay as they are.
func (next draft) forgetSpace() {
	marks := slices.Clone(next.marks())
	for i := range marks {
		marks[i].Usable = 0
	}
	next.setMarks(marks)
}

// chooseReplicas lets healing reach an operator's number of default replicas on the present disks, whatever space that costs.
func (next draft) chooseReplicas(n int) {
	next.forgetSpace()
	if m := next.marks().find(defaultMark); m != nil {
		m.Replicas = min(n, max(m.Replicas, next.countDisks(next.mayGainSlots)))
	}
}

// AcceptBestTolerance raises the marks to the best tolerances of the present disks, whatever space those cost. The marks
// stay in force, so a disk that joins during the moves cannot take more space away. If changed is not nil, it is modified
// in place. Disks with the same nonzero value in devices share a file system.
func (ed GroupEditor) AcceptBestTolerance(changed *Layout, devices map[foci.BackendID]uint64) (*Layout, error) {
	if len(ed.base.marks()) == 0 {
		return changed, nil
	}
	next := draft{changed}
	if changed == nil {
		next = newDraft(ed.base)
	}
	next.chooseReplicas(next.Automatic.Replicas)
	marks, present := next.marks(), next.TargetOf("")
	next.setMarks(nil)
	groups, err := next.DefaultGroupsFor(next.Automatic.Replicas)
	if err != nil {
		return nil, err
	}
	wanted := Placement{Groups: groups}
	m, err := next.Model(wanted)
	if err != nil {
		return nil, err
	}
	for d, id := range m.DiskIDs {
		m.Disks[d].Device = devices[id]
	}
	// Healing may keep the present number of replicas, so the marks cover both numbers.
	for _, pair := range [][2]Placement{{present, wanted}, {wanted, present}} {
		defaults, other := pair[0], pair[1]
		placements := slices.DeleteFunc(slices.Clone(m.Placements), func(p Placement) bool { return p.Equal(other) && !p.Equal(defaults) })
		final, err := m.Outcome(placements...)
		if err != nil {
			return nil, foci.Errorf(foci.Invalid, "the replicas or shards cannot be placed: %w", err)
		}
		for _, p := range placements {
			marks = marks.raised(next.markName(p), final, p)
		}
		marks = marks.raised(defaultMark, final, defaults)
	}
	next.setMarks(marks)
	next.forgetSpace()
	return next.validated()
}

// raised returns a list in which a mark is at least as high as a placement of the model.
func (ms Marks) raised(name string, m *Model, p Placement) Marks {
	if ms = slices.Clone(ms); name == "" {
		return ms
	}
	if ms.find(name) == nil {
		ms = append(ms, Mark{Redundancy: name})
	}
	mark, t := ms.find(name), m.ToleranceOf(p, nil, false)
	if usable := m.Usable(p); usable > (1+markBand)*float64(mark.Usable) {
		mark.Usable = int64(min(usable, 1<<62))
	}
	mark.Replicas = max(mark.Replicas, len(p.Groups))
	for i, now := range [][2]int{{t.Zones, t.DataZones}, {t.Machines, t.DataMachines}, {t.Nodes, t.DataNodes}, {t.Disks, t.DataDisks}} {
		mark.Quorum[i], mark.Data[i] = max(mark.Quorum[i], now[0]), max(mark.Data[i], now[1])
	}
	return ms
}

// markName returns "" for a placement on manual groups, which has no mark.
func (l *Layout) markName(p Placement) string {
	switch {
	case l.HasGroups(p.Groups) && !slices.ContainsFunc(p.Groups, l.IsPlannedGroup):
		return ""
	case p.IsCoded():
		return p.Code.String()
	case sameGroups(p.Groups, l.DefaultGroups), sameGroups(p.Groups, l.TargetOf("").Groups):
		return defaultMark
	}
	return strconv.Itoa(len(p.Groups))
}

// addMarks gives the sets of a model their marks.
func (m *Model) addMarks(l *Layout) {
	if len(l.marks()) == 0 {
		return
	}
	for i, p := range m.Placements {
		m.Sets[i].Mark = l.markFor(l.markName(p), p)
	}
}

func (l *Layout) markFor(name string, p Placement) *placement.Mark {
	m := l.marks().find(name)
	if m == nil {
		return nil
	}
	mark := &placement.Mark{Usable: float64(m.Usable), Quorum: m.Quorum, Data: m.Data}
	if n := len(p.Groups); name == defaultMark {
		mark.IgnoresSpace = l.DefaultErasure != nil
		mark.IsConfined = foci.Quorum.Need(n) == n && n < min(l.Automatic.Replicas, l.countDisks(l.mayGainSlots))
	}
	return mark
}

// ErrCostsSpace means that only an operator may choose more replicas.
var ErrCostsSpace = errors.New("the usable space would shrink by more than a tenth")

// AdmitDefaults applies the mark of the default groups to a target, which must be in the model. It fails if the mark
// forbids so many replicas. With a default code, the default groups hold little data, so they may always grow.
func (m *Model) AdmitDefaults(l *Layout, target Placement) error {
	m.Sets[m.SetOf(target)].Mark = l.markFor(defaultMark, target)
	mark, present := l.marks().find(defaultMark), l.TargetOf("")
	if mark == nil || len(target.Groups) <= max(mark.Replicas, len(present.Groups)) || l.DefaultErasure != nil {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(m.Placements), func(p Placement) bool { return p.Equal(present) || p.Equal(target) })
	grown, err := m.Outcome(append(kept, target)...)
	now := m.Usable(present)
	if err == nil && grown.Usable(target) < min(now, placement.KeptSpace*cmp.Or(float64(mark.Usable), now)) {
		return ErrCostsSpace
	}
	return nil
}

// RecordMarks raises the marks to those of a final placement. It returns nil if the marks stay as they are.
func (ed HealingEditor) RecordMarks(m *Model) (*Layout, error) {
	l := ed.base
	if slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.IsMain() && (b.Size == 0 || b.Leaving) }) {
		return nil, nil
	}
	marks, isUsed := l.marks(), map[string]bool{}
	for _, p := range m.Placements {
		if name := l.markName(p); !isUsed[name] {
			marks, isUsed[name] = marks.raised(name, m, p), true
		}
	}
	marks = slices.DeleteFunc(marks, func(m Mark) bool { return !isUsed[m.Redundancy] })
	if slices.Equal(marks, l.marks()) {
		return nil, nil
	}
	return ed.edit(func(next draft) error {
		next.setMarks(marks)
		return nil
	})
}
