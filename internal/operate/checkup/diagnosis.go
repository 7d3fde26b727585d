package checkup

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/doctor"
)

// Finding is a finding of package doctor with its identity.
type Finding struct {
	doctor.Finding
	// Key stays the same while the problem lasts, although the numbers and the errors in the text change.
	Key string `json:"-"`
	// Scope names the facts that the finding comes from; see [Diagnosis.IsBlind].
	Scope string `json:"-"`
}

// Diagnosis holds the findings of an observation.
type Diagnosis struct {
	Findings []Finding
	// Notes holds the facts that need no action, and the risks that an operator has accepted.
	Notes   []Finding
	Skipped []Skipped
	blind   map[string]bool
}

// Skipped describes a check that did not finish.
type Skipped struct {
	Check  string `json:"check"`
	Reason string `json:"reason"`
	// Denied reports that the credential lacks the rights for the check, which is not a fault of the cluster.
	Denied bool `json:"denied,omitempty"`
}

// Each check, node and disk is a scope. These constants are the other scopes. The empty scope is never blind.
const (
	// NetworkScope is blind unless the network was probed.
	NetworkScope  = "network"
	allNodesScope = "all nodes"
)

func nodeScope(name string) string  { return "node " + name }
func diskScope(thing string) string { return "disk " + thing }

// Diagnose returns the findings, with those about silent nodes first.
func (o *Observation) Diagnose() Diagnosis {
	d := Diagnosis{blind: map[string]bool{NetworkScope: o.Network == nil || !o.AllUp(), allNodesScope: !o.AllUp()}}
	scopes := o.findScopes(&d)
	isDataMissing, disks := o.isDataMissing(), o.disks()
	add := func(found []doctor.Finding, scopeOf func(doctor.Finding) string) {
		for _, f := range found {
			f.Why = layout.NameNodes(f.Why, o.Snapshot.Nodes)
			if h := o.Records.healing; h != nil {
				f.Remedy = doctor.RemedyWithHealing(f, h, o.Snapshot, disks)
			}
			f.ApplyAcceptance(o.Snapshot.Layout)
			if isDataMissing {
				f.Remedy = doctor.RemedyWhileDataIsMissing(f)
			}
			f.Remedy = doctor.RemedyOnSurvivor(f, o.Snapshot, disks)
			d.add(Finding{Finding: f, Key: keyOf(f), Scope: scopeOf(f)})
		}
	}
	add(o.networkFindings(), func(f doctor.Finding) string {
		if f.Kind == doctor.Silent || f.Kind == doctor.Clock {
			return nodeScope(f.Thing)
		}
		return NetworkScope
	})
	add(doctor.Health(o.Nodes, cmp.Or(o.Layout, &client.LayoutStatus{Automatic: o.Snapshot.IsAutomatic()}), o.Time), func(f doctor.Finding) string {
		if f.Kind == doctor.Layout || f.Kind == doctor.StuckMove || f.Kind == doctor.StuckChange {
			return layoutCheck
		}
		node, _, _ := strings.Cut(f.Thing, " ")
		return cmp.Or(scopes[f.Thing], scopes[node], allNodesScope)
	})
	if o.state().LostEpoch() == 0 {
		add(append(doctor.Groups(o.Snapshot, o.Nodes), doctor.Hardware(o.Snapshot, o.Nodes)...), func(doctor.Finding) string { return allNodesScope })
	} else { // The advice about groups would be based on a layout that does not describe the disks.
		d.blind[allNodesScope] = true
	}
	if o.Layout == nil {
		d.skip(layoutCheck, cmp.Or(o.LayoutErr, errPending))
	}
	for i, c := range checks {
		r := o.Records.result(i)
		add(r.found, func(doctor.Finding) string { return c.name })
		if r.err != nil {
			d.skip(c.name, r.err)
		}
	}
	if h := o.Records.healing; h != nil && h.Decider == "" { // The waits may be missing or outdated.
		d.blind[healingCheck] = true
	}
	return d
}

// findScopes records in d.blind the nodes and disks that could not be examined.
// The result maps a finding's Thing, or its first word, to a scope.
func (o *Observation) findScopes(d *Diagnosis) map[string]string {
	scopes := map[string]string{}
	for _, n := range o.disks() {
		scopes[n.Name], d.blind[nodeScope(n.Name)] = nodeScope(n.Name), n.Node == nil
		if n.Node == nil {
			continue
		}
		for j := range n.Node.Backends { // The other findings of a disk disappear while the disk is not served.
			b := &n.Node.Backends[j]
			thing := n.Name + " " + b.Dir
			scopes[thing], d.blind[diskScope(thing)] = diskScope(thing), b.NotReady != "" && o.Snapshot.Backend(b.ID) != nil
		}
	}
	return scopes
}

func (d *Diagnosis) add(f Finding) {
	if f.Note {
		d.Notes = append(d.Notes, f)
	} else {
		d.Findings = append(d.Findings, f)
	}
}

func (d *Diagnosis) skip(check string, err error) {
	d.Skipped = append(d.Skipped, Skipped{check, err.Error(), errors.Is(err, foci.Denied)})
	d.blind[check] = true
}

// IsBlind reports whether a problem in the scope may exist without a finding, because the scope's facts are
// incomplete.
func (d *Diagnosis) IsBlind(scope string) bool {
	if thing, isDisk := strings.CutPrefix(scope, diskScope("")); isDisk {
		node, _, _ := strings.Cut(thing, " ")
		return d.blind[scope] || d.blind[nodeScope(node)]
	}
	return d.blind[scope]
}

// networkFindings returns the findings of the probe, and a finding for each silent node that the probe does not explain.
func (o *Observation) networkFindings() []doctor.Finding {
	var probed, silent []doctor.Finding
	if o.Network != nil {
		probed = slices.Clone(o.Network.Findings)
	}
	for i := range o.Nodes {
		n := &o.Nodes[i]
		explains := func(f doctor.Finding) bool {
			return f.Thing == n.Name || f.Kind == doctor.Address && strings.HasPrefix(f.Why, n.Name+" ")
		}
		if n.Node != nil {
			probed = slices.DeleteFunc(probed, func(f doctor.Finding) bool { return f.Kind == doctor.Silent && f.Thing == n.Name })
		} else if !slices.ContainsFunc(probed, explains) {
			silent = append(silent, doctor.SilentNode(n.Name, n.Error))
		}
	}
	return append(silent, probed...)
}

// otherBuckets matches the suffix of a finding's Thing that counts further buckets.
var otherBuckets = regexp.MustCompile(` and \d+ more.*`)

// keyOf identifies a finding by its Kind and Thing. A disk can have several problems of one kind, and a new problem
// must not hide behind an earlier problem. The first words of the description therefore count too.
func keyOf(f doctor.Finding) string {
	key := string(f.Kind) + ": " + otherBuckets.ReplaceAllString(f.Thing, "")
	switch f.Kind {
	case doctor.Retention: // The field Thing lists the nodes.
		return string(f.Kind)
	case doctor.Disk, doctor.MissingShards:
		const count = 5
		clause := f.Why[:strings.IndexAny(f.Why+":", ":,;")]
		words := slices.DeleteFunc(strings.Fields(clause), func(w string) bool { return strings.ContainsAny(w, "0123456789") })
		return key + ": " + strings.TrimSuffix(strings.Join(words[:min(len(words), count)], " "), "s")
	}
	return key
}
