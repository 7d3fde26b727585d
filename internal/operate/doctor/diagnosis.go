package doctor

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Diagnosis holds the findings of an observation.
type Diagnosis struct {
	Findings []Finding
	// Notes holds the facts that need no action, and the risks that an operator has accepted.
	Notes []Finding
	// Outage says why reads or writes fail, or is empty. The text identifies an alert, so it contains no errors or counts.
	Outage  string
	Skipped []Skipped
	blind   map[string]bool
	// safety is nil in the zero Diagnosis.
	safety *topology.Safety
}

// Skipped describes a check that did not finish.
type Skipped struct {
	Check  string `json:"check"`
	Reason string `json:"reason"`
	// Denied reports that the credential lacks the rights for the check, which is not a fault of the cluster.
	Denied bool `json:"denied,omitempty"`
}

// A scope names the facts that a finding comes from. A scope is blind if its facts are incomplete, so that a problem
// may exist without a finding. Each check, node and disk is a scope, and these constants are the other scopes. The
// empty scope is never blind.
const (
	// NetworkScope is blind unless the network was probed.
	NetworkScope    = "network"
	allNodesScope   = "all nodes"
	diskScopePrefix = "disk "
)

func nodeScope(name string) string      { return "node " + name }
func diskScope(node, dir string) string { return diskScopePrefix + node + " " + dir }

// Diagnose returns the findings, with the findings about unresponsive nodes first.
func (o *Observation) Diagnose() Diagnosis {
	d := Diagnosis{blind: map[string]bool{NetworkScope: o.Network == nil || !o.AllUp(), allNodesScope: !o.AllUp()}}
	found, disks := o.collect(&d), o.disks()
	o.markBlind(&d, disks)
	d.safety = new(o.state().Safety(o.FailureDomains()))
	d.Outage = o.outage(found, d.safety)
	c := Context{Layout: o.Snapshot, Disks: disks, Healing: o.Records.healing, Usage: o.Records.usage, IsDataMissing: o.isDataMissing(), Outage: d.Outage}
	for _, f := range c.Refine(found) {
		f.Why = layout.NameNodes(f.Why, o.Snapshot.Nodes)
		if o.Snapshot.IsAutomatic() {
			f.Why = layout.WithoutNodeIDs(f.Why, o.Snapshot.Nodes)
		}
		if f.IsNote() {
			d.Notes = append(d.Notes, f)
		} else {
			d.Findings = append(d.Findings, f)
		}
	}
	return d
}

// collect returns the findings of all checks with their scopes, and records the skipped checks in d.
func (o *Observation) collect(d *Diagnosis) (all []Finding) {
	add := func(found []Finding, scopeOf func(*Finding) string) {
		for _, f := range found {
			f.Scope = scopeOf(&f)
			all = append(all, f)
		}
	}
	add(o.networkFindings(), func(f *Finding) string {
		if f.Code == NodeDown || f.Code == WrongClock {
			return nodeScope(f.Subject.Node)
		}
		return NetworkScope
	})
	add(Reported(o.Nodes, cmp.Or(o.Layout, &topology.LayoutStatus{Automatic: o.Snapshot.IsAutomatic()}), o.Time), healthScope)
	if o.state().LostEpoch() == 0 {
		add(append(Groups(o.Snapshot, o.Nodes), Hardware(o.Snapshot, o.Nodes)...), func(*Finding) string { return allNodesScope })
	} else { // The advice about groups would be based on a layout that does not describe the disks.
		d.blind[allNodesScope] = true
	}
	if o.Layout == nil {
		d.skip(layoutCheck, cmp.Or(o.LayoutErr, errPending))
	}
	for i, c := range checks {
		r := o.Records.result(i)
		add(r.found, func(*Finding) string { return c.name })
		if r.err != nil {
			d.skip(c.name, r.err)
		}
	}
	if h := o.Records.healing; h != nil && h.Decider == "" { // Without a decider, the waits of healing may be missing or outdated.
		d.blind[healingCheck] = true
	}
	return all
}

// healthScope returns the scope of a finding of [Reported].
func healthScope(f *Finding) string {
	switch s := f.Subject; {
	case f.Kind == Layout, f.Code == MoveStuck, f.Code == ChangeStuck, f.Code == ChangeForbidden, f.Code == ConversionPaused:
		return layoutCheck
	case s.Type == OfDisk:
		return diskScope(s.Node, s.Name)
	case s.Node != "":
		return nodeScope(s.Node)
	}
	return allNodesScope
}

// markBlind records the nodes and disks that could not be examined.
func (o *Observation) markBlind(d *Diagnosis, disks []peer.NodeStatus) {
	for i := range disks {
		n := &disks[i]
		d.blind[nodeScope(n.Name)] = n.Node == nil
		if n.Node == nil {
			continue
		}
		for j := range n.Node.Backends { // The other findings of a disk disappear while the disk is not served.
			b := &n.Node.Backends[j]
			d.blind[diskScope(n.Name, b.Dir)] = b.NotReady != "" && o.Snapshot.Backend(b.ID) != nil
		}
	}
}

func (d *Diagnosis) skip(check string, err error) {
	d.Skipped = append(d.Skipped, Skipped{check, err.Error(), errors.Is(err, foci.Denied)})
	d.blind[check] = true
}

// IsBlind reports whether a problem in the scope may exist without a finding, because the scope's facts are
// incomplete.
func (d *Diagnosis) IsBlind(scope string) bool {
	if thing, isDisk := strings.CutPrefix(scope, diskScopePrefix); isDisk {
		node, _, _ := strings.Cut(thing, " ")
		return d.blind[scope] || d.blind[nodeScope(node)]
	}
	return d.blind[scope]
}

// networkFindings returns the findings of the probe, and a finding for each unresponsive node for which the probe has
// no explanation.
func (o *Observation) networkFindings() []Finding {
	var probed, silent []Finding
	if o.Network != nil {
		probed = slices.Clone(o.Network.Findings)
	}
	for i := range o.Nodes {
		n := &o.Nodes[i]
		explains := func(f Finding) bool {
			return f.Subject.Node == n.Name
		}
		if n.Node != nil {
			probed = slices.DeleteFunc(probed, func(f Finding) bool { return f.Code == NodeDown && f.Subject.Node == n.Name })
		} else if !slices.ContainsFunc(probed, explains) {
			silent = append(silent, SilentNode(n.Name, n.Error, n.ClockRefused))
		}
	}
	return append(silent, probed...)
}
