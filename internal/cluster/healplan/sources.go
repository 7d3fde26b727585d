package healplan

import (
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// noSources returns the obstacle for a move that lacks sources: the given owners cannot supply its ranges for the
// buckets on the given groups. The remedy first lists the ways that lose nothing. Healing never accepts a loss, so the
// remedy ends with the command with which an operator accepts the loss.
func (p *planner) noSources(groups []foci.Group, owners []ring.Member) *healing.Obstacle {
	var ways []string
	add := func(b *healing.Backend) {
		if way := wayBack(b); way != "" && !slices.Contains(ways, way) {
			ways = append(ways, way)
		}
	}
	resort, data := remedy.Steps(nil), "data of the buckets on groups "+layout.GroupList(groups)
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
		Fix:    append(remedy.Only("to lose nothing, %s", strings.Join(ways, ", or ")), resort...),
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

// lastResort returns the step that gives up a backend's data, or nil if that data is not missing.
func lastResort(b *healing.Backend) remedy.Steps {
	first, command := "", remedy.Run("foci disk refill %s --accept-loss", b.DiskID().Short())
	switch {
	case b.Stage == healing.Vacant:
		return nil
	case !b.Node.IsUp:
		first, command = "keep the node stopped, and ", remedy.Run("foci node remove %s --accept-loss", b.Node.Name)
		if !b.IsPlanned {
			first = "keep the node stopped, make sure that each of its groups has a working node, and "
		}
	case b.Disk.State == healing.Failed:
		first = "mount a blank disk in its place, and "
	case b.Disk.State != healing.Blank && b.Disk.State != healing.Emptied:
		return nil
	}
	return remedy.Steps{remedy.Lose("only if that is impossible, %sgive up the data that the working disks lack with %v; do not erase the old disks", first, command)}
}
