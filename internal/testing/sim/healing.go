package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// Heals can be added to a seed below [Versions], to such a seed with [Regroups], or to a seed of [Codes]. The run then has
// several disks in each group, and only automatic healing repairs them.
const Heals = 2 * Refills

// The periods of a run with healing, in virtual time.
const (
	healingTime = 3500 * time.Millisecond // healingTime is how long new faults are injected.
	pollPeriod  = 50 * time.Millisecond
	diskDelay   = 5 * pollPeriod
	nodeDelay   = 12 * pollPeriod
	// keeperSpeedup is the factor by which the keepers' clocks run faster than virtual time, so that healing sees delays of minutes.
	keeperSpeedup = 1000
)

// healingPolicy is the policy of all runs.
var healingPolicy = production.HealingPolicy{
	Enabled: true, DiskDelay: diskDelay * keeperSpeedup, NodeDelay: nodeDelay * keeperSpeedup, Margin: production.DefaultMargin,
}

// The mutants of healing. Package mutant describes them.
const (
	HealingAcceptsLoss     = Mutant(mutant.HealingAcceptsLoss)
	HealingLowersTolerance = Mutant(mutant.HealingLowersTolerance)
	HealingWithoutSources  = Mutant(mutant.HealingWithoutSources)
	HealingIgnoresOneGroup = Mutant(mutant.HealingIgnoresOneGroup)
	HealingDisownsEarly    = Mutant(mutant.HealingDisownsEarly)
	HealingFillsDisk       = Mutant(mutant.HealingFillsDisk)
	HealingDuringOutage    = Mutant(mutant.HealingDuringOutage)
	HealingBreaksQuorum    = Mutant(mutant.HealingBreaksQuorum)
	HealingWaitsSilently   = Mutant(mutant.HealingWaitsSilently)
)

// HealingMutants lists the mutants of healing.
var HealingMutants = []Mutant{
	HealingAcceptsLoss, HealingLowersTolerance, HealingWithoutSources, HealingIgnoresOneGroup, HealingDisownsEarly, HealingFillsDisk,
	HealingDuringOutage, HealingBreaksQuorum, HealingWaitsSilently,
}

func init() {
	for _, v := range HealingMutants {
		inCore[v] = []mutant.Name{mutant.Name(v)}
	}
}

// HealingCounts records how often each event of healing occurred.
type HealingCounts struct {
	DisksRebuilt, NodesRebuilt     int // rebuilds that began for a failed disk; rebuilds that began for a disk of a node that is down
	Retirements, RebuildsEnded     int // retirements that began; rebuilds that ended because the disk worked again
	BlanksRefilled, TakenBack      int // blank disks refilled in place; actions that took vacant disks back
	CopiesAbandoned, MergesMoved   int // targets that lost their move before its switch; targets that lost it afterwards
	FullTargets, SwitchesHeld      int // targets that lost their move because they were full; actions that paused moves
	KeepersReplaced, Expired       int // keepers that healing replaced; maintenance entries that expired
	AmidMoves, AmidRegroups        int // rebuilds that began during an operator's move; rebuilds that began during a change of groups
	AmidConversions, CodedRebuilds int // rebuilds that began during a conversion; rebuilds that began in a coded bucket
	NewLeaderActs, StaleActs       int // rebuilds by a leader that was elected after the failure; actions based on outdated reports
	Rescues                        int // moves that finished only because the disk that they replace had returned
	ObsoleteDisks, Relapses        int // returned disks that held a removed object whose tombstone was destroyed; repeated returns
	OutageWaits, RoomWaits         int // steps that waited because of an outage; steps that waited for room
	SourceWaits, QuorumWaits       int // steps that waited for sources; steps that waited for a quorum
	ToleranceWaits, SuspendedWaits int // steps that waited to keep a tolerance; steps that waited for a maintenance
	PowerCuts, Partitions, Flaps   int // faults of each kind
	DisksDestroyed, WritesRefused  int // disks whose data was lost; writes that a full disk refused
	Unattended                     int // runs that had to restore full redundancy after the faults, without a new disk
}

