package doctor

import (
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Context holds the facts that relate the findings of different checks to each other.
type Context struct {
	Layout *layout.Snapshot
	// Disks has one report for each disk.
	Disks []peer.NodeStatus
	// Healing is nil if the state of healing is unknown.
	Healing *topology.HealingStatus
	// Usage has the usage of each bucket. It may be nil unless a bucket is versioned.
	Usage map[string]client.Usage
	// IsDataMissing reports that the working disks may lack some data. A disk that has failed, or that healing has
	// given up on, may then hold the only copy.
	IsDataMissing bool
	// Outage says why reads or writes fail, or is empty.
	Outage string
}

// Refine merges the findings that have one cause, adapts their steps to the state of the cluster, and sets their final
// severity.
func (c *Context) Refine(found []Finding) []Finding {
	found = slices.Clone(found)
	for i := range found {
		c.addHealing(&found[i])
		c.fitDeletion(&found[i])
	}
	if c.Layout.IsAutomatic() {
		found = mergeFullDisks(mergeWaits(found))
	}
	isExplained := false
	for i := range found {
		f := &found[i]
		f.ApplyAcceptance(c.Layout.Layout)
		c.addLastResort(f)
		if c.IsDataMissing && slices.Contains([]Kind{FailedDisk, HealingWaits, StuckMove, UnusedGroup}, f.Kind) {
			f.setFirstStep(do("do not erase or discard any disk, even a failed disk, because it may hold the only copy of some data; %v", f.Steps[0]))
		}
		if c.Outage != "" && f.Code.entry().MayStop && !f.IsNote() {
			f.Severity, isExplained = Critical, true
		}
	}
	if c.Outage != "" && !isExplained {
		found = slices.Insert(found, 0, OutageFinding(c.Outage))
	}
	return found
}

// OutageFinding returns the finding for failing reads or writes.
func OutageFinding(why string) Finding {
	f := New(Unavailable, cluster, why, do("follow the remedies of %v; if it shows none, wait for the repairs that %v lists", see("foci doctor"), see("foci status")))
	f.Severity, f.variant = Critical, why
	return f
}

// addLastResort adds the last resort for a failure that leaves an automatic cluster without a majority. Either one of
// two machines does not respond, or the only machine lacks half of its disks.
func (c *Context) addLastResort(f *Finding) {
	switch {
	case !c.Layout.IsAutomatic():
	case f.Code == NodeDown && len(c.Layout.Nodes) == 2:
		f.addSteps(do("if the machine is gone for good, see %v", helpSurvive))
	case f.Code == DiskOut && len(c.Disks) == 1 && c.Disks[0].Node != nil:
		c.adviseWithoutMajority(f, c.Disks[0].Node.Backends)
	}
}

const helpSurvive remedy.Lookup = "foci help survive"

// adviseWithoutMajority replaces the steps that need a change of the layout, which a node without a majority of its
// disks cannot make.
func (c *Context) adviseWithoutMajority(f *Finding, disks []report.BackendReport) {
	all, out, isOut := 0, 0, false
	for i := range disks {
		if c.Layout.IsVacant(disks[i].ID) {
			continue
		}
		all++
		if disks[i].Disk != "" {
			out++
			isOut = isOut || f.Subject.Disk == disks[i].ID
		}
	}
	switch {
	case !isOut || 2*out < all:
	case out < all:
		f.SetSteps(do("mount the original disk, because a refill needs more than half of the disks"), do("if the lost disks are gone for good, see %v", helpSurvive))
	default:
		f.addSteps(lose("if all disks are gone for good, start a new cluster with another --dir, and restore a backup"))
	}
}
