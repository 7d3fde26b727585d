package startup

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Action is what the caller does after a plan's writes.
type Action uint8

// These are the actions.
const (
	Start  Action = iota // Start the node.
	Refuse               // Fail with [Plan.Refusal].
	Redeem               // Exchange the invitation for the keys, store both in the node directory, and clear [NodeDir.Namesakes].
	Ask                  // Ask the seeds and the nodes of [Plan.Layout] for the layout, and set [Facts.Response].
	Found                // Generate a key and a layout with one disk for each of [Plan.Fresh], and set [Facts.Founded].
)

// Write is a durable change of the node directory.
type Write uint8

// These are the writes.
const (
	NoteNamesake Write = iota // Add the node's name to [NodeDir.Namesakes].
	NoteFounding              // Set [NodeDir.IsFounder], and generate the first user.
	NoteNew                   // Set [NodeDir.IsNew].
	NoteJoining               // Forget any cluster that the node directory has founded or belonged to.
	NoteAdoption              // Set [NodeDir.LostKeys] to [Plan.LostKeys], and generate the new key.
	SaveKeys
	SaveIdentity // Store the node's ID, and the paths of [Plan.Disks].
	DiscardRaftLog
	SaveLayout
)

// KeySource says which keys the node uses.
type KeySource uint8

// These are the sources.
const (
	StoredKeys KeySource = iota
	GivenKeys
	NewKeys // NewKeys stands for the key that [Found] or [NoteAdoption] generates.
)

// Plan is the result of [Decide].
type Plan struct {
	Action  Action
	Refusal error
	Writes  []Write
	// MayGiveUp lets [Ask] end without a response.
	MayGiveUp bool

	Keys          KeySource
	Cluster, Name string // Cluster is empty for the default name.
	Layout        *Layout

	// IsNew reports that the cluster has never served, so this node may in fact be a member of an older cluster, and
	// may have lost its data.
	IsNew bool
	// Hold is how long the node waits for foreign nodes before it serves clients.
	Hold time.Duration
	// Warning says that the node directory of an existing node is on temporary storage, or is nil.
	Warning error

	Node foci.NodeID // Node is zero for a new node, whose ID the caller generates.
	// IsUnlisted reports that a new, configured node has a name that the layout lacks.
	IsUnlisted bool

	// The fields below concern only named disks.

	// LostKeys is nil unless the node adopts the disks. It then holds the keys that the new key replaces.
	LostKeys Keys

	Disks map[foci.BackendID]Use
	Fresh []string // Fresh lists the empty directories that become further disks.
	// Surplus lists the lost disks of a replaced machine for which the machine has no directory.
	Surplus []foci.BackendID
	Unused  []error // Unused says, for each named directory that the node does not use, why it is not used.
	Loss    *Loss   // Loss is nil except for foci survive.
}

// Use says what the node does about one of its disks.
type Use struct {
	Path string // Path is empty if the disk has no directory.
	// Creates reports that the node creates the disk at Path. Replaces reports that the former directory is lost.
	Creates, Replaces bool
	// Withheld says why the node must not open the disk, even if the disk has a path.
	Withheld error
}

// decision is the state of one call of [Decide].
type decision struct {
	*Facts
	plan Plan
	keys Keys // keys is nil for a new cluster.

	troubles map[*Dir]error // troubles holds the reason for each directory that stays unused.
	// isHidden reports that a named directory is unreadable or unmounted, and may thus hold any of the node's disks.
	isHidden bool
	disputes map[foci.BackendID]error // disputes holds the disks that have several rivals, of which none has all the data of the other rivals.
	// replaces reports that the node takes the place of its namesake, which has lost all its disks.
	replaces bool
}

// errPending ends a decision that needs the result of the plan's action.
var errPending = errors.New("the decision needs more facts")

// Decide returns the next step of a start. It does not modify the facts.
func Decide(f *Facts) Plan {
	d := &decision{Facts: f, troubles: map[*Dir]error{}, disputes: map[foci.BackendID]error{}}
	d.plan.Cluster, d.plan.Node = f.Request.Cluster, f.NodeDir.Node
	steps := []func() error{
		d.checkForeignNode, d.screenDirs, d.checkNodeDir, d.findKeys, d.findLayout, d.adoptNames, d.checkCertificate,
		d.assignDisks, d.planProbation, d.listWrites,
	}
	if f.Request.Kind == Configured {
		steps = []func() error{d.checkForeignNode, d.identify}
	}
	for _, step := range steps {
		switch err := step(); {
		case errors.Is(err, errPending):
			return d.plan
		case errors.Is(err, errNamesake):
			return Plan{Action: Refuse, Refusal: err, Name: d.plan.Name, Writes: []Write{NoteNamesake}}
		case err != nil:
			return Plan{Action: Refuse, Refusal: err}
		}
	}
	return d.plan
}

// listWrites orders the writes of a start. The layout comes last, because a node directory with a layout counts as complete.
func (d *decision) listWrites() error {
	p, hasList := &d.plan, d.Request.Kind == NamedDisks
	if p.LostKeys != nil { // Without NoteAdoption, the next start would refuse the new key, which no disk names yet.
		p.Writes = append(p.Writes, NoteAdoption)
	}
	p.Writes = append(p.Writes, SaveKeys)
	if mutant.On(mutant.LayoutSavedFirst) {
		p.Writes = append(p.Writes, SaveLayout)
	}
	if hasList {
		p.Writes = append(p.Writes, SaveIdentity)
	}
	if p.Layout == d.NodeDir.Layout {
		return nil
	}
	// An older Raft log would contradict the layout. If there are several keepers, the node keeps its log and catches
	// up with the leader.
	if hasList && len(p.Layout.Keepers) == 1 && p.Layout.Keepers[0] == p.Node {
		p.Writes = append(p.Writes, DiscardRaftLog)
	}
	p.Writes = append(p.Writes, SaveLayout)
	return nil
}

// ask ends the decision until the other nodes have been asked. The layout supplies their addresses, and may be nil.
func (d *decision) ask(known *Layout, mayGiveUp bool) error {
	d.plan.Action, d.plan.Layout, d.plan.MayGiveUp, d.plan.Writes = Ask, known, mayGiveUp, []Write{SaveKeys}
	return errPending
}

func invalid(where, msg, fix string) error {
	return &foci.Error{Kind: foci.Invalid, Where: where, Msg: msg, Fix: fix}
}

// withTroubles adds the reasons for the unused directories to an error.
func (d *decision) withTroubles(err error) error { return errors.Join(append(d.unused(), err)...) }

func (d *decision) unused() (all []error) {
	for _, dir := range d.Dirs {
		if err := d.troubles[dir]; err != nil && dir.IsNamed {
			all = append(all, err)
		}
	}
	return all
}
