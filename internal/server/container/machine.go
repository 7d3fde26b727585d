package container

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// userKeysFile holds the keys of a generated first user.
	userKeysFile  = "s3.keys"
	firstUserName = "admin"
)

// machine is a node whose data lies on named disks, apart from the node's directory.
type machine struct {
	*starter
	plan       *startup.Plan      // plan is the latest plan of the start.
	remembered []settings.Address // remembered holds the addresses that the start would have used without --addr.
	// givenListeners holds the operator's values for this start, and formerListeners holds the remembered values.
	givenListeners, formerListeners rememberedListeners
	start                           Start
	wasOnLoopback                   bool // wasOnLoopback is the result of [Node.WasOnLoopback].
}

// Start describes what a start with named disks has found and done.
type Start struct {
	// IsFounder reports that this machine has generated the cluster key.
	IsFounder bool
	// HasAdopted reports that this start has replaced the lost cluster key of the disks.
	HasAdopted bool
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
	former := n.vol.state()
	m := &machine{wasOnLoopback: former.isOnLoopback(), formerListeners: former.rememberedListeners}
	m.givenListeners = e.listenersOf(n.config)
	if former.Addresses == "" { // The addresses of a failed first start can return from the layout, so its limits must stay too.
		m.formerListeners = m.givenListeners.or(m.formerListeners)
	}
	if m.starter, err = n.newStarter(m, e, e.request(hostname)); err != nil {
		return err
	}
	n.machine, n.declared = m, m.declaration
	n.pickGroup = func(context.Context, *layout.Layout) (foci.Group, error) { return 0, nil }
	if m.facts.Dirs, err = e.inspectDisks(m.facts.NodeDir.Paths, n.vol.dir, e.keyFile, n.config.Encryption.MasterKeyFile); err != nil {
		return err
	}
	if err := m.settleSystemDisk(); err != nil {
		return err
	}
	if e.confirm != nil {
		measureDisks(e.fs, m.facts.Dirs)
	}
	if err := m.offerAdoption(); err != nil {
		return err
	}
	if m.plan, err = m.run(ctx); err != nil {
		return err
	}
	m.start = Start{KeyFile: n.vol.path(credential.KeyFile), IsFounder: n.vol.state().Founded, Unused: m.plan.Unused}
	m.start.HasAdopted = m.plan.LostKeys != nil
	if n.vol.state().SecretKey != "" && e.declared.Root == nil {
		m.start.UserKeysFile = n.vol.path(userKeysFile)
		if !exists(m.start.UserKeysFile) { // An existing file may have a newer secret.
			err = n.vol.saveUserKeys()
		}
	}
	if l, want := layoutOf(m.plan.Layout), e.redundancy; want.Replicas > 0 && l.IsAutomatic() && want.String() != capacity.RedundancyOf(l).String() {
		n.log.Warn(fmt.Sprintf("%s applies only to a new cluster; to change this cluster, run foci redundancy %v", e.term(envRedundancy), want))
	}
	if !e.isListInFile {
		m.start.ContextCommand = n.saveContext()
	}
	return err
}

func (m *machine) configure(p *startup.Plan) error {
	m.plan, m.env.name, m.env.cluster = p, p.Name, p.Cluster
	m.env.addresses = m.chooseAddresses(p)
	if m.facts.Founded == nil { // The layout that this start has generated already has the given addresses.
		m.remembered = m.rememberedAddresses(p)
	}
	m.Complete(m.config)
	if err := cmp.Or(m.checkAddresses(p), m.config.Complete()); err != nil {
		return err
	}
	switch {
	case (p.Action == startup.Ask || p.Loss != nil) && m.vol.lacksCredential():
		return &foci.Error{
			Kind: foci.Denied, Where: m.vol.path(credential.AdminFile),
			Msg: "a node with [tls] needs this file to query the other nodes, and to run foci survive",
			Fix: "copy the file that foci init --tls has created, and remove it when the node serves; or set tls.issuing_key",
		}
	case m.joins(p):
		return m.limit.check(!p.Layout.IsAutomatic)
	case p.Action == startup.Start && p.Loss != nil:
		return m.env.confirm(describeLoss(p))
	}
	return nil
}

