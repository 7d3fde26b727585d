package container

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/contexts"
	"github.com/foci-store/foci/internal/cli/credential"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/operate/provision"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// singleConfig is the generated configuration file. It is not named foci.toml, because that file belongs to the user.
	singleConfig = "container.toml"
	contextName  = "container"
	// serveContextName is the context of foci serve DISK.
	serveContextName = "server"
)

// OwnConfig returns the path of the volume's foci.toml, or "" if the volume has none. A volume with that file is
// configured only by the file, so OwnConfig fails if a variable of foci container is set.
func OwnConfig(dir string, getenv func(string) string) (string, error) {
	path := filepath.Join(dir, settings.File)
	if _, err := os.Lstat(path); err != nil {
		return "", nil // PrepareSingle reports a volume that cannot be read.
	}
	if i := slices.IndexFunc(variables, func(name string) bool { return getenv(name)+getenv(name+"_FILE") != "" }); i >= 0 {
		return "", &foci.Error{
			Kind: foci.Invalid, Msg: variables[i] + " has no effect, because " + path + " configures this node",
			Fix: "unset the variable; add users with foci user add",
		}
	}
	return path, nil
}

// PrepareSingle prepares the node of foci container. On an empty volume, it creates a new cluster, or waits for the layout
// of the cluster that FOCI_JOIN names.
func PrepareSingle(ctx context.Context, dir, hostname string, getenv func(string) string, log *slog.Logger) (*Node, error) {
	e, err := readEnvironment(getenv)
	if err != nil {
		return nil, err
	}
	vol, lock, err := openVolume(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	n := &Node{
		ConfigFile: vol.path(singleConfig), vol: vol, log: log, groups: usualReplicas, disks: 1,
		limit:    diskLimit{e.limit, envDiskLimit},
		declared: func() (*provision.Declaration, error) { return &e.declared, nil },
		Placing:  Placing{Place: e.place},
	}
	n.pickGroup = func(ctx context.Context, l *layout.Layout) (foci.Group, error) {
		if e.group != 0 || l.IsAutomatic() {
			return e.group, n.allowGroup(ctx, l, e.group)
		}
		return n.lightestGroup(ctx, l), nil
	}
	if e.group != 0 {
		n.Placing.GroupFixedBy = "the variable " + envGroup
	}
	prepare := n.prepareVolume
	if e.disks != nil {
		prepare = n.prepareBesideVolume
	}
	if err := prepare(ctx, e, hostname); err != nil {
		return nil, err
	}
	text, _, err := encodeConfig(e.config(hostname))
	if err != nil {
		return nil, err
	}
	return n, vol.write(singleConfig, text)
}

// prepareBesideVolume prepares a container whose volume holds only the keys and the node's own state.
func (n *Node) prepareBesideVolume(ctx context.Context, e *environment, hostname string) (err error) {
	if err := e.checkPersistent(n.vol.dir, vfs.Mounts()); err != nil {
		return err
	}
	if _, n.config, err = encodeConfig(e.config(hostname)); err != nil {
		return err
	}
	n.disks = 0
	return n.prepareMachine(ctx, e, hostname)
}

// prepareVolume prepares a container that keeps its data on its volume.
func (n *Node) prepareVolume(ctx context.Context, e *environment, hostname string) error {
	l, err := n.vol.layout()
	if err != nil {
		return err
	}
	if err := e.matchIdentity(n.vol, l, n.log); err != nil {
		return err
	}
	if l == nil {
		if err := n.redeem(ctx, e); err != nil {
			return err
		}
	}
	e.cluster = cmp.Or(e.cluster, n.vol.state().Cluster)
	if _, n.config, err = encodeConfig(e.config(hostname)); err != nil {
		return err
	}
	if err := n.limit.check(l == nil && e.join == nil && (e.group != 0 || n.configuresGroup())); err != nil {
		return err
	}
	keys, err := e.pickKeys(n.vol, l)
	if err == nil {
		err = n.vol.saveKeys(keys)
	}
	if err == nil && l == nil {
		err = n.firstLayout(ctx, e)
	}
	if err != nil {
		return err
	}
	if command := n.saveContext(); command != "" {
		n.log.Info("commands in this container need --credential " + n.vol.path(credential.AdminFile) + ", because no context was saved")
	}
	return nil
}

// matchIdentity takes the node's name from the layout if the layout lists the node, because a container's host name can change at
// each start. It refuses a name or a group that contradicts the layout.
func (e *environment) matchIdentity(vol *volume, l *layout.Layout, log *slog.Logger) error {
	id, found, err := identity.Load(vfs.OS(), vol.dir)
	if err != nil || l == nil {
		return err
	}
	i := slices.IndexFunc(l.Nodes, func(n layout.Node) bool {
		return n.ID == id.Node || !found && e.join == nil && l.Epoch == 1 && len(l.Nodes) == 1 // The first start was interrupted.
	})
	if i < 0 {
		return nil
	}
	own := l.Nodes[i]
	if err := e.takeName(own.Name); err != nil {
		return err
	}
	disks := l.DisksOf(own.ID)
	if e.group != 0 && wasPlanned(disks) { // The node must still start after a switch in either direction.
		log.Warn(envGroup + " does not apply, because automatic placement has taken over the node's disk: unset the variable")
		return nil
	}
	if e.group != 0 && len(disks) > 0 && !slices.ContainsFunc(disks, func(b layout.Backend) bool { return b.Group == e.group }) {
		return foci.Errorf(foci.Invalid, "%s is %d, but the node is in group %d, and cannot change its group: correct or unset the variable", envGroup, e.group, disks[0].Group)
	}
	return nil
}

// takeName sets the name that the layout gives the node.
func (e *environment) takeName(name string) error {
	if e.name != "" && e.name != name {
		return foci.Errorf(foci.Invalid, "%s is %s, but the data belongs to node %s, and a node cannot be renamed: correct or omit the setting", e.term(envNodeName), e.name, name)
	}
	e.name = name
	return nil
}

// nameFrom returns the default name of a node.
func nameFrom(hostname string) string {
	if auth.CheckName(hostname) != nil {
		return "node"
	}
	return hostname
}

// config returns the node's settings.
func (e *environment) config(hostname string) table {
	address, err := e.address, error(nil)
	if address == (route.Address{}) {
		if address, err = parseAddress(hostname); err != nil {
			address, _ = parseAddress("127.0.0.1") // This address is valid.
		}
	}
	everywhere := "0.0.0.0"
	if address.Family == route.IPv6 {
		everywhere = "::"
	}
	defaults := table{
		"key": credential.KeyFile, "metrics": "127.0.0.1:9100",
		"address": []table{{"addr": address.String(), "listen": net.JoinHostPort(everywhere, strconv.Itoa(int(address.Port)))}},
		"s3":      table{"listen": ":9000"},
		"console": table{"listen": ":9001", "self_signed": true},
	}
	if e.join != nil {
		defaults["seeds"] = e.join
	}
	if e.indexDir != "" {
		defaults["disk"] = table{"index_dir": e.indexDir}
	}
	dropSelfSigned(e.settings, defaults)
	addDefaults(e.settings, defaults)
	e.settings["name"] = cmp.Or(e.name, nameFrom(hostname))
	if e.cluster != "" {
		e.settings["cluster"] = e.cluster
	}
	return e.settings
}

// pickKeys returns the cluster keys. It generates a key only for a new cluster on a volume without data.
func (e *environment) pickKeys(vol *volume, l *layout.Layout) ([]auth.Key, error) {
	stored, err := readKeys(vol.dir)
	if err != nil && e.keys == nil {
		return nil, err
	}
	hasData, err := vol.holdsData()
	refuse := func(msg, fix string) ([]auth.Key, error) {
		return nil, &foci.Error{Kind: foci.Invalid, Where: vol.dir, Msg: msg, Fix: fix}
	}
	switch {
	case err != nil:
		return nil, err
	case hasData && l == nil && e.join == nil:
		return refuse("the volume holds data but no "+identity.LayoutFile, "restore that file from a backup, or set "+envJoin+" to fetch the layout from another node")
	case hasData && e.keys != nil && stored != nil && !shareKey(e.keys, stored):
		return refuse(envClusterKey+" differs from the key on the volume", "correct or unset the variable; to rotate the key, list both keys first")
	case !hasData && e.join == nil && e.keys != nil:
		return refuse("the volume is empty and "+envClusterKey+" is set, so a new cluster would share its key with another", "set "+envJoin+" to join that cluster, or unset "+envClusterKey)
	case !hasData && e.join == nil && e.declared.Root == nil:
		return refuse("the volume is empty, and a new cluster needs a first user", "set "+envAccessKey+" and "+envSecretKey+", or put a foci.toml on the volume")
	case e.keys != nil:
		return e.keys, nil
	case stored != nil && (hasData || e.join != nil): // Any other key may be left from an attempt to join a cluster.
		return stored, nil
	case hasData || e.join != nil:
		return refuse("the volume has no "+credential.KeyFile, "set "+envClusterKey+" to the content of that file on another node or in a backup")
	}
	key, err := auth.NewKey(rand.Reader)
	return []auth.Key{key}, err
}

// firstLayout creates or fetches the layout for a volume that has none.
func (n *Node) firstLayout(ctx context.Context, e *environment) error {
	if e.join == nil {
		return n.createCluster(e.group)
	}
	l, err := n.awaitLayout(ctx, e)
	if err != nil {
		return err
	}
	return n.vol.saveLayout(l)
}

// awaitLayout returns the layout of the cluster that the node joins.
func (n *Node) awaitLayout(ctx context.Context, e *environment) (*layout.Layout, error) {
	switch l, err := n.awaitCluster(ctx, e); {
	case err != nil:
		return nil, err
	case !slices.ContainsFunc(l.Nodes, func(other layout.Node) bool { return other.Name == n.config.Name }):
		return l, cmp.Or(checkGroup(l, e.group), n.limit.check(e.group != 0 || !l.IsAutomatic()))
	case e.name == "":
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "the cluster already has a node with this host name, " + n.config.Name,
			Fix: "set " + e.term(envNodeName) + " to that name to replace the node's lost data, or to another name to add a node",
		}
	default:
		return l, nil
	}
}

