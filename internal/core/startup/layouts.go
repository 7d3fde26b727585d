package startup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

var errNamesake = errors.New("another running node has the name")

// findLayout chooses the layout. If the node has a list of disks, it also sets the node's ID.
func (d *decision) findLayout() error {
	r := &d.Request
	d.plan.Name = cmp.Or(r.Name, r.DefaultName)
	switch {
	case d.NodeDir.Layout != nil:
		return d.restart()
	case r.Kind == Pod && d.Founded != nil:
		d.plan.Layout = d.Founded
		return nil
	}
	// Only a node's newest layout copy counts, because an older copy may name a retired key.
	copies := d.copiesWhere(func(c *Copy) bool { return len(c.Keys) > 0 && slices.Contains(d.keysOfDisks(), c.Keys[0]) })
	if len(copies) == 0 && r.Joins && d.holdsData() { // The machine may have missed a rotation of the key.
		if d.Response == nil {
			return d.ask(nil, false)
		}
		copies = d.copiesWhere(func(c *Copy) bool { return d.Response.Layout.has(c.Node) })
	}
	switch {
	case len(copies) > 0 && d.holdsData():
		return d.restore(copies)
	case r.Survives:
		return invalid("", "no disk has data of the key's cluster", "name the surviving disk, and give the saved cluster key")
	case r.Joins:
		return d.join()
	case d.holdsData():
		return d.refuseKey()
	}
	return d.found()
}

// copiesOf returns the directories that hold a layout copy of the given node.
func copiesOf(dirs []*Dir, node foci.NodeID) []*Dir {
	return filter(dirs, func(dir *Dir) bool { return dir.Copy != nil && dir.Copy.Node == node })
}

// copiesWhere returns the directories of each node whose newest layout copy satisfies the given condition.
func (d *decision) copiesWhere(accept func(*Copy) bool) []*Dir {
	return filter(d.Dirs, func(dir *Dir) bool { return dir.Copy != nil && accept(newestCopy(copiesOf(d.Dirs, dir.Copy.Node))) })
}

// newestCopy returns nil if there are no directories.
func newestCopy(dirs []*Dir) *Copy {
	if len(dirs) == 0 {
		return nil
	}
	return slices.MaxFunc(dirs, func(a, b *Dir) int {
		return cmp.Or(cmp.Compare(a.Copy.Layout.Epoch, b.Copy.Layout.Epoch), a.Copy.Written.Compare(b.Copy.Written))
	}).Copy
}

// newestLayout returns the layout that descends from the copies in all the directories.
func newestLayout(dirs []*Dir) (*Layout, error) {
	newest := newestCopy(dirs)
	for _, dir := range dirs {
		if !newest.Layout.Follows(dir.Copy.Layout.Source) {
			other := dirs[slices.IndexFunc(dirs, func(o *Dir) bool { return o.Copy == newest })]
			return nil, invalid("", dir.Path+" and "+other.Path+" have been used separately, and each may hold writes that the other lacks",
				"choose which side to keep, name only the disks of one side, and unmount the others")
		}
	}
	return newest.Layout, nil
}

// restart uses the stored layout, unless the disks have a newer layout. That happens if the node directory was restored
// from a backup. It also happens if the node stopped after writing the layout to its disks, but before writing it to
// the node directory.
func (d *decision) restart() error {
	stored := d.NodeDir.Layout
	d.plan.Layout = stored
	switch r := &d.Request; {
	case r.Kind == Pod && stored.Origin != r.Origin:
		return foci.Errorf(foci.Denied,
			"the pod's volume and Secret %s belong to different clusters: give the pod its own volume again", r.Terms.Key)
	case r.Kind != NamedDisks:
		return nil
	case d.NodeDir.Node.IsZero():
		return d.takeFirstPlace()
	}
	// Even an unusable directory proves that its layout existed.
	newer := filter(copiesOf(d.Dirs, d.NodeDir.Node), func(dir *Dir) bool {
		return dir.Copy.Layout.Epoch > stored.Epoch && dir.Copy.Layout.Follows(stored.Source)
	})
	if len(newer) > 0 && !mutant.On(mutant.StoredLayoutWins) {
		newest, err := newestLayout(newer)
		if err != nil {
			return err
		}
		switch lacking := d.checkMajority(newest); {
		case lacking == nil || !newest.HasOneNode():
			d.plan.Layout = newest
		case newest.Epoch > stored.Epoch+1: // A layout copy that is one epoch ahead may be a layout that the node refused to use.
			return lacking
		}
	}
	if d.NodeDir.IsMember {
		return d.checkMember(d.plan.Layout)
	}
	return nil
}

