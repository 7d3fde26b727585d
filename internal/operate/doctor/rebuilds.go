package doctor

import (
	"fmt"
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

const (
	whyNoSpare = "without a spare disk, healing has nowhere to rebuild a failed disk"
	whyNoCopy  = "a failed disk is not rebuilt, because a bucket has too few copies on other disks"
)

// Rebuilds returns a finding for each group that holds too much data to leave room for a rebuild. One note covers all
// groups that were set up without a spare disk. Another note covers all groups that hold the only copy of a bucket.
func Rebuilds(s *topology.HealingStatus) (found []Finding) {
	var noSpare, noCopy []foci.Group
	for _, g := range s.Gaps {
		reason := healing.Reason(g.Reason)
		switch lacksDisk := reason == healing.NoTarget || reason == healing.LessTolerance; {
		case g.Group == 0 && lacksDisk:
			found = append(found, note(NoRoomToRebuild, cluster, whyNoSpare, do("preferably on another machine, %v", addSpare(addDisk("NODE", 0)))))
		case g.Group == 0 && reason == healing.NoSources:
			found = append(found, note(NoRoomToRebuild, cluster, whyNoCopy, do("give each bucket several replicas, and each disk its own file system: see %v", see("foci bucket ls"))))
		case lacksDisk:
			noSpare = append(noSpare, g.Group)
		case reason == healing.NoSources:
			noCopy = append(noCopy, g.Group)
		default:
			found = append(found, outgrownGroup(g))
		}
	}
	addNote := func(groups []foci.Group, why string, step remedy.Step) {
		noun := "group"
		if len(groups) > 1 {
			noun = "groups"
		}
		if len(groups) > 0 {
			found = append(found, note(NoRoomToRebuild, named(noun, layout.GroupList(groups)), why, step))
		}
	}
	addNote(noSpare, whyNoSpare, do("on a machine that has no other group, %v", addSpare(addToSomeGroup)))
	addNote(noCopy, whyNoCopy, do("store each bucket in several groups that share no disk: see %v", see("foci bucket ls")))
	return found
}

const addToSomeGroup remedy.Command = "foci disk add NODE --group GROUP --dir DIR --wait"

func outgrownGroup(g topology.HealingGap) Finding {
	owner := ownerOf(g.Group)
	f := New(NoRoomToRebuild, owner, fmt.Sprintf("healing could not rebuild disk %s of node %s if that disk failed: %s", g.Backend.Short(), g.Node, g.Why),
		addSpare(addDisk(g.Node, g.Group)))
	if g.Excess > 0 {
		f.addSteps(lose("or delete at least %.0f%% of the data, and free its space with %v", math.Ceil(100*g.Excess), collectGarbage))
	}
	f.Risks = []Risk{riskNoRebuild.of(owner)}
	return f
}

func addSpare(command remedy.Command) remedy.Step { return do("add a spare disk with %v", command) }
