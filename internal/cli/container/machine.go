package container

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/credential"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/operate/provision"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// userKeysFile holds the keys of a generated first user.
	userKeysFile  = "s3.keys"
	firstUserName = "admin"
)

// machine prepares a node whose data lies on named disks, apart from the node's directory.
type machine struct {
	*Node
	env      *environment
	hostname string
	named    []*disk
	id       identity.Identity // id is zero until the node is known.
	keys     []auth.Key

	fresh []string         // fresh is [assignment.fresh].
	known []foci.BackendID // known lists the node's disks at the start.
	// additions is the number of disks that the node adds to the layout.
	additions int
	loss      *Loss // loss is nil except for foci survive.
	start     Start
}

// Start describes what a start with named disks has found and done.
type Start struct {
	// IsFounder reports that this machine has generated the cluster key.
	IsFounder bool
	// KeyFile is the path of the cluster key. UserKeysFile is empty unless the node has generated the first user.
	KeyFile, UserKeysFile string
	// Unused has the reason for each named directory that the node leaves alone.
	Unused []error
	// ContextCommand is the command that points this user's foci commands at the node. It is empty if they already
	// reach the node.
	ContextCommand string
}

// Start returns nil unless the node has named disks.
func (n *Node) Start() *Start {
	if n.machine == nil {
		return nil
	}
	return &n.machine.start
}

// prepareMachine creates, joins, restores or restarts the node. The caller has set n.config, and has locked the volume.
func (n *Node) prepareMachine(ctx context.Context, e *environment, hostname string) (err error) {
	m := &machine{Node: n, env: e, hostname: hostname}
	n.machine = m
	n.declared = m.declaration
	n.pickGroup = func(context.Context, *layout.Layout) (foci.Group, error) { return 0, nil }
	if m.named, err = inspectDisks(e.fs, e.disks); err != nil {
		return err
	}
	e.refuseSystemDisk(m.named)
	keyPaths := slices.DeleteFunc([]string{n.vol.dir, e.keyFile, n.config.Encryption.MasterKeyFile}, func(path string) bool { return path == "" })
	if err := e.keepKeysApart(m.named, keyPaths); err != nil {
		return err
	}
	stored, err := n.vol.layout()
	if err != nil {
		return err
	}
	if m.id, _, err = identity.LoadNewest(e.fs, n.vol.dir); err != nil {
		return err
	}
	saved := m.id
	l, err := m.findLayout(ctx, stored)
	if err != nil {
		return err
	}
	if err := m.assign(l); err != nil {
		return err
	}
	return m.save(l, stored, &saved)
}

// findLayout returns the layout with which the node starts. It also sets the node's keys, ID and name.
func (m *machine) findLayout(ctx context.Context, stored *layout.Layout) (l *layout.Layout, err error) {
	if stored == nil && !slices.ContainsFunc(m.named, func(d *disk) bool { return d.trouble == nil }) {
		return nil, m.refuseDisks("no disk can be used")
	}
	if err := m.findKeys(ctx, stored); err != nil {
		return nil, err
	}
	if stored != nil {
		return m.restart(stored)
	}
	switch copies, err := m.copiesOfCluster(ctx); {
	case err != nil:
		return nil, err
	case len(copies) > 0:
		return m.restore(ctx, copies)
	case m.env.confirm != nil:
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "no disk has data of the key's cluster", Fix: "name the surviving disk, and give the saved cluster key"}
	case m.env.join != nil:
		return m.joinCluster(ctx)
	case m.holdsData():
		return nil, m.refuseKey()
	}
	return m.create()
}

func (m *machine) holdsData() bool { return slices.ContainsFunc(m.named, (*disk).holdsData) }

// refuseDisks returns an error that lists the troubles of the named directories.
func (m *machine) refuseDisks(msg string) error {
	return foci.Errorf(foci.Invalid, "%s: %w", msg, errors.Join(m.troubles()...))
}