// restore chooses the layout for a node whose node directory is empty.
func (d *decision) restore(copies []*Dir) error {
	d.plan.Node = newestCopy(copies).Node
	if i := slices.IndexFunc(copies, func(dir *Dir) bool { return dir.Copy.Node != d.plan.Node }); i >= 0 {
		return invalid(copies[i].Path, "the disks come from different machines of the cluster", "name the disks of one machine")
	}
	if len(copiesOf(d.usable(), d.plan.Node)) == 0 {
		return d.withTroubles(foci.Errorf(foci.Invalid, "no disk can be used"))
	}
	copied, err := newestLayout(copies)
	if err != nil {
		return err
	}
	d.plan.Layout = copied
	if err := cmp.Or(d.checkMember(copied), d.adoptNames()); err != nil {
		return err
	}
	lacking := d.checkMajority(copied)
	switch a := d.Response; {
	case d.hasSeenNamesake():
		return d.refuseNamesake()
	case copied.HasOneNode() && !d.Request.Joins, d.Request.Survives:
		return lacking
	case a == nil: // Without a response, the node starts as after an outage. Its keeper votes only as a new Raft server.
		return d.ask(copied, lacking == nil)
	case slices.Contains(a.Running, d.plan.Node):
		return d.refuseNamesake()
	case a.Layout != nil && a.Layout.Epoch >= copied.Epoch:
		d.plan.Layout = a.Layout
	}
	return d.checkMember(d.plan.Layout)
}

// checkMajority fails unless a majority of the data disks of l are present, because a missing disk may hold a newer
// layout. foci survive skips the check, because the operator has declared the missing disks lost.
func (d *decision) checkMajority(l *Layout) error {
	all := l.dataDisksOf(d.plan.Node)
	missing := filter(all, func(disk Disk) bool {
		return !slices.ContainsFunc(d.usable(), func(dir *Dir) bool { return dir.Label.Disk == disk.ID && dir.Copy != nil && l.isCurrent(dir) })
	})
	if d.Request.Survives || len(all) == 0 || 2*len(missing) < len(all) || mutant.On(mutant.MinorityRestores) {
		return nil
	}
	return d.withTroubles(&foci.Error{
		Kind: foci.NoQuorum,
		Msg:  fmt.Sprintf("%d of the machine's %d data disks are missing, and may have newer data than the others", len(missing), len(all)),
		Fix:  "name more than half of the disks; if the others are gone for good, see foci help survive",
	})
}

// checkMember fails if this node used to be a member but is missing from a layout. The cluster may have removed the
// node while its disks held writes that no other node has.
func (d *decision) checkMember(l *Layout) error {
	if l.has(d.plan.Node) {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: "this machine has been removed from the cluster, so the data on its disks is outdated",
		Fix: "to join again, move " + d.NodeDir.Path + " away, and start with empty disks and a secret from foci invite",
	}
}

// join takes the layout of a running cluster. If that layout lists the node's name, the node replaces the lost node of
// that name.
func (d *decision) join() error {
	r, a := &d.Request, d.Response
	switch {
	case r.Kind == NamedDisks && len(d.blankDirs()) == 0:
		return d.refuseKey()
	case d.hasSeenNamesake():
		return d.refuseNamesake()
	case a == nil:
		return d.ask(nil, d.fallback() != nil)
	}
	l := cmp.Or(a.Layout, d.fallback())
	namesake, isListed := l.nodeNamed(d.plan.Name)
	switch {
	case !isListed && l.has(r.Certified):
		return invalid("", "the certificate in [tls] belongs to a member that is not named "+d.plan.Name,
			"set "+r.Terms.Name+" to that member's name to replace its lost data, or give this node its own certificate")
	case isListed && slices.Contains(a.Running, namesake.ID):
		return d.refuseNamesake()
	case isListed && r.Name == "":
		return invalid("", "the cluster already has a node with this host name, "+d.plan.Name,
			"set "+r.Terms.Name+" to that name to replace the node's lost data, or to another name to add a node")
	}
	if isListed && d.unused() != nil { // An unusable directory may hold a disk of the namesake, or be the replacement for such a disk.
		return d.withTroubles(foci.Errorf(foci.Invalid, "the node %s was not replaced", d.plan.Name))
	}
	d.plan.Layout, d.plan.Node, d.replaces = l, cmp.Or(namesake.ID, r.Certified), isListed
	if r.Kind == NamedDisks {
		d.plan.Writes = []Write{NoteJoining}
	}
	return nil
}

