package healing

import "github.com/foci-store/foci/internal/protocol/remedy"

// Trouble says why a node that responds cannot serve. The zero value means that the node can serve.
type Trouble string

// The troubles of a node.
const (
	HungDirectory  Trouble = "hung-directory" // The disk of the node's own directory hangs.
	UnsavedLayout  Trouble = "unsaved-layout" // The node's own directory is full or broken.
	TooFewDisks    Trouble = "too-few-disks"  // The only node cannot store a layout on a majority of its disks.
	DivergedLayout Trouble = "diverged-layout"
	WrongClock     Trouble = "wrong-clock"
	NoMasterKey    Trouble = "no-master-key"
)

// troubles holds the description and the remedy of each trouble.
var troubles = map[Trouble]struct {
	text string
	fix  remedy.Steps
}{
	HungDirectory: {"is stuck, because the disk of its own directory hangs", repairDirectory},
	UnsavedLayout: {"is stuck, because it cannot write to its own directory", repairDirectory},
	TooFewDisks: {"is stuck, because at least half of its disks are missing, failed or full", remedy.Steps{
		remedy.Do("bring the disks back"), remedy.Do("if they are gone for good, see %v", remedy.See("foci help survive")),
	}},
	DivergedLayout: {"has a layout that conflicts with the cluster's", remedy.Only("follow the remedy that %v prints for the layout", remedy.See("foci doctor"))},
	WrongClock:     {"has a wrong clock", remedy.Only("set the clock, and run a time service on that machine")},
	NoMasterKey:    {"lacks a master key", remedy.Only("copy the master key file from a node that has the key")},
}

var repairDirectory = remedy.Only("repair the disk of the node's own directory, or free space on that disk")

// IsStuck reports whether a node with this trouble counts as down, because its hardware keeps it from applying layout
// changes.
//
// For any other trouble, healing waits and does not rebuild the node. A clock or a key is corrected much faster than a
// node is rebuilt, and a node with a diverged layout may hold writes that no other node has.
func (t Trouble) IsStuck() bool { return t == HungDirectory || t == UnsavedLayout || t == TooFewDisks }

// absence describes a node that is not up, as the predicate of a sentence.
func (n *Node) absence() string {
	if n.Trouble.IsStuck() {
		return troubles[n.Trouble].text
	}
	return "is down"
}

// isOutOfQuorum reports whether a backend has a working disk, and waits for an operator to correct its node.
func (b *Backend) isOutOfQuorum() bool {
	_, isKnown := troubles[b.Node.Trouble]
	return isKnown && b.Disk.State == Recovering
}

// awaitRecovery records why healing does not rebuild a backend although the backend does not serve.
func (s *step) awaitRecovery(b *Backend) {
	switch {
	case b.isOutOfQuorum():
		t := troubles[b.Node.Trouble]
		text := "node " + b.Node.Name + " " + t.text + ": its disks work, so healing waits until you correct that"
		s.addWait(Wait{Reason: OutOfQuorum, Node: b.Node.ID, Text: text, Fix: t.fix})
	case b.Disk.State != Recovering || b.Stage == Vacant:
	case b.Main != nil && !b.HasRanges && b.Move != nil: // The node is creating the backend.
	case b.Disk.Progress != "":
		s.wait(b, b.String()+" is being opened", &Obstacle{Reason: InRecovery, Text: "healing waits while the recovery makes progress"}, 0)
	default:
		s.wait(b, b.String()+" is recovering", &Obstacle{Reason: InRecovery, Text: "its node expects it to serve again"}, 0)
	}
}
