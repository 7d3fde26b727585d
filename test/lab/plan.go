package lab

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
)

// plan is the nodes file of a cluster, and the networks of its addresses.
type plan struct {
	*layout.Plan
	nets map[foci.Table]*Network
}

// ClusterOf creates the cluster that a nodes file describes, without starting it. Each node
// gets a host with its addresses, and each route table gets one /24 network. Hosts also join
// the lab's first network, which carries only metrics. ClusterOf adds settings to every node's
// foci.toml, and nodeSettings[name] to that of the named node.
func (l *Lab) ClusterOf(nodes, settings string, nodeSettings map[string]string) *Cluster {
	l.t.Helper()
	parsed, err := layout.ParsePlan([]byte(nodes))
	if err != nil {
		l.t.Fatalf("%v\n%s", err, nodes)
	}
	c := &Cluster{lab: l, nodes: map[*Host]*Process{}, plan: &plan{parsed, map[foci.Table]*Network{}}}
	for i := range parsed.Nodes {
		n := &parsed.Nodes[i]
		l.lan.taken++
		ports := []port{{net: l.lan, number: l.lan.taken}}
		listen := listens(nodeSettings[n.Name])
		if listen != "" {
			c.hosts = append(c.hosts, c.hostBehindGateway(n, listen))
			continue
		}
		for _, a := range n.Addrs {
			ports = append(ports, c.port(a))
		}
		c.hosts = append(c.hosts, l.host(n.Name, ports))
	}
	c.newKey()
	c.layout(nodes)
	for _, h := range c.hosts {
		c.write(h, fmt.Sprintf("name = %q\n%s%s", h.name, settings, nodeSettings[h.name]))
	}
	return c
}

// port returns the network interface for a host with the given address.
func (c *Cluster) port(a route.Address) port {
	c.lab.t.Helper()
	ip, err := netip.ParseAddr(a.Host)
	if err != nil || !ip.Is4() || a.Port != nodePort {
		c.lab.t.Fatalf("address %v: the lab needs an IPv4 address and port %d", a, nodePort)
	}
	b := ip.As4()
	n := c.plan.nets[a.Table]
	if n == nil {
		n = c.lab.bridged()
		n.base = [3]byte(b[:3])
		n.taken = 99 // hosts outside the plan are numbered from 100
		c.plan.nets[a.Table] = n
	}
	if n.base != [3]byte(b[:3]) {
		c.lab.t.Fatalf("address %v: the lab has one /24 for each route table", a)
	}
	return port{net: n, number: int(b[3])}
}

// remote returns the first address of a host's node.
func (p *plan) remote(h *Host) string {
	i := slices.IndexFunc(p.Nodes, func(n layout.PlanNode) bool { return n.Name == h.name })
	return p.Nodes[i].Addrs[0].Remote().String()
}

// listens returns the IPv4 address that a node binds instead of its advertised address.
func listens(settings string) string {
	_, rest, _ := strings.Cut(settings, "listen = \"")
	ip, _, _ := strings.Cut(rest, ":")
	return ip
}

// hostBehindGateway creates a node's host on a private network, and a gateway that holds the node's
// public address and connects the two networks.
func (c *Cluster) hostBehindGateway(n *layout.PlanNode, listen string) *Host {
	l := c.lab
	l.t.Helper()
	ip, err := netip.ParseAddr(listen)
	if err != nil || len(n.Addrs) != 1 {
		l.t.Fatalf("%s listens on %s for %v: %v", n.Name, listen, n.Addrs, err)
	}
	b := ip.As4()
	far := l.bridged()
	far.base = [3]byte(b[:3])
	l.lan.taken++
	h := l.host(n.Name, []port{{net: l.lan, number: l.lan.taken}, {net: far, number: int(b[3])}})
	c.gateway = l.host("gate", []port{c.port(n.Addrs[0]), {net: far, number: 1}})
	c.gateway.Set("net/ipv4/ip_forward", "1")
	if _, err := h.Run("ip", "route", "replace", "default", "via", far.addr(1).String()); err != nil {
		l.t.Fatal(err)
	}
	return h
}

// Net is the network of a route table of the plan.
func (c *Cluster) Net(table foci.Table) *Network { return c.plan.nets[table] }

// At returns the address that a client uses for a host's node in a route table.
func (c *Cluster) At(h *Host, table foci.Table) string {
	return fmt.Sprintf("%v:%d:2", h.addrIn(c.Net(table)), nodePort)
}

// addrIn returns the host's address on the network n.
func (h *Host) addrIn(n *Network) netip.Addr { return n.addr(h.ports[h.networkIndex(n)].number) }

// has reports whether the host is on a network.
func (h *Host) has(n *Network) bool {
	return slices.ContainsFunc(h.ports, func(p port) bool { return p.net == n })
}

// networkIndex returns the index of a network among the host's networks.
func (h *Host) networkIndex(n *Network) int {
	h.lab.t.Helper()
	i := slices.IndexFunc(h.ports, func(p port) bool { return p.net == n })
	if i < 0 {
		h.lab.t.Fatalf("%s is not on that network", h.name)
	}
	return i
}

// Traffic holds the bytes that passed through each host's interfaces, by route table.
type Traffic map[*Host]map[foci.Table]int64

// Traffic reads the interface byte counters of the hosts, which need not be in the plan.
func (c *Cluster) Traffic(hosts ...*Host) Traffic {
	c.lab.t.Helper()
	all := Traffic{}
	for _, h := range hosts {
		all[h] = map[foci.Table]int64{}
		for table, n := range c.plan.nets {
			if i := slices.IndexFunc(h.ports, func(p port) bool { return p.net == n }); i >= 0 {
				all[h][table] = h.counter(i, "rx_bytes") + h.counter(i, "tx_bytes")
			}
		}
	}
	return all
}

// Since returns the traffic since an earlier reading, summed over all hosts.
func (t Traffic) Since(earlier Traffic) map[foci.Table]int64 {
	sum := map[foci.Table]int64{}
	for h, tables := range t {
		for table, n := range tables {
			sum[table] += n - earlier[h][table]
		}
	}
	return sum
}

// checkTrafficUses fails the test unless at least 99% of the traffic used the given route table.
func (l *Lab) checkTrafficUses(what string, table foci.Table, traffic map[foci.Table]int64) {
	l.t.Helper()
	all := int64(0)
	var text []string
	for _, t := range slices.Sorted(maps.Keys(traffic)) {
		all += traffic[t]
		text = append(text, fmt.Sprintf("table %d: %.2f MB", t, float64(traffic[t])/1e6))
	}
	l.t.Logf("%s: %s", what, strings.Join(text, ", "))
	if other := all - traffic[table]; all == 0 || other*100 > all {
		l.t.Errorf("%s: %d of %d bytes used a route table other than %d, want at most 1%%", what, other, all, table)
	}
}

// Bench runs foci bench on clientHost, against the address of nodeHost in the given route table. It
// returns the throughput in bytes per second.
func (c *Cluster) Bench(clientHost, nodeHost *Host, table foci.Table, args ...string) float64 {
	c.lab.t.Helper()
	args = append([]string{"bench", "--json", "--limit-time", "0s", "--remote", c.At(nodeHost, table)}, args...)
	out, err := c.CLI(clientHost, args...)
	var r bench.Report
	if err == nil {
		err = json.Unmarshal([]byte(out), &r)
	}
	if err != nil || r.Failed() > 0 || len(r.Results) != 1 {
		c.lab.t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return r.Results[0].Bytes
}
