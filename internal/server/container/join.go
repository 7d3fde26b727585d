package container

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	dialTimeout   = 5 * time.Second
	changeTimeout = 30 * time.Second
)

// dial connects to the node's seeds and to the further remotes as an administrator.
func (n *Node) dial(ctx context.Context, remotes ...string) (*client.Client, error) {
	for _, seed := range n.config.Seeds {
		remotes = append(remotes, seed.String())
	}
	path, remove, err := n.vol.dialCredential()
	if err != nil {
		return nil, err
	}
	defer remove() // The client keeps the credential in memory.
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return client.Dial(ctx, client.Config{Network: n.host.Network, Remotes: remotes, Cluster: n.config.Cluster, Credential: path})
}

// dialFile briefly holds the credential with which a node of a separate authority connects as an administrator.
const dialFile = "start.credential"

// dialCredential returns the path of an administrator's credential, and a function to call after the file has been
// read. A new or reinstalled node does not know yet which credentials are revoked, so it needs a credential that cannot
// be among them.
func (v *volume) dialCredential() (path string, remove func(), err error) {
	switch {
	case v.leavesCredential():
		return v.path(credential.AdminFile), func() {}, nil
	case v.tls.IssuingKey == "":
		return v.path(credential.KeyFile), func() {}, nil
	}
	authority, err := auth.LoadAuthority(files.OS(), v.tls.CA, v.tls.IssuingKey)
	if err != nil {
		return "", nil, err
	}
	text, err := authority.Client(adminName+"-"+strings.ToLower(rand.Text()), rights.Full(), time.Now())
	if err != nil {
		return "", nil, err
	}
	path = v.path(dialFile)
	return path, func() { _ = os.Remove(path) }, v.write(dialFile, text) // The next dial replaces a leftover file.
}

// backendDir returns a new directory for a backend on a disk, relative to the node's directory. On the first disk,
// the node chooses the directory. The name is random, because the disk may still hold a backend that was drained.
func backendDir(disk int) string {
	if disk == 1 {
		return ""
	}
	return diskPrefix(disk) + "backend-" + strings.ToLower(rand.Text()[:8])
}

func diskPrefix(disk int) string { return fmt.Sprintf("disk%d/", disk) }

// takePlace adds the node and its new disks to the layout, and calls the placed callback. If the node has created a new
// group, takePlace then makes that group a default group. It reports whether the node is in the layout.
func (n *Node) takePlace(ctx context.Context, placed func()) bool {
	if n.config.Role != foci.RoleData.String() {
		return false
	}
	err := retry(ctx, n.log, "the node cannot join the layout yet", func() error { return n.join(ctx) })
	placed()
	if err == nil {
		err = retry(ctx, n.log, "the node's new disks cannot be added yet", func() error { return n.addDisks(ctx) })
	}
	if err == nil && n.vol.state().Widen {
		err = retry(ctx, n.log, "the node's group cannot become a default group yet, so the node stores no replicas", func() error { return n.widen(ctx) })
	}
	if err == nil && n.machine != nil {
		n.tasks.Go(func() { n.machine.updateLayout(ctx) })
	}
	if err != nil && ctx.Err() == nil {
		n.log.Warn("the node stays outside the layout", "why", err)
	}
	return err == nil
}

