package container

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/credential"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/interfaces"
	"github.com/foci-store/foci/internal/transport/invite"
)

// This file turns the flags of foci serve DISK into the settings of a node.

// SystemDir is the node's directory in the container image and in the Debian package.
const SystemDir = "/var/lib/foci"

// flagNames holds the flag of foci serve that replaces each variable of foci container.
var flagNames = map[string]string{
	envJoin: "--join", envJoinSecret: "--secret", envClusterKey: "--key", envNodeName: "--name",
	envRedundancy: "--redundancy", envAllowSystemDisk: "--allow-system-disk",
}

// term returns the name by which the operator knows a setting.
func (e *environment) term(variable string) string {
	switch {
	case e.hasFlags:
		return flagNames[variable]
	case variable == envAllowSystemDisk:
		return variable + "=true"
	}
	return variable
}

// DefaultDir returns the node's directory for a command without --dir: $XDG_STATE_HOME/foci if that variable is an
// absolute path, [SystemDir] for root and for a user whose home is SystemDir, and otherwise ~/.local/state/foci.
func DefaultDir() (string, error) {
	home, err := os.UserHomeDir()
	switch state := os.Getenv("XDG_STATE_HOME"); {
	case filepath.IsAbs(state):
		return filepath.Join(state, "foci"), nil
	case os.Geteuid() == 0, home == SystemDir:
		return SystemDir, nil
	case err != nil:
		return "", foci.Errorf(foci.Invalid, "the user has no home directory for the keys: give --dir")
	}
	return filepath.Join(home, ".local", "state", "foci"), nil
}

// Flags holds the arguments of foci serve DISK and of foci survive that are not settings of a node.
type Flags struct {
	Disks            []string
	Join, Secret     string
	Redundancy       string
	AllowsSystemDisk bool
	// Confirm is nil except for foci survive. It returns an error unless the operator accepts the loss.
	Confirm func(*Loss) error
}

// PrepareDisks prepares the node of foci serve DISK. The argument given holds the settings that the operator has chosen.
func PrepareDisks(ctx context.Context, f *Flags, given settings.Node, hostname string, log *slog.Logger) (*Node, error) {
	e := newEnvironment()
	e.hasFlags = true
	err := e.parseAll(map[string]string{envJoin: f.Join, envJoinSecret: f.Secret, envRedundancy: f.Redundancy, envNodeName: given.Name})
	if err != nil {
		return nil, err
	}
	e.disks, e.allowsSystemDisk, e.confirm, e.cluster = f.Disks, f.AllowsSystemDisk, f.Confirm, given.Cluster
	switch {
	case len(given.Backends) > 0:
		return nil, foci.Errorf(foci.Invalid, "a list of disks cannot be combined with --group or [[backend]]")
	case given.Role != "" && given.Role != foci.RoleData.String(), given.TLS != settings.TLS{}, given.Insecure:
		return nil, foci.Errorf(foci.Invalid, "a list of disks cannot be combined with --role, --insecure or [tls]")
	}
	return e.prepareDisks(ctx, given, hostname, log)
}

func (e *environment) prepareDisks(ctx context.Context, given settings.Node, hostname string, log *slog.Logger) (*Node, error) {
	vol, lock, err := openVolume(given.Dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if path, _ := filepath.Abs(given.Key); given.Key != "" && path != vol.path(credential.KeyFile) {
		text, err := files.ReadTextFile(files.OS(), path, maxFile)
		if err == nil {
			e.keys, err = auth.ParseKeys(text)
		}
		if err != nil {
			return nil, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "the cluster key cannot be used", Err: err}
		}
		e.keyFile = path
	}
	if err := e.checkJoin(); err != nil {
		return nil, err
	}
	e.givenAddresses = given.Addresses
	n := &Node{vol: vol, log: log, config: &given, groups: usualReplicas}
	n.Placing.Place = given.Place()
	return n, n.prepareMachine(ctx, e, hostname)
}

