package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/server/contexts"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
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
	if !exists(path) {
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
func PrepareSingle(ctx context.Context, h hostenv.Host, dir string, log *slog.Logger) (*Node, error) {
	hostname := h.Hostname()
	e, err := readEnvironment(h)
	if err != nil {
		return nil, err
	}
	vol, lock, err := openVolume(e.fs, dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	n := &Node{
		ConfigFile: vol.path(singleConfig), host: h, vol: vol, log: log, groups: usualReplicas, disks: 1,
		limit:    diskLimit{e.limit, envDiskLimit},
		declared: func() (*Declaration, error) { return &e.declared, nil },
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
	if _, n.config, err = encodeConfig(e.config(hostname)); err != nil {
		return err
	}
	n.disks = 0
	return n.prepareMachine(ctx, e, hostname)
}

// single is a container that keeps its data on its volume.
type single struct {
	*starter
	hostname string
}

func (n *Node) prepareVolume(ctx context.Context, e *environment, hostname string) (err error) {
	s := &single{hostname: hostname}
	if s.starter, err = n.newStarter(s, e, e.request(hostname)); err != nil {
		return err
	}
	if _, err := s.run(ctx); err != nil {
		return err
	}
	if command := n.saveContext(); command != "" {
		n.log.Info("commands in this container need --credential " + n.vol.path(credential.AdminFile) + ", because no context was saved")
	}
	return nil
}

func (s *single) configure(p *startup.Plan) (err error) {
	e, l := s.env, layoutOf(p.Layout)
	e.name, e.cluster = p.Name, p.Cluster
	if _, s.config, err = encodeConfig(e.config(s.hostname)); err != nil {
		return err
	}
	switch {
	case p.Action == startup.Found:
		return s.limit.check(e.group != 0 || s.configuresGroup())
	case s.joins(p):
		return cmp.Or(checkGroup(l, e.group), s.limit.check(e.group != 0 || !l.IsAutomatic()))
	case p.Action == startup.Start && s.facts.NodeDir.Layout != nil && e.group != 0:
		return s.checkOwnGroup(l)
	}
	return nil
}

// checkOwnGroup refuses a value of FOCI_GROUP that contradicts the layout.
func (s *single) checkOwnGroup(l *layout.Layout) error {
	var disks []layout.Backend
	if i := slices.IndexFunc(l.Nodes, func(n layout.Node) bool { return n.Name == s.config.Name }); i >= 0 {
		disks = l.DisksOf(l.Nodes[i].ID)
	}
	if wasPlanned(disks) { // The node must still start after a switch between manual and automatic placement.
		s.log.Warn(envGroup + " does not apply, because automatic placement has taken over the node's disk: unset the variable")
		return nil
	}
	if g := s.env.group; len(disks) > 0 && !slices.ContainsFunc(disks, func(b layout.Backend) bool { return b.Group == g }) {
		return foci.Errorf(foci.Invalid, "%s is %d, but the node is in group %d, and cannot change its group: correct or unset the variable", envGroup, g, disks[0].Group)
	}
	return nil
}

// describe returns an automatic cluster, unless the node's settings name a group.
func (s *single) describe(*startup.Plan) (*layout.Plan, error) {
	own, err := s.planNode(cmp.Or(s.env.group, 1))
	plan := &layout.Plan{Cluster: s.config.Cluster, Nodes: []layout.PlanNode{own}}
	if s.env.group == 0 && !s.configuresGroup() {
		s.makeAutomatic(plan, []layout.Place{s.Placing.Place})
	}
	return plan, err
}

// nameFrom returns the default name of a node.
func nameFrom(hostname string) string {
	if auth.CheckName(hostname) != nil {
		return "node"
	}
	return hostname
}

// config returns the node's settings.
func (e *environment) config(hostname string) tomlTable {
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
	defaults := tomlTable{
		"key": credential.KeyFile, "metrics": "127.0.0.1:9100",
		"address": []tomlTable{{"addr": address.String(), "listen": net.JoinHostPort(everywhere, strconv.Itoa(int(address.Port)))}},
		"s3":      tomlTable{"listen": ":9000"},
		"console": tomlTable{"listen": ":9001", "self_signed": true},
	}
	addDefaults(defaults, tomlTable{"s3": e.s3})
	if e.join != nil {
		defaults["seeds"] = e.join
	}
	if e.indexDir != "" {
		defaults["disk"] = tomlTable{"index_dir": e.indexDir}
	}
	yieldToCertificate(e.settings, defaults, "console", "self_signed")
	addDefaults(e.settings, defaults)
	e.settings["name"] = cmp.Or(e.name, nameFrom(hostname))
	if e.cluster != "" {
		e.settings["cluster"] = e.cluster
	}
	return e.settings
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
		return net.JoinHostPort(loopbackFor(ip), strconv.Itoa(int(bind.Listen.Port())))
	}
	return bind.ListenOn()
}

// saveContext lets the foci commands of this user reach the node without flags. It changes nothing if the user already
// has a context with another name, because the user's commands must keep reaching the same cluster. If saveContext
// saves no context, it returns the command with which the user can save a context.
func (n *Node) saveContext() (command string) {
	if len(n.config.Addresses) == 0 {
		return ""
	}
	own := contexts.Context{Name: contextName, Cluster: n.config.Cluster, Remotes: []string{n.ownRemote()}, Credential: n.vol.path(credential.AdminFile)}
	if n.ConfigFile == "" {
		own.Name = serveContextName
	}
	err := contexts.Change(n.host, func(all *contexts.All) error {
		if n.ConfigFile == "" {
			own.Name = serverContextName(all.Contexts, own.Credential)
		}
		isOther := func(c contexts.Context) bool { return c.Name != own.Name }
		if n.vol.leavesCredential() || slices.ContainsFunc(all.Contexts, isOther) {
			return errors.ErrUnsupported
		}
		return all.Add(own)
	})
	if err == nil {
		return ""
	}
	return fmt.Sprintf("foci context add %s -R %s --credential %s", own.Name, own.Remotes[0], own.Credential)
}

// serverContextName returns the first name in the series "server", "server-2", and so on, that no other server uses.
// The credential file identifies a server. If that file has been deleted, the name is free again.
func serverContextName(saved []contexts.Context, credentialFile string) string {
	own, _ := os.Stat(credentialFile) // If the file is missing, it equals no other file.
	name := serveContextName
	isTaken := func(c contexts.Context) bool {
		if c.Name != name {
			return false
		}
		other, err := os.Stat(c.Credential)
		return !errors.Is(err, fs.ErrNotExist) && !os.SameFile(own, other)
	}
	for i := 2; slices.ContainsFunc(saved, isTaken); i++ {
		name = fmt.Sprintf("%s-%d", serveContextName, i)
	}
	return name
}