// healingRun holds the state of a run with healing.
//
// The run keeps a layout of the production type, which only the production editors change. All objects of a simulated
// token range are placed at a single token of the production ring, so a simulated layout can be derived from each
// production layout. A simulated node stands for one backend, and a [host] stands for a production node.
type healingRun struct {
	*cluster
	changesGroups bool           // changesGroups reports that the operator changes the groups of the replicated bucket.
	subject       string         // subject names the layout's entry that holds the bucket's placement.
	positions     [ranges]uint64 // positions holds the token of each simulated range.
	hosts         []*host
	drives        []*drive
	byID          map[foci.BackendID]*drive
	groupBytes    float64               // groupBytes is the present size of the data in each group.
	sides         *[2][]engine.Endpoint // sides holds the processes on each side of the present partition, or is nil.
	placing       *placementRun         // placing is nil unless the seed includes [Places].
	places        production.Places
	unreliable    *drive // unreliable is a drive that fails again after each refill. It is nil in most runs.
	births        int    // births counts the disk generations that have been drawn.

	leader      *host // leader is nil while the keepers have no quorum.
	leaderFrom  int   // leaderFrom is the index of the first sample under the current leader.
	samples     []sample
	staleRate   float64 // staleRate is the probability that a keeper misses a report.
	hasFollower bool    // hasFollower reports that a second keeper runs a decider during the faults.
	churns      bool    // churns reports that the leader changes before any delay can pass, even after the faults.

	stage  recoveryStage
	events []healingEvent
	err    error // err is the first violation.
}

// healingEvent is a line of the trace that a violation prints.
type healingEvent struct {
	at    time.Duration
	epoch foci.Epoch
	what  string
	who   fmt.Stringer // who is nil if the event concerns the whole cluster.
}

// begin starts the keepers, the faults and the operator.
func (h *healingRun) begin() {
	h.staleRate, h.churns, h.hasFollower = h.Rand.Float64()*0.6, h.Chance(0.15), true
	if h.placing != nil {
		h.placing.begin()
	}
	h.poll()
	calm := 500 * time.Millisecond
	if h.Chance(0.1) { // Delay the other faults, because rebuilding a disk and taking it back twice takes most of a run.
		h.unreliable, calm = h.drives[h.Rand.IntN(len(h.drives))], healingTime
		h.relapse(h.unreliable)
	}
	h.After(h.UpTo(calm), h.injectFault)
	if h.changesGroups || h.codes {
		h.After(h.UpTo(time.Second), h.changePlacement)
	}
}

// needsFaults reports whether the phase with faults must continue.
func (h *healingRun) needsFaults() bool {
	isShort := h.Now < healingTime || h.Acked < minAcked && h.Now < maxRunTime
	return isShort && h.Ran < maxSteps && h.err == nil && h.coding.err == nil
}

func (h *healingRun) trace(what string, who fmt.Stringer) {
	h.events = append(h.events, healingEvent{h.Now, h.epoch, what, who})
}

// fail records the first violation of a rule, together with the trace and the state of the disks.
func (h *healingRun) fail(rule, format string, args ...any) {
	if h.err != nil {
		return
	}
	l, what := h.newest(), &strings.Builder{}
	fmt.Fprintf(what, "healing, %s: at %v, %s", rule, h.Now, fmt.Sprintf(format, args...))
	for _, e := range h.events {
		fmt.Fprintf(what, "\n%v, epoch %d: %s", e.at.Round(time.Millisecond), e.epoch, e.what)
		if e.who != nil {
			fmt.Fprintf(what, " (%v)", e.who)
		}
	}
	fmt.Fprintf(what, "\ngroups %d, coding %+v, change %+v", l.set, l.coding.scheme, l.full.Regroup)
	if h.coding.blocked != (foci.ID{}) {
		h.describeForms(what, h.coding.blocked)
	}
	for _, d := range h.drives {
		if d.dead {
			continue
		}
		fmt.Fprintf(what, "\n%v: %+v, share %+v, move %+v, vacancy %+v", d, d.sample(), l.shares[d.at], l.full.MoveTo(d.backend), l.full.VacancyOf(d.backend))
	}
	if h.leader != nil {
		for _, w := range h.leader.waits {
			fmt.Fprintf(what, "\nwait: %s", w.Text)
		}
	}
	h.err = &check.Broken{Promise: "D", What: what.String()}
}