// fallback returns [Facts.Fallback] if that layout belongs to the pods' cluster and lists this pod, and otherwise nil.
func (d *decision) fallback() *Layout {
	if l := d.Fallback; l != nil && l.Origin == d.Request.Origin {
		if _, isListed := l.nodeNamed(d.plan.Name); isListed {
			return l
		}
	}
	return nil
}

func (d *decision) hasSeenNamesake() bool {
	return slices.Contains(d.NodeDir.Namesakes, d.plan.Name) && !mutant.On(mutant.NamesakeForgotten)
}

// refuseNamesake keeps a node from taking over its namesake's ID when the namesake is merely rebooted.
func (d *decision) refuseNamesake() error {
	fix := "give this node another name with " + d.Request.Terms.Name + "; to replace the existing node instead, stop it for good, and start this node with a new secret from foci invite or with an empty directory"
	if d.Request.Kind == Pod {
		fix = "stop that node for good, and delete this pod together with its empty volume claims"
	}
	return &foci.Error{Kind: foci.Denied, Where: d.NodeDir.Path, Msg: fmt.Sprint(errNamesake, " ", d.plan.Name, ", or had it at an earlier start"), Err: foci.Cause(errNamesake), Fix: fix}
}

// found creates a cluster. Unlike a restart, it needs every named disk: an unreadable or unmounted disk may hold an
// existing cluster, and the number of disks decides the redundancy.
func (d *decision) found() error {
	r, h := &d.Request, &d.NodeDir
	// If a node loses its data and creates a new cluster, the new key keeps the node's former peers out. A node with
	// [tls] keeps its certificate, so it would still accept its former peers.
	if !r.Certified.IsZero() {
		return invalid(h.Path, "the disks are empty, and a node with [tls] does not create a cluster by itself",
			"copy layout.json from foci init --tls into this directory, or join a running cluster with "+r.Terms.Join)
	}
	if r.Kind == NamedDisks {
		if d.unused() != nil {
			return d.withTroubles(foci.Errorf(foci.Invalid, "no cluster was created"))
		}
		if d.keys != nil && (!h.IsFounder || h.IsMember || r.Keys != nil) { // An existing key may be replaced only if an interrupted creation of the cluster left it behind.
			return invalid("", "there is a cluster key, but the disks are empty",
				fmt.Sprintf("mount the cluster's disks, or join with %s; for a new cluster, omit %s and move %s away", r.Terms.Join, r.Terms.Key, h.Path))
		}
	}
	if d.Founded == nil {
		d.plan.Action, d.plan.Fresh = Found, pathsOf(d.separate(d.blankDirs(), nil, 0))
		if r.Shards > len(d.plan.Fresh) {
			return d.withTroubles(foci.Errorf(foci.Invalid, "%s %s needs %d disks on separate devices, but there are %d: add disks, or omit the setting",
				r.Terms.Redundancy, r.Code, r.Shards, len(d.plan.Fresh)))
		}
		return errPending
	}
	d.plan.Layout, d.plan.Node, d.plan.Keys = d.Founded, d.Founded.Nodes[0].ID, NewKeys
	if r.Kind == NamedDisks {
		d.plan.Writes = []Write{NoteFounding}
	}
	return nil
}

// adoptNames takes the names of the cluster and of the node from the layout, because a host name can change at each start.
func (d *decision) adoptNames() error {
	r, l := &d.Request, d.plan.Layout
	if r.Kind == Pod {
		return nil
	}
	if r.Cluster != "" && r.Cluster != l.Cluster {
		return foci.Errorf(foci.Invalid, "the data belongs to cluster %s, not to %.80q: correct or omit the setting", l.Cluster, r.Cluster)
	}
	d.plan.Cluster = l.Cluster
	// A container gets its identity when its node first runs, and may have been stopped before that.
	isFounding := r.Kind == Container && d.plan.Node.IsZero() && !r.Joins && l.Epoch == 1 && l.HasOneNode()
	own, isListed := l.nodeWhere(func(n Node) bool { return n.ID == d.plan.Node || isFounding })
	if !isListed {
		return nil
	}
	if r.Name != "" && r.Name != own.Name {
		return foci.Errorf(foci.Invalid, "%s is %s, but the data belongs to node %s, and a node cannot be renamed: correct or omit the setting", r.Terms.Name, r.Name, own.Name)
	}
	d.plan.Name = own.Name
	return nil
}