func (m *machine) troubles() (all []error) {
	for _, d := range m.named {
		if d.trouble != nil {
			all = append(all, d.trouble)
		}
	}
	return all
}

// create returns the layout of a new cluster. Unlike a restart, it needs every named disk: an unreadable or unmounted disk
// may hold an existing cluster, and the number of disks decides the redundancy.
func (m *machine) create() (*layout.Layout, error) {
	if m.troubles() != nil {
		return nil, m.refuseDisks("no cluster was created")
	}
	// Only a key from an interrupted creation may be replaced.
	if s := m.vol.state(); m.keys != nil && (!s.Founded || s.Member || m.env.keys != nil) {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "there is a cluster key, but the disks are empty",
			Fix: fmt.Sprintf("mount the cluster's disks, or join with %s; for a new cluster, omit %s and remove %s",
				m.env.term(envJoin), m.env.term(envClusterKey), m.vol.path(credential.KeyFile)),
		}
	}
	if err := m.setName(nil); err != nil {
		return nil, err
	}
	own, err := m.planNode(0)
	if err != nil {
		return nil, err
	}
	disks := len(assignDisks(new(layout.Layout), &identity.Identity{}, m.vol.dir, m.named).fresh)
	own.Backends = slices.Repeat([]layout.PlanBackend{{Limit: display.Size(m.limit.bytes)}}, disks)
	own.SetPlace(m.Placing.Place)
	r := cmp.Or(m.env.redundancy, topology.SuitedRedundancy(disks))
	plan := &layout.Plan{Cluster: m.config.Cluster, Nodes: []layout.PlanNode{own}, Replicas: r.Replicas}
	if r.IsCoded() {
		plan.Erasure = r.Code.String()
	}
	if r.Code.Shards() > disks {
		return nil, foci.Errorf(foci.Invalid, "%s %v needs %d disks on separate devices, but there are %d: add disks, or omit the setting",
			m.env.term(envRedundancy), r, r.Code.Shards(), disks)
	}
	l, err := layout.Init(plan, rand.Reader)
	if err != nil {
		return nil, err
	}
	m.id = identity.Identity{Cluster: l.Cluster, Node: l.Nodes[0].ID}
	return l, m.generateKeys()
}

// generateKeys generates the cluster key, and the first user unless the operator has declared one.
func (m *machine) generateKeys() error {
	key, err := auth.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	m.keys = []auth.Key{key}
	return m.vol.update(func(s *volumeState) {
		s.Founded = true
		if m.env.declared.Root == nil {
			s.AccessKey, s.SecretKey = firstUserName, account.NewSecret()
		}
	})
}

func (m *machine) declaration() (*provision.Declaration, error) {
	d, s := m.env.declared, m.vol.state()
	if d.Root == nil && s.SecretKey != "" {
		d.Root = &provision.User{Name: s.AccessKey, Rights: rights.Full().String(), Secret: s.SecretKey}
	}
	return &d, nil
}

// joinCluster returns the layout of the cluster that the node joins. If the layout already lists the
// node's name, the node has lost its disks, and takes over the listed ID.
func (m *machine) joinCluster(ctx context.Context) (*layout.Layout, error) {
	if !slices.ContainsFunc(m.named, (*disk).isBlank) {
		return nil, m.refuseKey()
	}
	if err := cmp.Or(m.setName(nil), m.vol.saveKeys(m.keys)); err != nil {
		return nil, err
	}
	l, err := m.awaitLayout(ctx, m.env)
	if err != nil {
		return nil, err
	}
	id, err := foci.NewUUID(rand.Reader)
	if err != nil {
		return nil, err
	}
	m.id = identity.Identity{Cluster: l.Cluster, Node: foci.NodeID(id)}
	if i := slices.IndexFunc(l.Nodes, func(n layout.Node) bool { return n.Name == m.config.Name }); i >= 0 {
		m.id.Node = l.Nodes[i].ID
	}
	// The first user of a cluster that this directory once founded must not appear in the joined cluster.
	return l, m.vol.update(func(s *volumeState) { s.Founded, s.Member, s.AccessKey, s.SecretKey = false, false, "", "" })
}

