package healing

import (
	"time"

	"github.com/foci-store/foci"
)

// Decision is the result of a step.
type Decision struct {
	Action      *Action       // Action is the next change of the layout, or nil.
	Waits       []Wait        // Waits explains every problem that healing is not working on.
	Maintenance []Maintenance // Maintenance lists the entries with the time that is left now.
}

// Kind is the kind of an [Action].
type Kind string

// The kinds of actions.
const (
	Rebuild       Kind = "rebuild"        // Copy the ranges of a failed backend to the rest of its group.
	Retire        Kind = "retire"         // Copy the ranges of a backend that still serves to the rest of its group.
	Keep          Kind = "keep"           // End the rebuild of a backend that works again.
	Abandon       Kind = "abandon"        // Take a move away from a target that has failed or is full.
	Refill        Kind = "refill"         // Fill a blank disk with the ranges of its predecessor.
	TakeBack      Kind = "take-back"      // Give vacant backends a share of their group again.
	Hold          Kind = "hold"           // Stop moves from switching.
	Release       Kind = "release"        // Let held moves switch.
	ReplaceKeeper Kind = "replace-keeper" // Appoint another keeper in place of a node that is down.

	EndMaintenance     Kind = "end-maintenance"     // Remove a maintenance entry that has expired.
	ShortenMaintenance Kind = "shorten-maintenance" // Store the remaining time of a maintenance entry.
)

// Action is one change of the layout.
type Action struct {
	Kind Kind
	// Backends has several entries only for TakeBack, Hold and Release. It is empty for the actions that concern a node.
	Backends []foci.BackendID
	Node     foci.NodeID // Node is the node of the first backend, the keeper to replace, or the node in maintenance.
	Text     string      // Text states the action and its reason.

	Cause     Cause         // Cause is set for Rebuild, Retire and Abandon.
	IsRetired bool          // IsRetired means that the disk must not be taken back.
	IsRelapse bool          // IsRelapse means that the backend's previous failure was recent.
	Left      time.Duration // Left is the remaining time, for ShortenMaintenance.
	// Targets lists the backends that may receive ranges, for Rebuild, Retire and Abandon.
	Targets []foci.BackendID
}

// describe makes b the subject of the action. The problem argument states b's condition, and the remedy argument states the action.
func (a *Action) describe(b *Backend, problem, remedy string) {
	a.Backends, a.Node, a.Text = []foci.BackendID{b.ID}, b.Node.ID, problem+": "+remedy
}

// String returns the action and its reason.
func (a *Action) String() string { return a.Text }

// IsRoutine reports whether the action is only bookkeeping, which needs no event in the history and no alert.
func (a *Action) IsRoutine() bool { return a.Kind == ShortenMaintenance }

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
	Node    foci.NodeID
	Left    time.Duration // Left is the remaining time of a Delay or of Settling.
	Text    string        // Text states the problem and the reason. It does not change while the wait lasts.
	Fix     string        // Fix says what the operator can do. It is empty if nothing is needed.
}

// Obstacle says why an action is impossible or unsafe.
type Obstacle struct {
	Reason    Reason
	Text, Fix string
}

// Planner evaluates actions against the ring, the buckets and the free space.
type Planner interface {
	// Plan prepares an action. It returns an obstacle if the action is impossible, or would violate invariant 1, 2, 4 or 6.
	// A step does not call Plan again after a success.
	Plan(*Action) *Obstacle
	// KeepsQuorum reports whether the move to a backend can switch without violating invariant 6.
	KeepsQuorum(target foci.BackendID) bool
	// HasSpareGroup reports whether all buckets of a group have a quorum without that group when the other groups work.
	HasSpareGroup(foci.Group) bool
}
