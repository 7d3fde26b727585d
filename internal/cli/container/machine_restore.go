package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/credential"
	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// This file brings a node back from the copies of the layout on its disks. internal/node/layout_copies.go has the rules.

// peersWait is how long a node with a usable copy waits for the other machines, which may have lost their directories too.
const peersWait = 10 * time.Second

// findKeys sets the cluster keys, or leaves them nil for a new cluster. It never generates a key.
func (m *machine) findKeys(ctx context.Context, l *layout.Layout) error {
	e := m.env
	stored, err := readKeys(m.vol.dir)
	if err != nil && e.keys == nil {
		return err
	}
	if l == nil || stored == nil {
		if err := m.redeem(ctx, e); err != nil {
			return err
		}
	}
	m.keys = e.keys
	if m.keys == nil {
		if m.keys, err = readKeys(m.vol.dir); err != nil {
			return err
		}
	}
	hasOwnCopy := slices.ContainsFunc(m.named, func(d *disk) bool { return d.copy != nil && d.copy.Node == m.id.Node })
	switch {
	case m.keys == nil && (l != nil || m.holdsData()):
		return &foci.Error{
			Kind: foci.Denied, Msg: "the disks hold a cluster, but " + m.vol.path(credential.KeyFile) + " is missing",
			Fix: fmt.Sprintf("give the saved key with %s, or the command that foci invite prints on another machine; "+
				"a new key could not open the users' secrets", e.term(envClusterKey)),
		}
	case m.keys == nil && e.join != nil:
		return foci.Errorf(foci.Invalid, "%s needs %s: run foci invite on a machine of the cluster", e.term(envJoin), e.term(envJoinSecret))
	case l != nil && stored != nil && !shareKey(m.keys, stored):
		return foci.Errorf(foci.Invalid, "%s differs from the key in %s: correct or omit the setting", e.term(envClusterKey), m.vol.dir)
	case l != nil && stored == nil && hasOwnCopy && len(m.copiesFor(m.keys)) == 0:
		return m.refuseKey()
	}
	return nil
}

// copiesFor returns the directories whose copy of the layout belongs to the cluster of the keys.
func (m *machine) copiesFor(keys []auth.Key) []*disk {
	var nodes []foci.NodeID // A copy from before a rotation of the key still belongs to its node.
	for _, d := range m.named {
		if d.copy != nil && d.copy.Matches(keys) {
			nodes = append(nodes, d.copy.Node)
		}
	}
	return slices.DeleteFunc(slices.Clone(m.named), func(d *disk) bool { return d.copy == nil || !slices.Contains(nodes, d.copy.Node) })
}

// refuseKey explains why no disk has a copy for the keys.
func (m *machine) refuseKey() error {
	if slices.ContainsFunc(m.named, func(d *disk) bool { return d.copy != nil }) {
		return &foci.Error{Kind: foci.Denied, Msg: "the disks hold the data of a cluster with another key", Fix: "give that cluster's key, or name other disks"}
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: "the disks hold data, but no intact description of their cluster",
		Fix: "name the other disks too; a node that foci init has set up needs its layout.json, and starts without a list of disks",
	}
}

func newestCopy(disks []*disk) *identity.Copy {
	return slices.MaxFunc(disks, func(a, b *disk) int { return cmp.Compare(a.copy.Layout.Epoch, b.copy.Layout.Epoch) }).copy
}

// restart returns the stored layout, unless the disks of a single machine have a newer layout. The node's directory has
// then come from a backup, or the node was stopped between storing the copies and its own file.
func (m *machine) restart(stored *layout.Layout) (*layout.Layout, error) {
	if m.id.Node.IsZero() {
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: m.vol.dir, Msg: "the directory has a layout, but no " + identity.File,
			Fix: "start the node without a list of disks, or remove " + identity.LayoutFile + " to continue from the disks",
		}
	}
	l := stored
	own := slices.DeleteFunc(slices.Clone(m.named), func(d *disk) bool { return d.copy == nil || d.copy.Node != m.id.Node })
	if len(own) > 0 {
		newest := newestCopy(own).Layout
		if newest.Epoch > stored.Epoch && newest.Follows(stored) == nil && (len(stored.Nodes) == 1 || len(newest.Nodes) == 1) {
			l = newest
			if err := m.checkMajority(l); err != nil && len(l.Nodes) == 1 {
				return nil, err
			}
		}
	}
	if m.vol.state().Member {
		if err := m.checkMember(l); err != nil {
			return nil, err
		}
	}
	return l, m.setName(l)
}

