package doctor

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Finding describes one problem and its remedy. Programs act on Code, Subject, Severity and Steps, and only display the
// texts. [New] builds a finding.
type Finding struct {
	Code     Code     `json:"code"`
	Severity Severity `json:"severity"`
	Subject  Subject  `json:"subject"`
	Kind     Kind     `json:"kind"`
	Thing    string   `json:"thing"` // Thing is the subject as text.
	Why      string   `json:"why"`
	// Remedy is the text of all steps. [Finding.SetSteps] keeps the two fields equal.
	Remedy string       `json:"remedy"`
	Steps  remedy.Steps `json:"steps,omitempty"`
	// Detail is a node's own description of the problem, which may use internal names.
	Detail string `json:"detail,omitempty"`
	// ID names the finding's risks in foci doctor accept; see [Finding.ApplyAcceptance].
	ID string `json:"id,omitempty"`
	// Accepted reports that the finding is a note because an operator has accepted it.
	Accepted bool `json:"accepted,omitempty"`

	// Risks is empty unless an operator may accept the finding as deliberate. The finding is a note only while all of
	// its risks are accepted. When the problem gets worse, the check must therefore add a risk, so that the finding is
	// reported again.
	Risks []Risk `json:"-"`
	// MayNameObjects reports that Why quotes an error that can contain the key of an object.
	MayNameObjects bool `json:"-"`
	// Scope names the facts that the finding comes from. [Observation.Diagnose] sets it.
	Scope string `json:"-"`

	// variant separates the findings that have the same code and subject.
	variant string
	// wait is the reason why healing is waiting, if the finding reports such a reason. Otherwise it is zero.
	wait topology.HealingWait
	// isShared reports that the finding stands for several disks, of which the subject is only the first.
	isShared bool
	// awaitsMoves reports that automatic placement is expected to end the finding.
	awaitsMoves bool
}

// Severity says how urgent a finding is.
type Severity string

// The values of [Severity].
const (
	Note     Severity = "note"     // A note needs no action. It changes neither the health nor an exit status, and sends no alert.
	Warning  Severity = "warning"  // The problem needs attention.
	Critical Severity = "critical" // The problem contributes to failing reads or writes.
)

// Subject is the part of the cluster that a finding is about.
type Subject struct {
	// Type is a noun, such as "cluster", "node", "disk" or "bucket".
	Type string `json:"type"`
	// Name is the path of a disk or a directory. It is empty for the cluster, a node, and the default redundancy.
	Name string `json:"name,omitempty"`
	// Node names the node that is the subject, or that owns the subject.
	Node string         `json:"node,omitempty"`
	Disk foci.BackendID `json:"disk,omitzero"`
}

// The values of [Subject.Type] that programs refer to.
const (
	OfCluster   = "cluster"
	OfNode      = "node"
	OfDisk      = "disk"
	OfDirectory = "directory"
	OfBucket    = "bucket"
)

var cluster = Subject{Type: OfCluster}

func named(noun, name string) Subject { return Subject{Type: noun, Name: name} }
func nodeNamed(name string) Subject   { return Subject{Type: OfNode, Node: name} }

func diskOf(n *peer.NodeStatus, b *report.BackendReport) Subject {
	return Subject{Type: OfDisk, Name: b.Dir, Node: n.Name, Disk: b.ID}
}

// diskWithID returns the subject for a disk. The subject has no path unless the disk's node has reported the disk.
func diskWithID(nodes []peer.NodeStatus, node string, id foci.BackendID) Subject {
	for n := range topology.Responding(nodes) {
		if n.Name != node {
			continue
		}
		for _, all := range [][]report.BackendReport{n.Node.Backends, n.Vacant} {
			for j := range all {
				if all[j].ID == id {
					return diskOf(n, &all[j])
				}
			}
		}
	}
	return Subject{Type: OfDisk, Node: node, Disk: id}
}

// String returns the name by which an operator knows the subject.
func (s Subject) String() string {
	switch {
	case s.Type == OfDisk && s.Name == "":
		return s.Node + " " + s.Disk.Short()
	case s.Node != "":
		return strings.TrimSpace(s.Node + " " + s.Name)
	}
	return strings.TrimSpace(s.Type + " " + s.Name)
}

// These short names keep the steps of this package readable.
var (
	do, lose = remedy.Do, remedy.Lose
	run, see = remedy.Run, remedy.See
	word     = remedy.Word
)

// New returns a warning. The first step is the recommended step.
func New(code Code, subject Subject, why string, steps ...remedy.Step) Finding {
	f := Finding{Code: code, Severity: Warning, Subject: subject, Kind: code.entry().Kind, Thing: subject.String(), Why: why}
	f.SetSteps(steps...)
	return f
}

// note is like [New] for a note.
func note(code Code, subject Subject, why string, steps ...remedy.Step) Finding {
	f := New(code, subject, why, steps...)
	f.Severity = Note
	return f
}

// noteIf makes the finding a note if the condition holds.
func (f *Finding) noteIf(condition bool) {
	if condition {
		f.Severity = Note
	}
}

// IsNote reports whether the finding needs no action.
func (f *Finding) IsNote() bool { return f.Severity == Note }

// SetSteps replaces the remedy.
func (f *Finding) SetSteps(steps ...remedy.Step) {
	f.Steps = steps
	f.Remedy = f.Steps.String()
}

// MarkedText returns a step as plain text, which begins with a warning if the step loses data.
func MarkedText(step remedy.Step) string {
	if step.LosesData {
		return "[loses data] " + step.Text
	}
	return step.Text
}

// addSteps appends options. It never writes to the existing slice, because copies of the finding share that slice.
func (f *Finding) addSteps(steps ...remedy.Step) {
	f.SetSteps(append(f.Steps[:len(f.Steps):len(f.Steps)], steps...)...)
}

// setFirstStep replaces the recommended step, and keeps the options.
func (f *Finding) setFirstStep(step remedy.Step) {
	f.SetSteps(append(remedy.Steps{step}, f.Steps[1:]...)...)
}

// qualified returns the finding with a word that separates it from the subject's other findings.
func (f Finding) qualified(variant string) Finding {
	f.variant, f.Thing = variant, f.Thing+" ("+variant+")"
	return f
}

// Key identifies the problem. The key stays the same while the problem lasts, although the texts change.
func (f *Finding) Key() string {
	s := f.Subject
	if f.isShared {
		s = cluster
	} else if s.Type == OfDisk { // The path is unknown while the disk's node is down.
		s.Name = s.Disk.String()
	}
	return strings.Join([]string{string(f.Code), s.Type, s.Node, s.Name, f.variant}, "|")
}

// Line returns the finding without its remedy.
func (f *Finding) Line() string {
	line := string(f.Kind) + ": " + f.Thing + ": " + f.Why
	if f.Accepted {
		return "accepted: " + line
	}
	return line
}
