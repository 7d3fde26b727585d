package doctor

import (
	"fmt"
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// NoRebuild is the kind of finding for a working disk that healing could not rebuild after a failure.
const NoRebuild Kind = "no rebuild"

const (
	whyNoSpare = "without a spare disk, healing has nowhere to rebuild a failed disk"
	whyNoCopy  = "a failed disk is not rebuilt, because a bucket has too few copies on other disks"
)

// Rebuilds returns a finding for each group that has outgrown its room for a rebuild. The groups that were set up
// without a spare disk share a note, and so do the groups that hold the only copy of a bucket.
func Rebuilds(s *client.HealingStatus) (found []Finding) {
	var noSpare, noCopy []foci.Group
	for _, g := range s.Gaps {
		reason := healing.Reason(g.Reason)
		switch lacksDisk := reason == healing.NoTarget || reason == healing.LessTolerance; {
		case g.Group == 0 && lacksDisk:
			found = append(found, Finding{Kind: NoRebuild, Thing: "cluster", Why: whyNoSpare, Remedy: "preferably on another machine, " + addRoom("NODE", addFlags(0)), Note: true})
		case g.Group == 0 && reason == healing.NoSources:
			found = append(found, Finding{Kind: NoRebuild, Thing: "cluster", Why: whyNoCopy, Remedy: "give each bucket several replicas, and each disk its own file system: see foci bucket ls", Note: true})
		case lacksDisk:
			noSpare = append(noSpare, g.Group)
		case reason == healing.NoSources:
			noCopy = append(noCopy, g.Group)
		default:
			found = append(found, outgrownGroup(g))
		}
	}
	note := func(groups []foci.Group, why, remedy string) {
		thing := "group "
		if len(groups) > 1 {
			thing = "groups "
		}
		if len(groups) > 0 {
			found = append(found, Finding{Kind: NoRebuild, Thing: thing + layout.GroupList(groups), Why: why, Remedy: remedy, Note: true})
		}
	}
	note(noSpare, whyNoSpare, "on a machine that has no other group, "+addRoom("NODE", "--group GROUP --dir DIR --wait"))
	note(noCopy, whyNoCopy, "store each bucket in several groups that share no disk: see foci bucket ls")
	return found
}

func outgrownGroup(g client.HealingGap) Finding {
	thing, _ := ownerOf(g.Group)
	remedy := addRoom(g.Node, addFlags(g.Group))
	if g.Excess > 0 {
		remedy += fmt.Sprintf("; or delete at least %.0f%% of the data, and free its space with foci gc --wait", math.Ceil(100*g.Excess))
	}
	return Finding{
		Kind: NoRebuild, Thing: thing, Remedy: remedy, Risks: []string{"a failed disk of " + thing + " is not rebuilt"},
		Why: fmt.Sprintf("healing could not rebuild backend %s of node %s if its disk failed: %s", g.Backend.Short(), g.Node, g.Why),
	}
}

func addRoom(node, flags string) string {
	return fmt.Sprintf("add a spare disk with foci backend add %s %s", node, flags)
}
