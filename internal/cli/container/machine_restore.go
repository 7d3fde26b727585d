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

// findKeys sets the cluster keys, or leaves them nil for a new cluster. It never generates a key. The stored layout may be nil.
func (m *machine) findKeys(ctx context.Context, l *layout.Layout) error {
	e := m.env
	if err := m.joinByInvitation(ctx, l); err != nil {
		return err
	}
	stored, err := readKeys(m.vol.dir)
	if err != nil && e.keys == nil {
		return err
	}
	// An operator may keep passing --key after a restore. That flag must not undo a later rotation of the stored keys.
	isKnown := e.hasFlags && !slices.ContainsFunc(e.keys, func(k auth.Key) bool { return !slices.Contains(stored, k) })
	m.keys = e.keys
	if e.keys == nil || isKnown {
		m.keys = stored
	}
	switch own := m.copiesOf(m.id.Node); {
	case m.keys == nil && (l != nil || m.holdsData()):
		return &foci.Error{
			Kind: foci.Denied, Msg: "the disks hold a cluster, but " + m.vol.path(credential.KeyFile) + " is missing",
			Fix: fmt.Sprintf("give the saved key with %s, or the flags that foci invite prints on another machine; "+
				"a new key could not open the users' secrets", e.term(envClusterKey)),
		}
	case m.keys == nil && e.join != nil:
		return foci.Errorf(foci.Invalid, "%s needs %s: run foci invite on a machine of the cluster", e.term(envJoin), e.term(envJoinSecret))
	case l == nil:
	case len(l.Nodes) == 1 && len(own) > 0: // No other machine would reject a wrong key.
		if !newestCopy(own).Matches(m.keys) {
			return m.refuseKey()
		}
	case stored != nil && !shareKey(m.keys, stored):
		return foci.Errorf(foci.Invalid, "%s differs from the key in %s: correct or omit the setting", e.term(envClusterKey), m.vol.dir)
	}
	return nil
}

// joinByInvitation redeems a secret if the node needs the key. It refuses to join if the node already has its own cluster.
func (m *machine) joinByInvitation(ctx context.Context, l *layout.Layout) error {
	e, state := m.env, m.vol.state()
	stored, _ := readKeys(m.vol.dir) // A damaged key is replaced.
	switch isNewSecret := e.secret != nil && e.secret.ID() != state.Invitation; {
	case l == nil, stored == nil && len(l.Nodes) > 1:
		return m.redeem(ctx, e)
	case isNewSecret, e.join != nil && state.Founded && len(l.Nodes) == 1:
		return &foci.Error{
			Kind: foci.Invalid, Where: m.vol.dir, Msg: "this machine already belongs to a cluster",
			Fix: fmt.Sprintf("omit %s and %s; to join another cluster, empty this directory and the disks, which deletes their data", e.term(envJoin), e.term(envJoinSecret)),
		}
	}
	return nil
}

// copiesOf returns the directories that have a node's copy of the layout.
func (m *machine) copiesOf(node foci.NodeID) []*disk {
	return slices.DeleteFunc(slices.Clone(m.named), func(d *disk) bool { return d.copy == nil || d.copy.Node != node })
}

// copiesWhere returns the directories of each node for whose newest copy accept returns true. Only the newest copy
// counts, because an older copy may name a retired key.
func (m *machine) copiesWhere(accept func(*identity.Copy) bool) []*disk {
	return slices.DeleteFunc(slices.Clone(m.named), func(d *disk) bool { return d.copy == nil || !accept(newestCopy(m.copiesOf(d.copy.Node))) })
}

// copiesOfCluster returns the directories whose copy belongs to the cluster of the keys. If the machine has missed
// a key rotation, no copy matches the keys, so copiesOfCluster looks for the copy's node in the joined cluster's layout.
func (m *machine) copiesOfCluster(ctx context.Context) ([]*disk, error) {
	copies := m.copiesWhere(func(c *identity.Copy) bool { return c.IsComplete(m.keys) })
	if len(copies) > 0 || m.env.join == nil || !m.holdsData() {
		return copies, nil
	}
	if err := cmp.Or(m.setName(nil), m.vol.saveKeys(m.keys)); err != nil {
		return nil, err
	}
	l, err := m.awaitCluster(ctx, m.env)
	if err != nil {
		return nil, err
	}
	return m.copiesWhere(func(c *identity.Copy) bool { return slices.Contains(l.NodeIDs(), c.Node) }), nil
}

// refuseKey explains why no disk has a copy for the keys.
func (m *machine) refuseKey() error {
	if slices.ContainsFunc(m.named, func(d *disk) bool { return d.copy != nil }) {
		return &foci.Error{Kind: foci.Denied, Msg: "the disks hold the data of a cluster with another key", Fix: "give that cluster's present key, or name other disks"}
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: "the disks hold data, but no intact description of their cluster",
		Fix: "name the other disks too; a node that foci init has set up needs its layout.json, and starts without a list of disks",
	}
}

func newestCopy(disks []*disk) *identity.Copy {
	return slices.MaxFunc(disks, func(a, b *disk) int {
		return cmp.Or(cmp.Compare(a.copy.Layout.Epoch, b.copy.Layout.Epoch), a.copy.Written.Compare(b.copy.Written))
	}).copy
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
	if own := m.copiesOf(m.id.Node); len(own) > 0 {
		newest := newestCopy(own).Layout
		switch lacking := m.checkMajority(newest); {
		case newest.Epoch <= stored.Epoch, newest.Follows(stored) != nil, len(stored.Nodes) > 1 && len(newest.Nodes) > 1:
		case lacking == nil || len(newest.Nodes) > 1:
			l = newest
		case newest.Epoch > stored.Epoch+1: // A copy that is one epoch ahead may be a layout that the node refused to use.
			return nil, lacking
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
	if err := cmp.Or(m.checkMember(c.Layout), m.setName(c.Layout)); err != nil {
		return nil, err
	}
	lacking := m.checkMajority(c.Layout)
	if len(c.Layout.Nodes) == 1 || m.env.confirm != nil {
		return c.Layout, lacking
	}
	return m.askPeers(ctx, c.Layout, lacking == nil)
}

// checkMajority fails unless a majority of the data disks of l are present, because a missing disk may hold a newer
// layout. foci survive skips the check, because the operator gives up the missing disks.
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
	err = retry(ctx, m.log, "waiting for the other machines; if their addresses have changed, give one with "+m.env.term(envJoin), func() (err error) {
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

// Check fails if the layout of a single-node cluster is older than its disks. The node must then stop, because no other
// machine can supply the current layout.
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