// setName takes the names of the cluster and of the node from a layout, which may be nil, and completes the settings.
func (m *machine) setName(l *layout.Layout) error {
	e := m.env
	if l != nil {
		if e.cluster != "" && e.cluster != l.Cluster {
			return foci.Errorf(foci.Invalid, "the disks belong to cluster %s, not to %.80q: correct or omit the setting", l.Cluster, e.cluster)
		}
		e.cluster = l.Cluster
		if i := slices.Index(l.NodeIDs(), m.id.Node); i >= 0 {
			if err := e.takeName(l.Nodes[i].Name); err != nil {
				return err
			}
			if len(l.Nodes) > 1 {
				e.memberAddresses = reachableAddresses(l, &l.Nodes[i])
			}
		}
	}
	m.Complete(m.config)
	return m.config.Complete()
}

// assign matches the named directories with the node's disks.
func (m *machine) assign(l *layout.Layout) error {
	if !l.IsAutomatic() && !m.id.CopiesLayout {
		return &foci.Error{
			Kind: foci.Invalid, Msg: "a list of disks needs automatic placement, but the cluster has groups",
			Fix: "start the node without the list, or first run foci layout placement automatic",
		}
	}
	if m.env.confirm != nil {
		if err := m.planLoss(l); err != nil {
			return err
		}
	}
	a := assignDisks(l, &m.id, m.vol.dir, m.named)
	m.additions, m.fresh = a.apply(), a.fresh
	for _, b := range a.own {
		m.known = append(m.known, b.ID)
	}
	m.start.Unused = m.troubles()
	if want := m.env.redundancy; want.Replicas > 0 && l.IsAutomatic() && want.String() != topology.RedundancyOf(l).String() {
		m.log.Warn(fmt.Sprintf("%s applies only to a new cluster; to change this cluster, run foci redundancy %v", m.env.term(envRedundancy), want))
	}
	return nil
}

// save stores the result in the node's directory. The layout comes last, so that an interrupted first start begins again.
func (m *machine) save(l, stored *layout.Layout, saved *identity.Identity) error {
	if err := m.vol.saveKeys(m.keys); err != nil {
		return err
	}
	m.start.KeyFile, m.start.IsFounder = m.vol.path(credential.KeyFile), m.vol.state().Founded
	if s := m.vol.state(); s.SecretKey != "" && m.env.declared.Root == nil {
		m.start.UserKeysFile = m.vol.path(userKeysFile)
		if err := m.vol.write(userKeysFile, fmt.Appendf(nil, "access_key %s\nsecret_key %s\n", s.AccessKey, s.SecretKey)); err != nil {
			return err
		}
	}
	if !reflect.DeepEqual(m.id, *saved) { // A node must be able to restart on a full disk.
		m.id.Saved = saved.Saved + 1
		if err := m.id.Save(m.env.fs, m.vol.dir); err != nil {
			return notWritable(m.vol.path(identity.File), err)
		}
	}
	if err := m.saveAddresses(); err != nil {
		return err
	}
	m.start.ContextCommand = m.saveContext()
	if l == stored {
		return nil
	}
	if len(l.Nodes) == 1 { // An older Raft log would bring the older layout back.
		if err := m.discardRaftLog(); err != nil {
			return err
		}
	}
	return m.vol.saveLayout(l)
}

// newDisks returns the disks that the node has yet to add to a layout. The entries name no directory, because
// paths can change.
func (m *machine) newDisks(l *layout.Layout) []client.NewBackend {
	added := slices.DeleteFunc(mainBackends(l, m.id.Node), func(b layout.Backend) bool { return slices.Contains(m.known, b.ID) })
	return slices.Repeat([]client.NewBackend{{Node: m.id.Node, Limit: m.limit.bytes}}, max(0, m.additions-len(added)))
}
