package healplan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/ring"
)

// noSources returns the obstacle for ranges that the given owners cannot supply to the buckets on some groups. The remedy
// first lists the ways that lose nothing. Healing never accepts a loss, so the remedy ends with the operator's command for that.
func (p *planner) noSources(groups []foci.Group, owners []ring.Member) *healing.Obstacle {
	var ways []string
	add := func(b *healing.Backend) {
		if way := wayBack(b); way != "" && !slices.Contains(ways, way) {
			ways = append(ways, way)
		}
	}
	resort, data := "", "data of the buckets on groups "+layout.GroupList(groups)
	if p.subject != nil {
		add(p.subject)
		resort = lastResort(p.subject)
	}
	if p.subject == nil || p.subject.IsPlanned {
		data = "of the data"
	}
	for _, o := range owners {
		if b := p.backends[o.Backend]; b != nil && slices.Contains(groups, o.Group) {
			add(b)
		}
	}
	if len(ways) == 0 {
		ways = []string{"bring the failed nodes and disks back"}
	}
	return &healing.Obstacle{
		Reason: healing.NoSources,
		Text:   "the working replicas cannot rebuild all " + data,
		Fix:    "to lose nothing, " + strings.Join(ways, ", or ") + resort,
	}
}

// wayBack says how a backend becomes a source again. It returns "" if the backend is a source, or has no data.
func wayBack(b *healing.Backend) string {
	switch state := b.Disk.State; {
	case b.Stage == healing.Vacant:
		return ""
	case b.Node.Trouble != "":
		return "repair node " + b.Node.Name
	case !b.Node.IsUp:
		return "start node " + b.Node.Name
	case b.IsPlanned && b.IsAbsent():
		return "mount the old " + b.String() + " again"
	case state == healing.Failed, state == healing.Blank:
		return "mount the old disk of " + b.String() + " again"
	case state == healing.Recovering, b.Disk.LacksShards:
		return "let " + b.String() + " finish its recovery"
	case b.Move != nil && b.Move.IsSwitched && !b.Move.IsAccepted:
		return "let the move to " + b.String() + " finish unless it is stuck"
	}
	return ""
}

// lastResort returns the end of a remedy that gives up a backend's data, or "" if that data is not missing.
func lastResort(b *healing.Backend) string {
	const (
		onlyIf = "; only if that is impossible, "
		giveUp = "give up the data that the working disks lack with foci "
		keep   = " --accept-loss; do not erase the old disks"
	)
	id := cmp.Or(b.Main, b).ID.Short()
	switch {
	case b.Stage == healing.Vacant:
		return ""
	case !b.Node.IsUp && b.IsPlanned:
		return onlyIf + "keep the node stopped, and " + giveUp + "node remove " + b.Node.Name + keep
	case !b.Node.IsUp:
		return onlyIf + "keep the node stopped, make sure that each of its groups has a working node, and " + giveUp + "node remove " + b.Node.Name + keep
	case b.Disk.State == healing.Failed:
		return onlyIf + "mount a blank disk in the backend's place, and " + giveUp + "backend refill " + id + keep
	case b.Disk.State == healing.Blank, b.Disk.State == healing.Emptied:
		return onlyIf + giveUp + "backend refill " + id + keep
	}
	return ""
}