// restore returns the layout for a node whose directory is empty.
func (m *machine) restore(ctx context.Context, copies []*disk) (*layout.Layout, error) {
	c := newestCopy(copies)
	if i := slices.IndexFunc(copies, func(d *disk) bool { return d.copy.Node != c.Node }); i >= 0 {
		return nil, &foci.Error{Kind: foci.Invalid, Where: copies[i].dir, Msg: "the disks come from different machines of the cluster", Fix: "name the disks of one machine"}
	}
	if m.id.Node != c.Node {
		m.id = identity.Identity{Cluster: c.Layout.Cluster, Node: c.Node}
	}
	m.lostRaftLog = true
	if err := cmp.Or(m.checkMember(c.Layout), m.setName(c.Layout)); err != nil {
		return nil, err
	}
	lacking := m.checkMajority(c.Layout)
	if len(c.Layout.Nodes) == 1 || m.env.confirm != nil {
		return c.Layout, lacking
	}
	return m.askPeers(ctx, c.Layout, lacking == nil)
}

// checkMajority fails if the named disks may lack a newer layout than l, unless the operator gives the other disks up.
func (m *machine) checkMajority(l *layout.Layout) error {
	all := identity.DataDisks(l, m.id.Node)
	hasCopy := func(id foci.BackendID) bool {
		return slices.ContainsFunc(m.named, func(d *disk) bool { return d.label.Backend == id && d.copy != nil && isCurrent(l, d) })
	}
	if m.env.confirm != nil || identity.HasMajority(all, hasCopy) {
		return nil
	}
	return errors.Join(append(m.troubles(), &foci.Error{
		Kind: foci.NoQuorum,
		Msg:  fmt.Sprintf("%d of the machine's %d data disks are missing, and may have newer data than the others", len(slices.DeleteFunc(slices.Clone(all), hasCopy)), len(all)),
		Fix:  "name more than half of the disks; if the others are gone for good, see foci help survive",
	})...)
}

// askPeers returns the layout of the other machines. If they do not respond and mayUseCopy is true, it returns the copy.
// The node then starts as after an outage, and its keeper votes only as a new Raft server.
func (m *machine) askPeers(ctx context.Context, copied *layout.Layout, mayUseCopy bool) (l *layout.Layout, err error) {
	var remotes []string
	for _, other := range copied.Nodes {
		if other.ID != m.id.Node {
			remotes = append(remotes, other.Addrs[0].Remote().String())
		}
	}
	if err := m.vol.saveKeys(m.keys); err != nil {
		return nil, err
	}
	giveUp := time.Now().Add(peersWait)
	err = retry(ctx, m.log, "waiting for the other machines of the cluster", func() (err error) {
		l, err = m.fetchLayout(ctx, remotes...)
		if _, isRunning := errors.AsType[waiting](err); err != nil && !isRunning && mayUseCopy && time.Now().After(giveUp) {
			l, err = copied, nil
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case l.Epoch < copied.Epoch:
		return copied, nil
	}
	return l, m.checkMember(l)
}

// checkMember fails if a layout lacks the node, which has been a member.
func (m *machine) checkMember(l *layout.Layout) error {
	if slices.Contains(l.NodeIDs(), m.id.Node) {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: "this machine has been removed from the cluster, so the data on its disks is outdated",
		Fix: "to use the disks again, empty them and " + m.vol.dir + ", and join with a secret from foci invite",
	}
}

func (m *machine) discardRaftLog() error {
	if err := m.env.fs.RemoveAll(m.vol.path(keeper.Dir)); err != nil {
		return notWritable(m.vol.dir, err)
	}
	return vfs.SyncDir(m.env.fs, m.vol.dir)
}

// Check fails if a started node must not go on, because no other machine could give it a layout that matches its disks.
func (n *Node) Check(served *node.Node) error {
	err := served.CheckLayout()
	if n.machine == nil || err == nil || len(served.Layout().Nodes) > 1 {
		return nil
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: "the description of the cluster is older than the data, and would point at data that has moved", Err: foci.Cause(err),
		Fix: "name all disks of the machine; as a last resort, start the node without a list of disks, and follow foci doctor",
	}
}