// awaitCluster is like [Node.awaitLayout], but does not check that the node can join.
func (n *Node) awaitCluster(ctx context.Context, e *environment) (l *layout.Layout, err error) {
	err = retry(ctx, n.log, "waiting for the layout of the cluster that "+e.term(envJoin)+" names", func() (err error) {
		l, err = n.fetchLayout(ctx)
		return err
	})
	return l, err
}

// createCluster stores the layout of a new cluster, which is automatic unless the node's settings name a group.
func (n *Node) createCluster(group foci.Group) error {
	own, err := n.planNode(cmp.Or(group, 1))
	if err != nil {
		return err
	}
	plan := &layout.Plan{Cluster: n.config.Cluster, Nodes: []layout.PlanNode{own}}
	if group == 0 && !n.configuresGroup() {
		n.makeAutomatic(plan, []layout.Place{n.Placing.Place})
	}
	l, err := layout.Init(plan, rand.Reader)
	if err != nil {
		return err
	}
	return n.vol.saveLayout(l)
}

// configuresGroup reports whether a [[backend]] section of the node's settings names a group.
func (n *Node) configuresGroup() bool {
	return slices.ContainsFunc(n.config.Backends, func(b settings.Backend) bool { return b.Group != 0 })
}

// makeAutomatic removes the groups from a plan, and gives each disk the configured limit. The argument places has an
// entry for each node.
func (n *Node) makeAutomatic(plan *layout.Plan, places []layout.Place) {
	plan.Replicas = n.groups
	for i := range plan.Nodes {
		node := &plan.Nodes[i]
		node.SetPlace(places[i])
		for j, b := range node.Backends {
			node.Backends[j] = layout.PlanBackend{Dir: b.Dir, Limit: display.Size(n.limit.bytes)}
		}
	}
}