// join returns nil once the node is in the layout. Until then, each call requests the node's addition.
func (n *Node) join(ctx context.Context) error {
	l := n.served.Layout()
	if l == nil {
		return waiting("the node has no layout")
	}
	switch own := l.Node(n.served.ID()); {
	case own != nil && !own.Leaving:
		return n.vol.update(func(s *volumeState) { s.Member = true })
	case n.vol.state().Member:
		return fatal{foci.Errorf(foci.Denied, "an administrator has removed the node; to add it again, start it with empty volumes")}
	case own != nil:
		return waiting("the node is still being drained, and joins again afterwards")
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	group, err := n.pickGroup(ctx, l.Layout)
	if err != nil {
		return err
	}
	if err := n.limit.check(group != 0); err != nil {
		return waiting(err.Error())
	}
	if err := n.vol.update(func(s *volumeState) { s.Widen = group != 0 && topology.AddsReplica(l.Layout, n.groups, group) }); err != nil {
		return err
	}
	if err := n.requestJoin(ctx, l, group); err != nil {
		return err
	}
	attrs := []any{"disks", n.disks}
	if n.machine != nil {
		attrs[1] = len(n.machine.plan.Fresh)
	}
	if group != 0 {
		attrs = append(attrs, "group", group)
	}
	n.log.Info("the node has added itself to the layout", attrs...)
	return foci.Errorf(foci.NotReady, "the node has not received the new layout")
}

// requestJoin asks the cluster to add the node to layout l.
func (n *Node) requestJoin(ctx context.Context, l *layout.Snapshot, group foci.Group) error {
	id := n.served.ID()
	change := &topology.LayoutChange{
		AddNodes: []topology.NewNode{{ID: id, Name: n.config.Name, Addrs: n.served.Status().Addrs}},
		IfEpoch:  l.Epoch, Why: "node " + n.config.Name + " adds itself",
	}
	for disk := 1; disk <= n.disks; disk++ {
		change.AddBackends = append(change.AddBackends, n.newBackend(disk, group))
	}
	if n.machine != nil {
		change.AddBackends = n.machine.newDisks(l.Layout)
	}
	return n.changeAsAdmin(ctx, l.Layout, change)
}

// changeAsAdmin requests a layout change as an administrator. It does not use the node's own connections, because a
// cluster with object lock accepts a new node only from an administrator.
func (n *Node) changeAsAdmin(ctx context.Context, l *layout.Layout, change *topology.LayoutChange) error {
	cl, err := n.dial(ctx, l.Nodes[0].Addrs[0].Remote().String())
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = topology.ChangeLayout(ctx, cl, change)
	return err
}

func (n *Node) newBackend(disk int, group foci.Group) topology.NewBackend {
	return topology.NewBackend{Node: n.served.ID(), Group: group, Dir: backendDir(disk), Limit: n.limit.bytes}
}

// addDisks gives a backend to each disk that has never had one.
func (n *Node) addDisks(ctx context.Context) error {
	l, id := n.served.Layout(), n.served.ID()
	own := l.DisksOf(id) // This includes vacant backends. Healing puts vacant backends back into service, so their disks must not get a second backend.
	if n.disks > max(n.vol.state().Disks, 1) && slices.ContainsFunc(l.Reservations(), func(r layout.Reservation) bool { return r.Node == id }) {
		return waiting("the node is moving to another group")
	}
	change := &topology.LayoutChange{IfEpoch: l.Epoch, Why: "node " + n.config.Name + " adds its new disks"}
	for disk := max(n.vol.state().Disks, 1) + 1; disk <= n.disks && len(own) > 0; disk++ {
		if !slices.ContainsFunc(own, func(b layout.Backend) bool { return strings.HasPrefix(b.Dir, diskPrefix(disk)) }) {
			change.AddBackends = append(change.AddBackends, n.newBackend(disk, topology.GroupOfNewDisk(l.Layout, own)))
		}
	}
	if n.machine != nil {
		change.AddBackends = n.machine.newDisks(l.Layout)
	}
	if len(change.AddBackends) > 0 {
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		defer cancel()
		if _, err := topology.ChangeLayout(ctx, client.Hosted(n.served.Peer()), change); err != nil {
			return err
		}
		n.log.Info("the node has added its new disks to the layout", "disks", len(change.AddBackends))
	}
	return n.vol.update(func(s *volumeState) { s.Disks = n.disks })
}

// widen starts the change that adds the node's group to the default groups. It starts the change only once, so an
// administrator can cancel it. After a switch to automatic placement, healing decides on the groups.
func (n *Node) widen(ctx context.Context) error {
	l := n.served.Layout()
	unused := l.UnusedGroups()
	isUnused := slices.ContainsFunc(l.BackendsOf(n.served.ID()), func(b *layout.Backend) bool { return slices.Contains(unused, b.Group) })
	if target := topology.WiderGroups(l.Layout, n.groups); isUnused && target != nil && !l.IsAutomatic() {
		if l.Regroup != nil {
			return waiting("another change of groups is running")
		}
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		defer cancel()
		o := bucketlayout.GroupOptions{Why: "node " + n.config.Name + " adds a replica"}
		if _, err := bucketlayout.ChangeGroups(ctx, client.Hosted(n.served.Peer()), "", target, o); err != nil {
			return err
		}
		n.log.Info("the default groups are growing; foci layout groups shows the progress", "groups", layout.GroupList(target))
	}
	return n.vol.update(func(s *volumeState) { s.Widen = false })
}

// shrink requests a change that may take space away. Its error names the command with which an administrator can confirm
// a lower redundancy. A cluster that has always been manual needs no such confirmation.
func (n *Node) shrink(ctx context.Context, change *topology.LayoutChange, command string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	cl := client.Hosted(n.served.Peer())
	// The change is planned first, because a refused change would add a line to the audit log at each attempt.
	plan, err := topology.PlanLayout(ctx, cl, change)
	if err != nil {
		return err
	}
	if plan.Impact != nil && plan.Impact.LowersRedundancy && wasPlanned(n.served.Layout().Backends) {
		return foci.Errorf(foci.Denied, "the cluster would survive fewer failures; to accept that, run %s", command)
	}
	_, err = topology.ChangeLayout(ctx, cl, change)
	return err
}

// wasPlanned reports whether automatic placement has ever placed one of the backends.
func wasPlanned(backends []layout.Backend) bool {
	return slices.ContainsFunc(backends, func(b layout.Backend) bool { return !b.Disk.IsZero() })
}
