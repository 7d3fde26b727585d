package healing

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// Decision is the result of a step.
type Decision struct {
	Action      *Action       // Action is the next change of the layout, or nil.
	Waits       []Wait        // Waits explains every problem that healing is not working on.
	Maintenance []Maintenance // Maintenance lists the maintenance entries, each with its remaining time.
	IsPlaced    bool          // IsPlaced means that automatic placement has nothing left to do.
}

// Kind is the kind of an [Action].
type Kind string

// The kinds of actions.
const (
	Rebuild       Kind = "rebuild"        // Copy the ranges of a failed backend to other disks.
	Retire        Kind = "retire"         // Copy the ranges of a backend that still serves to other disks.
	Keep          Kind = "keep"           // End the rebuild of a backend that works again.
	Abandon       Kind = "abandon"        // Take a move away from a target that has failed or is full.
	Refill        Kind = "refill"         // Fill a blank disk with the ranges of its predecessor.
	TakeBack      Kind = "take-back"      // Give vacant backends a share of their group again.
	Hold          Kind = "hold"           // Stop moves from switching.
	Release       Kind = "release"        // Let held moves switch.
	ReplaceKeeper Kind = "replace-keeper" // Appoint another keeper in place of a node that is down.

	Balance    Kind = "balance"     // Start a round of moves between planned disks.
	Regroup    Kind = "regroup"     // Change the number of default groups.
	Record     Kind = "record"      // Record the sizes of disks and the places of nodes.
	Baseline   Kind = "mark"        // Record the space and the tolerances of a final placement as its baseline.
	DropGroups Kind = "drop-groups" // Take the unused planned groups off the ring.

	EndMaintenance     Kind = "end-maintenance"     // Remove a maintenance entry that has expired.
	ShortenMaintenance Kind = "shorten-maintenance" // Store the remaining time of a maintenance entry.
)

// Action is one change of the layout.
type Action struct {
	Kind Kind
	// Backends has several entries only for TakeBack, Hold, Release and a batch. It is empty unless the action concerns backends.
	Backends []foci.BackendID
	Node     foci.NodeID // Node is the node of the first backend, the keeper to replace, or the node in maintenance.
	Text     string      // Text states the action and its reason.

	Failure               // Failure is set for Rebuild, Retire and Abandon.
	Left    time.Duration // Left is the remaining time, for ShortenMaintenance.
	// Targets lists the backends that may receive ranges, for Rebuild, Retire and Abandon.
	Targets []foci.BackendID
	// Batch lists all planned backends for which the action is due. The planner calls [Action.Include] for each of
	// these backends that its plan covers.
	Batch   []Subject
	Updates []int // Updates holds indexes into [Cluster.Updates], for Record.

	isBalancing bool // isBalancing means that Hold or Release applies to moves for placement, not to a repair.
}

// Failure says why a backend gives up its ranges.
type Failure struct {
	Cause     Cause
	IsRetired bool // IsRetired means that the disk must not be taken back.
	IsRelapse bool // IsRelapse means that the backend's previous failure was recent.
}

// Subject is a member of a batch.
type Subject struct {
	ID foci.BackendID
	Failure
}

// Include adds a backend to the action.
func (a *Action) Include(id foci.BackendID) {
	if !slices.Contains(a.Backends, id) {
		a.Backends = append(a.Backends, id)
	}
}

// describe makes b the subject of the action. The problem argument states b's condition, and the remedy argument states the action.
func (a *Action) describe(b *Backend, problem, remedy string) {
	a.Backends, a.Node, a.Text = []foci.BackendID{b.ID}, b.Node.ID, problem+": "+remedy
}

// String returns the action and its reason.
func (a *Action) String() string { return a.Text }

// IsRoutine reports whether the action is only bookkeeping, which needs no event in the history and no alert.
func (a *Action) IsRoutine() bool {
	return a.Kind == ShortenMaintenance || a.Kind == Record || a.Kind == Baseline || a.Kind == DropGroups
}

// IsPlacement reports whether the action follows from an operator's request instead of a failure, and so needs no alert.
func (a *Action) IsPlacement() bool { return a.Kind == Balance || a.Kind == Regroup || a.isBalancing }

// Reason says why healing waits.
type Reason string

// The reasons to wait.
const (
	Delay         Reason = "delay"          // The failure has not lasted long enough.
	Settling      Reason = "settling"       // A disk has returned, and must first work for a while.
	Busy          Reason = "busy"           // Another change must finish first.
	InRecovery    Reason = "recovering"     // A backend will serve again without help.
	OutOfQuorum   Reason = "out-of-quorum"  // A node with intact disks needs an operator; see [Trouble].
	InMaintenance Reason = "maintenance"    // The node or the cluster is in maintenance.
	Disabled      Reason = "disabled"       // Healing is off.
	Canceled      Reason = "canceled"       // An operator has canceled the move.
	Outage        Reason = "outage"         // Too many nodes or disks have failed together.
	NoTarget      Reason = "no-target"      // The group has no other working disk.
	NoRoom        Reason = "no-room"        // The data does not fit.
	NoSources     Reason = "no-sources"     // The surviving replicas cannot rebuild all the data.
	NoQuorum      Reason = "no-quorum"      // The other groups have no quorum without the present owner.
	LessTolerance Reason = "less-tolerance" // The change would lower the number of failures that a bucket survives.
	NoDisk        Reason = "no-disk"        // The ranges are rebuilt, and the backend waits for its node or for a new disk.
	Refused       Reason = "refused"        // The layout does not allow the change.
)

// EndsByItself reports whether a wait usually ends without an operator or a repair.
func (r Reason) EndsByItself() bool {
	return r == Delay || r == Settling || r == Busy || r == InRecovery || r == InMaintenance
}

// Wait is a decision not to act on a problem.
type Wait struct {
	Reason  Reason
	Backend foci.BackendID // Backend is zero if the wait concerns all backends of a node.
	Group   foci.Group     // Group is the group of Backend.
	Node    foci.NodeID    // Node is zero if the wait concerns automatic placement.
	Left    time.Duration  // Left is the remaining time of a Delay or of Settling.
	Text    string         // Text states the problem and the reason. It does not change while the wait lasts.
	Fix     remedy.Steps   // Fix says what the operator can do. It is empty if nothing is needed.
}

// Obstacle says why an action is impossible or unsafe.
type Obstacle struct {
	Reason Reason
	Text   string
	Fix    remedy.Steps
}

// Planner evaluates actions against the ring, the buckets and the free space.
type Planner interface {
	// Plan prepares an action. It returns an obstacle if the action is impossible, or would violate invariant 1, 2, 4 or 6.
	// A step does not call Plan again after a success.
	Plan(*Action) *Obstacle
	// CheckSwitch returns an obstacle if the switch of the move to a backend would violate invariant 1 or 6.
	CheckSwitch(target foci.BackendID) *Obstacle
	// NextTask returns the next step of automatic placement, which is zero if the placement is final or moves are under
	// way. It assumes that the given lost backends will not return, and lets only the given target disks gain ranges.
	NextTask(lost, targets []foci.BackendID) Task
	// HasSpareGroup reports whether all buckets of a group have a quorum without that group when the other groups work.
	HasSpareGroup(foci.Group) bool
}
