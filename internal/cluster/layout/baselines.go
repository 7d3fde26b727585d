package layout

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/placement"
)

// Baselines, which the stored layout calls "marks", prevent added hardware from reducing the usable space; see
// docs/internals/placement.md. Healing records them whenever the placement is final, and the planner obeys them.

const (
	defaultBaseline = "default" // defaultBaseline names the baseline of the default groups, whose number can change.
	maxBaselines    = 256       // maxBaselines exceeds the number of possible redundancies (codes and replica counts).
	baselineBand    = 0.01      // baselineBand is the smallest relative gain in usable space that is worth a new layout.
)

// Baseline holds the highest usable space and tolerances that a redundancy has reached.
type Baseline struct {
	// Redundancy is "default" for the default groups, and otherwise a code or a number of replicas.
	Redundancy string `json:"redundancy"`
	// Usable is the highest usable space since an operator last removed hardware. After such a removal, it is 0 until
	// the placement is final again.
	Usable   int64 `json:"usable"`
	Replicas int   `json:"replicas"` // Replicas is the highest number of groups.
	// Quorum and Data hold the highest tolerances of zones, machines, nodes and devices.
	Quorum [4]int `json:"quorum"`
	Data   [4]int `json:"data"`
}

// Baselines is an immutable list.
type Baselines []Baseline

// UnmarshalJSON refuses a list that is too long.
func (ms *Baselines) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]Baseline)(ms), maxBaselines, "marks")
}

func (ms Baselines) find(redundancy string) *Baseline {
	if i := slices.IndexFunc(ms, func(m Baseline) bool { return m.Redundancy == redundancy }); i >= 0 {
		return &ms[i]
	}
	return nil
}

func (v *validator) checkBaselines() error {
	if !v.IsAutomatic() || len(v.Automatic.Baselines) == 0 {
		return nil
	}
	if slices.ContainsFunc(v.Automatic.Baselines, func(m Baseline) bool { return m.Usable < 0 || len(m.Redundancy) > MaxNameLen }) {
		return foci.Errorf(foci.Invalid, "a baseline has a negative space, or too long a name")
	}
	return nil
}

// baselines returns nil for a manual cluster.
func (l *Layout) baselines() Baselines { return cmp.Or(l.Automatic, new(Automatic)).Baselines }

// setBaselines replaces the baselines in a copy of a layout.
func (l *Layout) setBaselines(baselines Baselines) {
	if l.IsAutomatic() {
		l.Automatic = new(*l.Automatic)
		l.Automatic.Baselines = baselines
	}
}

// forgetSpace clears the usable space in the baselines, so that the space that results from an operator's change
// becomes the new baseline. The tolerances stay as they are.
func (next draft) forgetSpace() {
	baselines := slices.Clone(next.baselines())
	for i := range baselines {
		baselines[i].Usable = 0
	}
	next.setBaselines(baselines)
}

// chooseReplicas lets healing reach the number of default replicas that an operator has chosen, even if that reduces
// the usable space of the present disks.
func (next draft) chooseReplicas(n int) {
	next.forgetSpace()
	if m := next.baselines().find(defaultBaseline); m != nil {
		m.Replicas = min(n, max(m.Replicas, next.countDisks(next.mayGainSlots)))
	}
}

// AcceptBestTolerance raises the baselines to the best tolerances of the present disks, however much usable space that
// costs. The baselines stay in force, so a disk that joins during the moves cannot take more space away. If the changed
// argument is not nil, that layout is modified in place. Disks with the same nonzero value in the devices argument
// share a file system.
func (ed GroupEditor) AcceptBestTolerance(changed *Layout, devices map[foci.BackendID]uint64) (*Layout, error) {
	if len(ed.base.baselines()) == 0 {
		return changed, nil
	}
	next := draft{changed}
	if changed == nil {
		next = newDraft(ed.base)
	}
	next.chooseReplicas(next.Automatic.Replicas)
	baselines, present := next.baselines(), next.TargetOf("")
	next.setBaselines(nil)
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
	// Healing may keep the present number of replicas, so the baselines cover both numbers.
	for _, pair := range [][2]Placement{{present, wanted}, {wanted, present}} {
		defaults, other := pair[0], pair[1]
		placements := slices.DeleteFunc(slices.Clone(m.Placements), func(p Placement) bool { return p.Equal(other) && !p.Equal(defaults) })
		final, err := m.Outcome(placements...)
		if err != nil {
			return nil, foci.Errorf(foci.Invalid, "the replicas or shards cannot be placed: %w", err)
		}
		for _, p := range placements {
			baselines = baselines.raised(next.baselineName(p), final, p)
		}
		baselines = baselines.raised(defaultBaseline, final, defaults)
	}
	next.setBaselines(baselines)
	next.forgetSpace()
	return next.validated()
}

