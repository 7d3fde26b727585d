package startup

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/foci-store/foci"
)

// This file finds the ID of a node whose layout an operator has supplied, and checks the ID in a certificate.

// identify sets the ID of a configured node. A new node takes the ID that the layout has for its name. Without such an
// entry, the node owns no data until an administrator adds it to the layout.
func (d *decision) identify() error {
	r, h, l := &d.Request, &d.NodeDir, d.NodeDir.Layout
	d.plan.Layout, d.plan.Name = l, r.Name
	named, isListed := Node{}, false
	if l != nil && r.Name != "" {
		named, isListed = l.nodeNamed(r.Name)
	}
	switch {
	case !h.Node.IsZero() && isListed && named.ID != h.Node:
		return &foci.Error{
			Kind: foci.Denied, Where: h.Path, Fix: "start the node with its own directory",
			Msg: fmt.Sprintf("this is the directory of node %v, but the layout lists %s as node %v", h.Node, r.Name, named.ID),
		}
	case !h.Node.IsZero(), isListed, r.Name == "":
	case l == nil:
		return invalid(fmt.Sprintf("node %q", r.Name), "the node's ID cannot be determined without a layout", LayoutRemedy(h.Path))
	case !r.Joins: // The name is probably mistyped.
		return invalid("", fmt.Sprintf("node %q is not in the layout of epoch %d", r.Name, l.Epoch),
			"correct the name, or give --seed and --addr to join as a new node")
	default:
		d.plan.IsUnlisted = true
	}
	d.plan.Node = cmp.Or(h.Node, named.ID, r.Certified)
	return nil
}

// LayoutRemedy tells the operator how to provide the layout of the node that uses the given directory.
func LayoutRemedy(nodeDir string) string {
	return "if the cluster is running, save the output of foci layout export as " + filepath.Join(nodeDir, "layout.json") +
		"; for a new cluster, copy the layout from foci init there"
}

// takeFirstPlace sets the ID of a node that has a list of disks. It applies to the first start, when the node directory
// has only the layout from foci init or foci up. Like the creation of a cluster, this step needs every disk, because a
// later start never creates a missing disk.
func (d *decision) takeFirstPlace() error {
	r, h, l := &d.Request, &d.NodeDir, d.NodeDir.Layout
	if l.Epoch > 1 || h.IsMember || d.holdsData() {
		return invalid(h.Path, "the directory has a layout, but no node.json",
			"start the node without a list of disks, or remove layout.json to continue from the disks")
	}
	// Do not match by host name, because two machines with equal host names would take the same node ID.
	own, isListed := l.nodeWhere(func(n Node) bool { return n.Name == r.Name || r.Name == "" && n.ID == r.Certified })
	if !isListed {
		return invalid(h.Path, "layout.json does not list this node",
			fmt.Sprintf("set %s to the node's name in that file; to join as a new node, remove the file, and give %s",
				r.Terms.Name, r.Terms.Join))
	}
	d.plan.Node = own.ID
	listed, usable := len(l.disksOf(own.ID)), len(d.separate(d.blankDirs(), nil, 0))
	if usable < listed {
		return d.withTroubles(foci.Errorf(foci.Invalid,
			"layout.json lists %d disks for node %s, but %d can be used: name a directory on each disk", listed, own.Name, usable))
	}
	return nil
}

// checkCertificate refuses the certificate of another node, which the other members would reject.
func (d *decision) checkCertificate() error {
	if id := d.Request.Certified; !id.IsZero() && id != d.plan.Node {
		return invalid("", fmt.Sprintf("the certificate in [tls] belongs to node %v, but node %s is %v", id, d.plan.Name, d.plan.Node),
			"give the node its own certificate")
	}
	return nil
}
