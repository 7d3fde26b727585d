package container

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/invite"
)

// This file chooses and remembers the addresses of foci serve DISK.
//
// With --addr 0.0.0.0, the node listens on all addresses, and advertises only loopback. The layout then holds no
// address that DHCP could change. Clients on other machines keep using the address that they have dialed. Other nodes
// cannot do that, so a cluster of several machines needs fixed addresses.

// Address returns the setting for a value of --addr, in which the port is optional.
func Address(text string) settings.Address {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), meshPort
	}
	if ip, _ := netip.ParseAddr(cmp.Or(host, "0.0.0.0")); ip.IsUnspecified() && text != "" {
		if own, err := route.ParseAddress(net.JoinHostPort(loopbackFor(ip), port)); err == nil {
			return settings.Address{Addr: own.String(), Listen: net.JoinHostPort(ip.String(), port), IsWildcard: true}
		}
	}
	if a, err := parseAddress(text); err == nil {
		text = a.String()
	}
	return settings.Address{Addr: text} // The validation of the settings reports an invalid text.
}

func loopbackFor(ip netip.Addr) string {
	if ip.Is4() {
		return "127.0.0.1"
	}
	return "::1"
}

// Host returns the host at which users reach a node that has the given valid settings. If the node listens on all addresses,
// the result changes with the machine's address.
func Host(h hostenv.Host, c *settings.Node) string {
	own, _ := route.ParseAddress(c.Addresses[0].Addr)
	if c.Addresses[0].IsWildcard {
		if ip := h.PrimaryIP(own.Family == route.IPv4); ip.IsValid() {
			return ip.String()
		}
	}
	return own.Host
}

// checkAddresses refuses the addresses that cannot work, before the start has stored them.
func (m *machine) checkAddresses(p *startup.Plan) error {
	if !m.env.hasFlags {
		return nil
	}
	all := m.config.Addresses
	if slices.ContainsFunc(all, func(a settings.Address) bool { return a.IsWildcard }) {
		switch {
		case len(all) > 1:
			return foci.Errorf(foci.Invalid, "--addr 0.0.0.0 already covers all addresses: give it alone, or name each address")
		case m.env.join != nil, p.Layout != nil && !p.Layout.HasOneNode():
			return foci.Errorf(foci.Invalid, "--addr 0.0.0.0 suits only a single machine: give the fixed address at which the other machines reach this one")
		}
	}
	for _, a := range all {
		if err := cmp.Or(checkPort(a, m.config.S3.Listen, "S3", "--s3"), checkPort(a, m.config.Console.Listen, "the console", "--console")); err != nil {
			return err
		}
	}
	return nil
}

// checkPort fails if an address takes the port of another listener. MinIO's flag --address names the S3 port, so that mistake is common.
func checkPort(a settings.Address, listen, service, flag string) error {
	bind, _ := route.ParseBind(a.Addr, a.Listen) // The validation of the settings reports an invalid address.
	ownHost, ownPort, _ := net.SplitHostPort(bind.ListenOn())
	host, port, _ := net.SplitHostPort(listen)
	isWildcard := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	sharesHost := host == ownHost || isWildcard(host) || isWildcard(ownHost)
	if !sharesHost || port != ownPort || port == "0" {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: fmt.Sprintf("port %s belongs to %s, but --addr needs its own port (default %s) for foci commands, mounts and other machines", port, service, meshPort),
		Fix: fmt.Sprintf("give --addr %s without a port; to move %s to another port, use %s", ownHost, service, flag),
	}
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// isOnLoopback reports whether the node has recorded its addresses, and all of them are loopback.
func (s volumeState) isOnLoopback() bool {
	return s.Addresses != "" && s.Listen == "" && !slices.ContainsFunc(strings.Fields(s.Addresses), func(text string) bool {
		a, err := route.ParseAddress(text)
		return err != nil || !isLoopback(a.Host)
	})
}

// chooseAddresses returns the node's addresses.
func (m *machine) chooseAddresses(p *startup.Plan) []settings.Address {
	if len(m.env.givenAddresses) > 0 {
		return m.env.givenAddresses
	}
	return m.rememberedAddresses(p)
}

// rememberedAddresses returns the addresses to use when the server starts without --addr. The server then keeps its
// last addresses, because a machine that fell back to loopback would drop out of its cluster.
func (m *machine) rememberedAddresses(p *startup.Plan) (all []settings.Address) {
	texts := strings.Fields(m.vol.state().Addresses)
	var listed, stored []string
	if len(texts) == 0 || p.Layout != m.facts.NodeDir.Layout {
		listed, stored = m.recordedAddresses(p.Layout, p.Node), m.recordedAddresses(m.facts.NodeDir.Layout, p.Node)
	}
	// Prefer the layout's addresses to those in a restored directory, unless this machine replaces another.
	listen := m.vol.state().Listen
	if listed != nil && (len(texts) == 0 || !slices.Equal(listed, stored)) && !slices.Contains(p.Writes, startup.NoteJoining) {
		texts, listen = listed, ""
	}
	for _, text := range texts {
		all = append(all, settings.Address{Addr: text, Listen: listen, IsWildcard: listen != ""})
	}
	if all != nil {
		return all
	}
	host := "127.0.0.1"
	if seeds := m.env.seeds(); seeds != nil {
		host = cmp.Or(invite.LocalHost(m.host.Network, seeds[0]), host)
	}
	return []settings.Address{Address(host)}
}

// recordedAddresses returns a node's addresses in a layout, which may be nil. The disks of a single machine may have moved to
// another machine, so the result omits the addresses that such a node cannot use.
func (m *machine) recordedAddresses(summary *startup.Layout, node foci.NodeID) (texts []string) {
	l := layoutOf(summary)
	if l == nil || !slices.Contains(l.NodeIDs(), node) {
		return nil
	}
	for _, a := range m.reachableAddresses(l, &l.Nodes[slices.Index(l.NodeIDs(), node)]) {
		if !l.HasOneNode() || m.isLocal(a.Host) {
			texts = append(texts, a.String())
		}
	}
	return texts
}

// isLocal reports whether host is an IP address of this machine. It is false for a host name, which may now resolve to
// another machine.
func (m *machine) isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && m.host.HasIP(ip)
}

// reachableAddresses returns a member's addresses for a start without --addr. A layout from 0.7.0 has the addresses
// with which the member joined, so it may list a loopback address for the first machine even if the other members are
// on other machines.
func (m *machine) reachableAddresses(l *layout.Layout, own *layout.Node) []route.Address {
	for _, other := range l.Nodes {
		if isLoopback(own.Addrs[0].Host) && !isLoopback(other.Addrs[0].Host) {
			if a, err := parseAddress(invite.LocalHost(m.host.Network, other.Addrs[0].Remote())); err == nil {
				return []route.Address{a}
			}
		}
	}
	return own.Addrs
}

// saveAddresses records addresses for the next start and for foci invite.
func (n *Node) saveAddresses(all []settings.Address, listeners rememberedListeners) error {
	var texts []string
	listen := ""
	for _, a := range all {
		texts = append(texts, a.Addr)
		if a.IsWildcard {
			listen = a.Listen
		}
	}
	return n.vol.update(func(s *volumeState) {
		s.Addresses, s.Listen, s.rememberedListeners = strings.Join(texts, " "), listen, listeners
	})
}

// ForgetAddresses forgets the values of --addr, --s3 and --console after a start with named disks has failed. Otherwise
// a start without those flags would repeat the mistake.
func (n *Node) ForgetAddresses() error {
	return n.saveAddresses(n.machine.remembered, n.machine.formerListeners)
}