// planNode describes the node for the first layout of a cluster.
func (n *Node) planNode(group foci.Group) (layout.PlanNode, error) {
	own := layout.PlanNode{Name: n.config.Name}
	for _, a := range n.config.Addresses {
		address, err := route.ParseAddress(a.Addr)
		if err != nil {
			return own, err
		}
		own.Addrs = append(own.Addrs, address)
	}
	for disk := 1; disk <= n.disks; disk++ {
		own.Backends = append(own.Backends, layout.PlanBackend{Group: group, Dir: backendDir(disk)})
	}
	return own, nil
}

// ownRemote returns the address at which a process on the same machine reaches the node.
func (n *Node) ownRemote() string {
	first := n.config.Addresses[0]
	bind, _ := route.ParseBind(first.Addr, first.Listen) // The settings have been validated.
	if ip := bind.Listen.Addr(); ip.IsUnspecified() {
		return net.JoinHostPort(map[bool]string{true: "127.0.0.1", false: "::1"}[ip.Is4()], strconv.Itoa(int(bind.Listen.Port())))
	}
	return bind.ListenOn()
}

// saveContext lets the foci commands of this user reach the node without flags. It changes nothing if the user has other
// contexts, because the user's commands must keep reaching the same cluster. If saveContext saves no context, it returns
// the command with which the user can save a context.
func (n *Node) saveContext() (command string) {
	if len(n.config.Addresses) == 0 {
		return ""
	}
	own := contexts.Context{Name: contextName, Cluster: n.config.Cluster, Remotes: []string{n.ownRemote()}, Credential: n.vol.path(credential.AdminFile)}
	if n.ConfigFile == "" {
		own.Name = serveContextName
	}
	err := contexts.Change(func(all *contexts.All) error {
		if slices.ContainsFunc(all.Contexts, func(c contexts.Context) bool { return c.Name != own.Name }) {
			return errors.ErrUnsupported
		}
		return all.Add(own)
	})
	if err == nil {
		return ""
	}
	return fmt.Sprintf("foci context add %s -R %s --credential %s", own.Name, own.Remotes[0], own.Credential)
}
