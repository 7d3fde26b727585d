package layout

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// checkHealing validates the policy, the maintenance entries and the vacancies.
func (v *validator) checkHealing() error {
	for i := range v.Moves {
		m := &v.Moves[i]
		if m.Held && (!m.Healing || m.Switched != 0) {
			return foci.Errorf(foci.Invalid, "move to backend %v: only a copying move of healing can be held", m.To)
		}
	}
	return cmp.Or(v.HealingPolicy().check(), v.checkMaintenance(), v.checkVacancies())
}

func (p HealingPolicy) check() error {
	switch {
	case p.DiskDelay < MinHealingDelay || p.DiskDelay > MaxHealingDelay:
		return foci.Errorf(foci.Invalid, "the disk delay is %v, want %v to %v", p.DiskDelay, MinHealingDelay, MaxHealingDelay)
	case p.NodeDelay < MinHealingDelay || p.NodeDelay > MaxHealingDelay:
		return foci.Errorf(foci.Invalid, "the node delay is %v, want %v to %v", p.NodeDelay, MinHealingDelay, MaxHealingDelay)
	case p.Margin < 1 || p.Margin > MaxMargin:
		return foci.Errorf(foci.Invalid, "the margin is %d%%, want 1%% to %d%%", p.Margin, MaxMargin)
	}
	return nil
}

func (v *validator) checkMaintenance() error {
	seen := make(map[foci.NodeID]bool)
	for _, m := range v.Maintenance {
		switch {
		case seen[m.Node] || !m.Node.IsZero() && !v.knownNodes[m.Node]:
			return foci.Errorf(foci.Invalid, "maintenance of node %v: the node is not in the layout, or is listed twice", m.Node)
		case m.Left <= 0 || m.Left > MaxMaintenance:
			return foci.Errorf(foci.Invalid, "the maintenance lasts %v, want more than 0s and at most %v", m.Left, MaxMaintenance)
		case m.Since == 0 || m.Since > v.Epoch:
			return foci.Errorf(foci.Invalid, "a maintenance began at epoch %d, but the layout has epoch %d", m.Since, v.Epoch)
		}
		seen[m.Node] = true
	}
	return nil
}

func (v *validator) checkVacancies() error {
	if len(v.Vacancies) > foci.MaxBackends {
		return foci.Errorf(foci.TooLarge, "%d vacancies, want at most %d", len(v.Vacancies), foci.MaxBackends)
	}
	members := make(map[foci.BackendID]*Backend, len(v.Backends))
	for i := range v.Backends {
		members[v.Backends[i].ID] = &v.Backends[i]
	}
	seen := make(map[foci.BackendID]bool)
	for i := range v.Vacancies {
		va := &v.Vacancies[i]
		b := members[va.ID]
		switch {
		case va.ID.IsZero() || seen[va.ID] || !v.knownNodes[va.Node] || !v.knownGroups[va.Group] && va.Disk.IsZero():
			return foci.Errorf(foci.Invalid, "vacancy %v: the id is zero or listed twice, or the node or the group is not in the layout", va.ID)
		case va.Weight == 0 || va.Weight > ring.MaxWeight || len(va.Dir) > MaxDirLen || strings.IndexByte(va.Dir, 0) >= 0:
			return foci.Errorf(foci.Invalid, "vacancy %v: weight %d or dir %q is not valid for a backend", va.ID, va.Weight, foci.Clip(va.Dir))
		case !slices.Contains([]VacancyState{Draining, Vacant, Returning, Filled}, va.State):
			return foci.Errorf(foci.Invalid, "vacancy %v: unknown state %q", va.ID, foci.Clip(string(va.State)))
		case !slices.Contains([]Cause{DiskFailed, NodeDown, DiskFailing}, va.Cause):
			return foci.Errorf(foci.Invalid, "vacancy %v: unknown cause %q", va.ID, foci.Clip(string(va.Cause)))
		case (b == nil) != (va.State == Vacant), b != nil && (b.Node != va.Node || b.Group != va.Group):
			return foci.Errorf(foci.Invalid, "vacancy %v: the state %s contradicts the list of backends", va.ID, va.State)
		}
		seen[va.ID] = true
	}
	return nil
}
