package layout

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/route"
)

// Validate returns the first rule that the layout violates. It checks the
// points by building the ring.
func (l *Layout) Validate() error {
	_, err := l.validRing()
	return err
}

// validRing validates the layout, and returns its ring.
func (l *Layout) validRing() (*ring.Ring, error) {
	v := newValidator(l)
	if err := v.check(); err != nil {
		return nil, err
	}
	r, err := ring.New(l.ringBackends())
	if err != nil {
		return nil, err
	}
	return r, v.checkMoves(r)
}

// validator checks each part of a layout, and the references between the parts.
type validator struct {
	*Layout
	knownNodes  map[foci.NodeID]bool // knownNodes is set by checkNodes.
	knownGroups map[foci.Group]bool  // knownGroups is set by checkBackends.
	validGroups []foci.Group         // validGroups holds the groups of the last valid bucket, which most buckets share.
}

func newValidator(l *Layout) *validator { return &validator{Layout: l} }

// check validates everything except the points and moves.
func (v *validator) check() error {
	if err := checkName("cluster", v.Cluster); err != nil {
		return err
	}
	if v.Epoch == 0 {
		return foci.Errorf(foci.Invalid, "layout of %s: epoch 0 is invalid: epochs start at 1", v.Cluster)
	}
	for _, check := range []func() error{
		v.checkNodes, v.checkKeepers, v.checkRecent, v.checkEnded, v.checkHistory, v.checkFormat, v.checkKeys, v.checkBackends,
		v.checkDisks, v.checkHealing,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	if err := checkGroups("default_groups", v.DefaultGroups, v.knownGroups); err != nil {
		return err
	}
	if err := cmp.Or(v.checkGateways(), v.checkRecovery(), v.checkBuckets()); err != nil {
		return err
	}
	return cmp.Or(v.checkRegroup(), v.checkDefaultErasure(), v.checkDefaultCompression(), v.checkDropping(), v.checkRisks(), v.checkPrefixQuotas(),
		v.checkRevocations())
}

func (v *validator) checkNodes() error {
	if len(v.Nodes) == 0 || len(v.Nodes) > foci.MaxNodes {
		return foci.Errorf(foci.Invalid, "%d nodes, want 1 to %d", len(v.Nodes), foci.MaxNodes)
	}
	v.knownNodes = make(map[foci.NodeID]bool, len(v.Nodes))
	names := make(map[string]bool, len(v.Nodes))
	taken := make(map[route.Address]string)
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if err := checkName("node", n.Name); err != nil {
			return err
		}
		if n.ID.IsZero() || v.knownNodes[n.ID] {
			return foci.Errorf(foci.Invalid, "node %s: id %v is zero or used by another node", n.Name, n.ID)
		}
		if names[n.Name] {
			return foci.Errorf(foci.Invalid, "node %s: the name is used by another node", n.Name)
		}
		v.knownNodes[n.ID], names[n.Name] = true, true
		if err := checkNodeAddrs(n, taken); err != nil {
			return foci.Errorf(foci.KindOf(err), "node %s: %w", n.Name, err)
		}
	}
	return nil
}

// checkNodeAddrs checks that a node's addresses are in canonical form and that
// no other node uses them.
func checkNodeAddrs(n *Node, taken map[route.Address]string) error {
	if len(n.Addrs) == 0 {
		return foci.Errorf(foci.Invalid, "no address")
	}
	if err := route.CheckAddrs(n.Addrs); err != nil {
		return err
	}
	for _, a := range n.Addrs {
		if again, err := route.ParseAddress(a.String()); err != nil {
			return err
		} else if again != a {
			return foci.Errorf(foci.Invalid, "address %v is not in canonical form; write it as %v", a, again)
		}
		if owner, ok := taken[a]; ok {
			return foci.Errorf(foci.Invalid, "address %v belongs to node %s", a, owner)
		}
		taken[a] = n.Name
	}
	return nil
}

// checkKeepers checks that the keepers are distinct nodes of the layout.
func (v *validator) checkKeepers() error {
	if len(v.Keepers) > MaxKeepers {
		return foci.Errorf(foci.TooLarge, "%d keepers, want at most %d", len(v.Keepers), MaxKeepers)
	}
	for i, k := range v.Keepers {
		if !v.knownNodes[k] || slices.Contains(v.Keepers[:i], k) {
			return foci.Errorf(foci.Invalid, "keeper %v is not a node of the layout, or is listed twice", k)
		}
	}
	return nil
}