// Complete extends the operator's settings with the values that a start with named disks has chosen. It does nothing
// for other nodes.
func (n *Node) Complete(c *settings.Node) {
	m := n.machine
	if m == nil {
		return
	}
	e := m.env
	c.Dir, c.Key, c.Cluster, c.Name = n.vol.dir, n.vol.path(credential.KeyFile), e.cluster, e.name
	c.Backends = nil
	for _, dir := range m.plan.Fresh {
		c.Backends = append(c.Backends, settings.Backend{Dir: dir})
	}
	if !e.hasFlags { // The generated file of a container has the other settings.
		return
	}
	c.Seeds = append(e.seeds(), c.Seeds...)
	c.Addresses = e.addresses
	host := "" // The empty host stands for all interfaces.
	if own, err := route.ParseAddress(c.Addresses[0].Addr); err == nil && isLoopback(own.Host) {
		host = own.Host
	}
	c.S3.Listen = cmp.Or(c.S3.Listen, net.JoinHostPort(host, "9000"))
	if c.Console.Listen == "" {
		c.Console.Listen = net.JoinHostPort(host, "9001")
		c.Console.SelfSigned = c.Console.SelfSigned || host == "" && c.Console.Cert == "" && len(c.Console.TrustedProxies) == 0
	}
}

func (e *environment) seeds() (all []route.Remote) {
	for _, text := range e.join {
		remote, _ := route.ParseRemote(text) // The text has been validated.
		all = append(all, remote)
	}
	return all
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// chooseAddresses returns the node's addresses. A start without --addr keeps the last addresses, because a machine that fell
// back to loopback would drop out of its cluster.
func (m *machine) chooseAddresses(p *startup.Plan) (all []settings.Address) {
	if len(m.env.givenAddresses) > 0 {
		return m.env.givenAddresses
	}
	texts := strings.Fields(m.vol.state().Addresses)
	var listed, stored []string
	if len(texts) == 0 || p.Layout != m.facts.Home.Layout {
		listed, stored = recordedAddresses(p.Layout, p.Node), recordedAddresses(m.facts.Home.Layout, p.Node)
	}
	// Prefer the layout's addresses to those in a restored directory, unless this machine replaces another.
	if listed != nil && (len(texts) == 0 || !slices.Equal(listed, stored)) && !slices.Contains(p.Writes, startup.NoteJoining) {
		texts = listed
	}
	for _, text := range texts {
		all = append(all, settings.Address{Addr: text})
	}
	if all != nil {
		return all
	}
	host := "127.0.0.1"
	if seeds := m.env.seeds(); seeds != nil {
		host = cmp.Or(invite.LocalHost(seeds[0]), host)
	}
	return []settings.Address{{Addr: net.JoinHostPort(host, meshPort)}}
}

// recordedAddresses returns a node's addresses in a layout, which may be nil. The disks of a single machine may have moved to
// another machine, so the result omits the addresses that such a node cannot use.
func recordedAddresses(summary *startup.Layout, node foci.NodeID) (texts []string) {
	l := layoutOf(summary)
	if l == nil || !slices.Contains(l.NodeIDs(), node) {
		return nil
	}
	for _, a := range reachableAddresses(l, &l.Nodes[slices.Index(l.NodeIDs(), node)]) {
		if len(l.Nodes) > 1 || isLocal(a.Host) {
			texts = append(texts, a.String())
		}
	}
	return texts
}

// isLocal is false for a host name, which may now stand for another machine.
func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && interfaces.Has(ip)
}

// reachableAddresses returns a member's addresses for a start without --addr. A layout from 0.7.0 has the addresses with
// which the member joined, so it may list the first machine with loopback although the other machines are elsewhere.
func reachableAddresses(l *layout.Layout, own *layout.Node) []route.Address {
	for _, other := range l.Nodes {
		if isLoopback(own.Addrs[0].Host) && !isLoopback(other.Addrs[0].Host) {
			if a, err := parseAddress(invite.LocalHost(other.Addrs[0].Remote())); err == nil {
				return []route.Address{a}
			}
		}
	}
	return own.Addrs
}

// saveAddresses records the node's addresses for the next start and for foci invite.
func (n *Node) saveAddresses() error {
	var texts []string
	for _, a := range n.config.Addresses {
		texts = append(texts, a.Addr)
	}
	return n.vol.update(func(s *volumeState) { s.Addresses = strings.Join(texts, " ") })
}

// WithPort adds the default port to an address that is only a host.
func WithPort(address string) string {
	if a, err := parseAddress(address); err == nil {
		return a.String()
	}
	return address
}
