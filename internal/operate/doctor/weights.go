package doctor

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	minUsableFraction = 0.8  // minUsableFraction is the fraction of a group's space that must be usable with the group's weights.
	minWeightChange   = 0.05 // minWeightChange is the smallest relative change that is worth a move.
	maxWeightCommands = 8
)

// weighed is a backend together with its share of the disk's size.
type weighed struct {
	*layout.Backend
	dir  string
	size float64
}

func (w weighed) sizePerWeight() float64 { return w.size / float64(w.Weight) }

// unfitWeights finds the groups in which one disk is full long before the other disks. It skips a group while data
// moves in the group, or while the size of one of its disks is unknown. It also skips the groups that share a file
// system with another group, because no weights of a single group are right for that disk.
func (p *placement) unfitWeights(nodes []peer.NodeStatus) (found []Finding) {
	reports, skipped := topology.ReportsByID(nodes), map[foci.Group]bool{}
	for _, m := range p.Moves {
		skipped[m.Group] = true
	}
	owners := slices.DeleteFunc(slices.Clone(p.Backends), func(b layout.Backend) bool { return len(b.Points) == 0 || len(p.SharedSets(b.Group, b.Group)) == 0 })
	weights, groupOf := map[topology.Volume]float64{}, map[topology.Volume]foci.Group{}
	for _, b := range owners {
		r := cmp.Or(reports[b.ID], new(report.BackendReport))
		v := topology.VolumeOf(r)
		weights[v], groupOf[v] = weights[v]+float64(b.Weight), cmp.Or(groupOf[v], b.Group)
		if r.Growth.Total == 0 || p.IsPlanned(&b) || groupOf[v] != b.Group {
			skipped[b.Group], skipped[groupOf[v]] = true, true
		}
	}
	groups := map[foci.Group][]weighed{}
	for _, b := range owners {
		if r := reports[b.ID]; !skipped[b.Group] { // The backends on one file system divide its size by their weights.
			groups[b.Group] = append(groups[b.Group], weighed{&b, r.Dir, float64(r.Growth.Total) * float64(b.Weight) / weights[topology.VolumeOf(r)]})
		}
	}
	for g := range p.Ring.Groups() {
		if len(groups[g]) > 1 {
			found = append(found, p.weightsOf(g, groups[g])...)
		}
	}
	return found
}

func (p *placement) weightsOf(g foci.Group, backends []weighed) []Finding {
	slices.SortStableFunc(backends, func(a, b weighed) int { return cmp.Compare(b.sizePerWeight(), a.sizePerWeight()) })
	first := backends[len(backends)-1]
	var size, usable float64
	for _, b := range backends {
		size, usable = size+b.size, usable+float64(b.Weight)*first.sizePerWeight()
	}
	if usable >= minUsableFraction*size {
		return nil
	}
	why := fmt.Sprintf("the weights do not fit the sizes of the disks: writes stop at %v of %v, when %s on %s is full",
		display.Size(usable), display.Size(size), first.dir, p.NodeName(first.Node))
	f := New(WeightsUnfit, ownerOf(g), why, weightCommands(backends, first.sizePerWeight()))
	f.Risks = gradedRisks(riskFillsEarly.of(g), int(math.Log2(size/usable)))
	if !p.IsAutomatic() && slices.Contains(p.GroupsOf(""), g) {
		f.addSteps(do("or let the cluster place the data with %v", run("foci layout placement automatic --wait")))
	}
	return []Finding{f}
}

// weightCommands returns the commands that set each backend's weight to its size divided by the unit argument. If that
// unit is the fullest disk's size divided by its weight, the commands only raise weights, and no disk becomes fuller
// than the fullest disk is.
func weightCommands(backends []weighed, unit float64) remedy.Step {
	for _, b := range backends {
		unit = max(unit, b.size/ring.MaxWeight)
	}
	var commands []remedy.Step
	for _, b := range backends {
		if weight := max(1, math.Round(b.size/unit)); math.Abs(weight/float64(b.Weight)-1) > minWeightChange {
			commands = append(commands, do("run %v", run("foci disk weight %s %.0f --wait", b.ID.Short(), weight)))
		}
	}
	if len(commands) > maxWeightCommands {
		commands = append(commands[:maxWeightCommands], do("see %v for the other disks", see("foci doctor")))
	}
	if len(commands) == 0 {
		return do("give the disks higher weights, in proportion to their sizes")
	}
	return inOrder(commands)
}