func (v *validator) checkBackends() error {
	if len(v.Backends) == 0 || len(v.Backends) > foci.MaxBackends {
		return foci.Errorf(foci.Invalid, "%d backends, want 1 to %d", len(v.Backends), foci.MaxBackends)
	}
	type place struct {
		node foci.NodeID
		dir  string
	}
	ids := make(map[foci.BackendID]bool, len(v.Backends))
	dirs := make(map[place]bool)
	v.knownGroups = v.groups()
	for i := range v.Backends {
		b := &v.Backends[i]
		at := place{b.Node, b.Dir}
		switch {
		case b.ID.IsZero() || ids[b.ID]:
			return foci.Errorf(foci.Invalid, "backend %v: the id is zero or used by another backend", b.ID)
		case !v.knownNodes[b.Node]:
			return foci.Errorf(foci.Invalid, "backend %v: node %v is not in the layout", b.ID, b.Node)
		case b.Group == 0:
			return foci.Errorf(foci.Invalid, "backend %v: group 0 is invalid: group numbers start at 1", b.ID)
		case b.Weight == 0 || b.Weight > ring.MaxWeight:
			return foci.Errorf(foci.Invalid, "backend %v: weight %d, want 1 to %d", b.ID, b.Weight, ring.MaxWeight)
		case len(b.Dir) > MaxDirLen || strings.IndexByte(b.Dir, 0) >= 0:
			return foci.Errorf(foci.Invalid, "backend %v: dir %q is longer than %d bytes or contains NUL", b.ID, foci.Clip(b.Dir), MaxDirLen)
		case b.Dir != "" && dirs[at]:
			return foci.Errorf(foci.Invalid, "backend %v: dir %q belongs to another backend of the node", b.ID, foci.Clip(b.Dir))
		}
		ids[b.ID], dirs[at] = true, true
	}
	return nil
}

func (v *validator) checkEnded() error {
	if len(v.Ended) > MaxEnded {
		return foci.Errorf(foci.TooLarge, "%d ended lineages, want at most %d", len(v.Ended), MaxEnded)
	}
	for _, e := range v.Ended {
		if e.Epoch == 0 || e.Epoch >= v.Epoch || e.Lineage == v.Lineage {
			return foci.Errorf(foci.Invalid, "invalid entry in the list of keeper recoveries: lineage %v ends at epoch %d, and the layout has epoch %d", e.Lineage, e.Epoch, v.Epoch)
		}
	}
	return nil
}

func (v *validator) checkHistory() error {
	if len(v.History) > MaxHistory {
		return foci.Errorf(foci.TooLarge, "the history has %d events, want at most %d", len(v.History), MaxHistory)
	}
	for _, e := range v.History {
		if e.Epoch > v.Epoch || len(e.Why) > maxEventText {
			return foci.Errorf(foci.Invalid, "invalid history event (epoch %d, %d bytes of text): the text is too long, or the event is newer than the layout's epoch %d", e.Epoch, len(e.Why), v.Epoch)
		}
	}
	return nil
}

// checkKeys validates the data keys and the buckets' default encryption.
func (v *validator) checkKeys() error {
	if len(v.DataKeys) > keyring.MaxDataKeys {
		return foci.Errorf(foci.TooLarge, "%d data keys, want at most %d", len(v.DataKeys), keyring.MaxDataKeys)
	}
	ids, current := make(map[keyring.ID]bool), make(map[string]int)
	for _, d := range v.DataKeys {
		if err := d.Check(); err != nil {
			return err
		}
		if ids[d.ID] {
			return foci.Errorf(foci.Invalid, "data key %v is listed twice", d.ID)
		}
		if ids[d.ID] = true; !d.Retired {
			current[d.Name]++
		}
	}
	for _, d := range v.DataKeys {
		if current[d.Name] != 1 {
			return foci.Errorf(foci.Invalid, "master key %q has %d current data keys, want 1", d.Name, current[d.Name])
		}
	}
	if v.DefaultEncryption != "" && current[v.DefaultEncryption] == 0 {
		return foci.Errorf(foci.Invalid, "default_encryption: master key %q has no data key", foci.Clip(v.DefaultEncryption))
	}
	for name, b := range v.Buckets {
		if b.Encryption != "" && current[b.Encryption] == 0 {
			return foci.Errorf(foci.Invalid, "bucket %s: master key %q has no data key", foci.Clip(name), foci.Clip(b.Encryption))
		}
	}
	return nil
}

// checkGroups checks that list has 1 to MaxGroups distinct groups, each with a
// backend.
func checkGroups(subject string, list []foci.Group, known map[foci.Group]bool) error {
	if len(list) == 0 || len(list) > foci.MaxGroups {
		return foci.Errorf(foci.Invalid, "%s: %d groups, want 1 to %d", subject, len(list), foci.MaxGroups)
	}
	for i, g := range list {
		if !known[g] {
			return foci.Errorf(foci.Invalid, "%s: group %d has no backend", subject, g)
		}
		if slices.Contains(list[:i], g) {
			return foci.Errorf(foci.Invalid, "%s: group %d is listed twice", subject, g)
		}
	}
	return nil
}

// checkName validates a cluster or node name. These names are typed, printed
// and compared, but never used in a path.
func checkName(subject, s string) error {
	if s == "" || len(s) > MaxNameLen {
		return foci.Errorf(foci.Invalid, "%s name %q: %d bytes long, want 1 to %d", subject, foci.Clip(s), len(s), MaxNameLen)
	}
	for _, c := range []byte(s) {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '.' || c == '_') {
			return foci.Errorf(foci.Invalid, "%s name %q: only letters, digits, '-', '.' and '_' are allowed", subject, foci.Clip(s))
		}
	}
	return nil
}
