package startup

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
)

// The cluster key encrypts no object. It authenticates nodes and clients, and seals the stored secrets. A single machine
// that has lost the key can therefore continue with a new key. A machine of a larger cluster cannot: its peers would
// refuse the new key, and both sides would then accept writes as separate clusters.

// checkAdoptionRequest refuses a request to adopt disks that contradicts another setting, or that can have no effect.
// Repeating the request after a successful adoption is allowed.
func (d *decision) checkAdoptionRequest() error {
	r, h := &d.Request, &d.NodeDir
	switch t := r.Terms; {
	case !r.Adopts:
		return nil
	case r.Keys != nil, r.Joins:
		return invalid("", fmt.Sprintf("%s cannot be combined with %s or %s", t.Adopt, t.Key, t.Join),
			"omit "+t.Adopt+" unless the cluster key is lost")
	case h.Keys != nil && h.LostKeys == nil:
		return invalid(h.Path, t.Adopt+" replaces a lost key, but this directory has a cluster.key",
			"omit "+t.Adopt+"; if the key belongs to another cluster, move this directory away")
	case !d.holdsData():
		return d.withTroubles(invalid("", t.Adopt+" needs disks that hold a cluster, but no named directory holds data",
			"mount the disks; for a new cluster, omit "+t.Adopt))
	}
	return nil
}

// adopt handles a node that has disks or a layout, but no key. It either plans the adoption or refuses the start.
func (d *decision) adopt() error {
	r, h := &d.Request, &d.NodeDir
	copies := filter(d.Dirs, func(dir *Dir) bool { return dir.Copy != nil && (h.Layout == nil || dir.Copy.Node == h.Node) })
	hasPeers := h.Layout != nil && !h.Layout.HasOneNode() && len(copies) == 0
	isMixed := false
	for _, dir := range copies {
		// Check only the node's newest copy, because the cluster may have shrunk to one machine.
		newest := newestCopy(copiesOf(copies, dir.Copy.Node))
		hasPeers = hasPeers || !newest.Layout.HasOneNode()
		isMixed = isMixed || dir.Copy.Node != copies[0].Copy.Node
	}
	newest := newestCopy(copies)
	if newest != nil && h.Layout != nil && h.Layout.Epoch >= newest.Layout.Epoch {
		hasPeers = hasPeers || !h.Layout.HasOneNode()
	}

	refusal := &foci.Error{Kind: foci.Denied, Where: h.Path, Msg: "the disks hold a cluster, but cluster.key is missing"}
	refusal.Fix = "give the saved key with " + r.Terms.Key + ", or first get it from an encrypted backup with foci cluster-key recover"
	switch {
	case hasPeers:
		refusal.Fix = "the cluster has other machines, so run foci invite on one of them, and add the flags that it prints; or " +
			refusal.Fix
	case newest == nil || len(newest.Keys) == 0:
		refusal.Fix += "; without the key, name a disk that has an intact description of the cluster"
	case isMixed:
		refusal.Fix += "; without the key, name only the disks of one cluster"
	case !r.Adopts:
		refusal.Fix += fmt.Sprintf("; if the key is lost, give %s to continue with a new key: "+
			"all objects stay, but users and clients need new secrets and credentials", r.Terms.Adopt)
	default:
		d.keys, d.plan.LostKeys, d.plan.Keys = newest.Keys, newest.Keys, NewKeys
		return nil
	}
	return refusal
}

// keysOfDisks returns the keys that a layout copy on one of the node's disks is allowed to name.
func (d *decision) keysOfDisks() Keys {
	if !d.keys.shares(d.NodeDir.Keys) { // The disks were not adopted with this key. The key comes from a setting, and may be wrong.
		return d.keys
	}
	return slices.Concat(d.keys, d.NodeDir.LostKeys)
}