// raised returns a copy of the list in which the named baseline is at least as high as the space, the replicas and the
// tolerances that placement p has in the model.
func (ms Baselines) raised(name string, m *Model, p Placement) Baselines {
	if ms = slices.Clone(ms); name == "" {
		return ms
	}
	if ms.find(name) == nil {
		ms = append(ms, Baseline{Redundancy: name})
	}
	baseline, t := ms.find(name), m.ToleranceOf(p, nil, false)
	if usable := m.Usable(p); usable > (1+baselineBand)*float64(baseline.Usable) {
		baseline.Usable = int64(min(usable, 1<<62))
	}
	baseline.Replicas = max(baseline.Replicas, len(p.Groups))
	for i, now := range [][2]int{{t.Zones, t.DataZones}, {t.Machines, t.DataMachines}, {t.Nodes, t.DataNodes}, {t.Disks, t.DataDisks}} {
		baseline.Quorum[i], baseline.Data[i] = max(baseline.Quorum[i], now[0]), max(baseline.Data[i], now[1])
	}
	return ms
}

// baselineName returns "" for a placement on manual groups, which has no baseline.
func (l *Layout) baselineName(p Placement) string {
	switch {
	case l.HasGroups(p.Groups) && !slices.ContainsFunc(p.Groups, l.IsPlannedGroup):
		return ""
	case p.IsCoded():
		return p.Code.String()
	case SameGroups(p.Groups, l.DefaultGroups), SameGroups(p.Groups, l.TargetOf("").Groups):
		return defaultBaseline
	}
	return strconv.Itoa(len(p.Groups))
}

// addBaselines gives the sets of a model their baselines.
func (m *Model) addBaselines(l *Layout) {
	if len(l.baselines()) == 0 {
		return
	}
	for i, p := range m.Placements {
		m.Sets[i].Baseline = l.baselineFor(l.baselineName(p), p)
	}
}

func (l *Layout) baselineFor(name string, p Placement) *placement.Baseline {
	m := l.baselines().find(name)
	if m == nil {
		return nil
	}
	baseline := &placement.Baseline{Usable: float64(m.Usable), Quorum: m.Quorum, Data: m.Data}
	if n := len(p.Groups); name == defaultBaseline {
		baseline.IgnoresSpace = l.DefaultErasure != nil
		baseline.IsConfined = foci.Quorum.Need(n) == n && n < min(l.Automatic.Replicas, l.countDisks(l.mayGainSlots))
	}
	return baseline
}

// ErrCostsSpace means that only an operator may choose more replicas.
var ErrCostsSpace = errors.New("the usable space would shrink by more than a tenth")

// AdmitDefaults checks a proposed list of default groups against the baseline of the default groups. The model must
// include that list. It fails if the baseline forbids so many replicas. With a default code, the default groups hold
// little data, so they may always grow.
func (m *Model) AdmitDefaults(l *Layout, target Placement) error {
	m.Sets[m.SetOf(target)].Baseline = l.baselineFor(defaultBaseline, target)
	baseline, present := l.baselines().find(defaultBaseline), l.TargetOf("")
	if baseline == nil || len(target.Groups) <= max(baseline.Replicas, len(present.Groups)) || l.DefaultErasure != nil {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(m.Placements), func(p Placement) bool { return p.Equal(present) || p.Equal(target) })
	grown, err := m.Outcome(append(kept, target)...)
	now := m.Usable(present)
	if err == nil && grown.Usable(target) < min(now, placement.KeptSpace*cmp.Or(float64(baseline.Usable), now)) {
		return ErrCostsSpace
	}
	return nil
}

// RecordBaselines raises the baselines to those of a final placement. It returns nil if the baselines stay as they are.
func (ed HealingEditor) RecordBaselines(m *Model) (*Layout, error) {
	l := ed.base
	if slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.IsMain() && (b.Size == 0 || b.Leaving) }) {
		return nil, nil
	}
	baselines, isUsed := l.baselines(), map[string]bool{}
	for _, p := range m.Placements {
		if name := l.baselineName(p); !isUsed[name] {
			baselines, isUsed[name] = baselines.raised(name, m, p), true
		}
	}
	baselines = slices.DeleteFunc(baselines, func(m Baseline) bool { return !isUsed[m.Redundancy] })
	if slices.Equal(baselines, l.baselines()) {
		return nil, nil
	}
	return ed.edit(func(next draft) error {
		next.setBaselines(baselines)
		return nil
	})
}