func (m *machine) describe(p *startup.Plan) (*layout.Plan, error) {
	own, err := m.planNode(0)
	sizes := m.sizesOf(p.Fresh)
	for _, size := range sizes {
		b := layout.PlanBackend{Limit: display.Size(m.limit.bytes)}
		b.SetSize(size)
		own.Backends = append(own.Backends, b)
	}
	own.SetPlace(m.Placing.Place)
	r := cmp.Or(m.env.redundancy, capacity.Suited(sizes))
	plan := &layout.Plan{Cluster: m.config.Cluster, Nodes: []layout.PlanNode{own}, Replicas: r.Replicas}
	if r.IsCoded() {
		plan.Erasure = r.Code.String()
	}
	return plan, err
}

// sizesOf returns the space that new disks offer. Directories on one file system divide its space, unless they have limits.
func (m *machine) sizesOf(dirs []string) []int64 {
	sizes, spaces, sharers := make([]int64, len(dirs)), make([]wire.DiskSpace, len(dirs)), map[uint64]int64{}
	for i, dir := range dirs {
		for spaces[i].Total == 0 && dir != filepath.Dir(dir) { // The directory may not exist yet.
			spaces[i], dir = store.SpaceAt(m.env.fs, dir), filepath.Dir(dir)
		}
		sharers[spaces[i].ID]++
	}
	for i, s := range spaces {
		if sizes[i] = int64(s.Total) / sharers[s.ID]; m.limit.bytes > 0 {
			sizes[i] = min(int64(s.Total), m.limit.bytes)
		}
	}
	return sizes
}

func (m *machine) declaration() (*Declaration, error) {
	d, s := m.env.declared, m.vol.state()
	if d.Root == nil && s.SecretKey != "" {
		d.Root = &User{Name: s.AccessKey, Rights: rights.Full().String(), Secret: s.SecretKey}
	}
	return &d, nil
}

// Apply passes the start's decisions to the node.
func (n *Node) Apply(cfg *node.Config) {
	cfg.ForeignNode = n.probation.noteCall
	m := n.machine
	if m == nil {
		return
	}
	cfg.Disks, cfg.Guard = m.plan.Disks, m.facts.Request.Guard
	cfg.RestoredKeyFile = n.vol.path(credential.RestoredMasterKeyFile)
	if m.plan.Loss != nil {
		cfg.LostDisks = m.plan.Loss.Disks
	}
}

// Check fails if the layout of a single-node cluster is older than its disks. The node must then stop, because no other
// machine can supply the current layout.
func (n *Node) Check(served *node.Node) error {
	err := served.CheckLayout()
	if n.machine == nil || err == nil || !served.Layout().HasOneNode() {
		return nil
	}
	return &foci.Error{
		Kind: foci.NotReady, Msg: "the description of the cluster is older than the data, and would point at data that has moved", Err: foci.Cause(err),
		Fix: "name all disks of the machine; as a last resort, start the node without a list of disks, and follow foci doctor",
	}
}

// newDisks returns the disks that the node has yet to add to a layout. The entries name no directory, because
// paths can change.
func (m *machine) newDisks(l *layout.Layout) []topology.NewBackend {
	added := slices.DeleteFunc(l.DisksOf(m.plan.Node), func(b layout.Backend) bool {
		_, isKnown := m.plan.Disks[b.ID]
		return isKnown || b.IsExtra()
	})
	return slices.Repeat([]topology.NewBackend{{Node: m.plan.Node, Limit: m.limit.bytes}}, max(0, len(m.plan.Fresh)-len(added)))
}

// updateLayout records the addresses that --addr has given the node, so that the disks can restore them. It also removes the
// lost disks that a replaced machine does not have.
func (m *machine) updateLayout(ctx context.Context) {
	if m.env.hasFlags { // A container gets its address from its variables at each start.
		err := retry(ctx, m.log, "cannot record the node's addresses yet", func() error {
			err := m.served.RecordAddresses(ctx)
			if IsRefusal(err) {
				return fatal{err}
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			m.log.Warn("cannot record the node's addresses", "why", err)
		}
	}
	// The removal is refused until the replacement disks serve, so keep trying until the node stops.
	_ = retry(ctx, m.log, "cannot remove the lost disks yet", func() error {
		l := m.served.Layout()
		lost := slices.DeleteFunc(slices.Clone(m.plan.Surplus), func(id foci.BackendID) bool { return l.Backend(id) == nil })
		if len(lost) == 0 {
			return nil
		}
		return m.shrink(ctx, &topology.LayoutChange{Remove: lost, Why: "node " + m.config.Name + " has been replaced by a machine with fewer disks"}, "foci backend remove")
	})
}
