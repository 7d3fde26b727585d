package topology

import (
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
)

// These are the values of [LayoutChange.Placement].
const (
	PlacementAutomatic = "automatic" // Foci assigns the data to the disks.
	PlacementManual    = "manual"    // The operator gives each backend a group and a weight.
)

// Disks is like [LayoutStatus.AllBackends], but has only one entry for each disk of an automatic cluster.
func (l *LayoutStatus) Disks() []LayoutBackend {
	return slices.DeleteFunc(l.AllBackends(), func(b LayoutBackend) bool { return l.Automatic && !b.Disk.IsZero() && b.Disk != b.ID })
}

// addDiskFields copies the fields of automatic placement to a request. It refuses combinations, because a node would
// ignore the limits beside Cancel, and the other changes beside a conditional switch of the placement.
func (ch *LayoutChange) addDiskFields(q *status.ChangeRequest) error {
	q.Limits, q.AcceptLower = ch.Limits, ch.AcceptLower
	switch {
	case slices.ContainsFunc(ch.AddBackends, func(b NewBackend) bool { return b.Group != 0 && b.Limit != 0 }):
		return foci.Errorf(foci.Invalid, "a backend with a group cannot have a limit: omit the group or the limit")
	case len(ch.Limits) > 0 && !reflect.DeepEqual(*ch, LayoutChange{Limits: ch.Limits, AcceptLower: ch.AcceptLower, IfEpoch: ch.IfEpoch, Why: ch.Why}):
		return foci.Errorf(foci.Invalid, "Limits cannot be combined with other changes")
	case ch.Placement == "":
		return nil
	case ch.Placement != PlacementAutomatic && ch.Placement != PlacementManual:
		return foci.Errorf(foci.Invalid, "placement %q: want %s or %s", foci.Clip(ch.Placement), PlacementAutomatic, PlacementManual)
	case !reflect.DeepEqual(*ch, LayoutChange{Placement: ch.Placement, IfEpoch: ch.IfEpoch, Why: ch.Why}):
		return foci.Errorf(foci.Invalid, "Placement cannot be combined with other changes")
	}
	q.Automatic = new(ch.Placement == PlacementAutomatic)
	return nil
}
