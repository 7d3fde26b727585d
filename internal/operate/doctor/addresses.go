package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
)

// silent finds nodes that do not respond at all. Their addresses get no separate findings.
func (e *examination) silent() {
	for i := range e.reports {
		if r := &e.reports[i]; !r.Self && e.isSilent(r.ID) {
			refusal := e.clockRefusal(r.ID)
			e.found = append(e.found, SilentNode(r.Name, cmp.Or(refusal, r.Error), refusal != "" || r.ClockRefused))
		}
	}
}

// SilentNode returns the finding for a node that does not respond for the given reason.
func SilentNode(name, reason string, clockRefused bool) Finding {
	if clockRefused {
		return wrongClock(name, reason)
	}
	return New(NodeDown, nodeNamed(name), "the node does not respond at any of its addresses: "+reason, do("start the node, or check its log"))
}

// isSilent reports whether a node sent no report and every attempt to reach it failed.
func (e *examination) isSilent(id foci.NodeID) bool {
	tried := false
	for i := range e.reports {
		r := &e.reports[i]
		if r.Is == nil {
			continue
		}
		if r.ID == id && !r.Self {
			return false
		}
		for _, p := range r.Is.Probes {
			if p.Node == id && p.Error == "" {
				return false
			}
			tried = tried || p.Node == id
		}
	}
	return tried
}

// addressProbes collects the results of all probes of one address.
type addressProbes struct {
	report.PathProbe
	succeeded, failed []string // names of the probing processes, by outcome
	firstError        string   // error of the first failed probe
}

// addresses finds addresses that do not answer.
func (e *examination) addresses() {
	for _, t := range e.probesByAddress() {
		if len(t.failed) == 0 || e.isLoneLoopback(t.Addr) {
			continue
		}
		name, others := e.name(t.Node), ""
		if len(t.succeeded) > 0 {
			others = " (but can be reached from " + strings.Join(t.succeeded, ", ") + ")"
		}
		f := e.add(AddressUnreachable, Subject{Type: "address", Name: t.Addr, Node: name},
			fmt.Sprintf("%s advertises this address, which cannot be reached from %s%s: %s", name, strings.Join(t.failed, ", "), others, t.firstError),
			do("check that the network of route table %d works, and that %s is connected to it", t.Table, name),
			do("or open port %s in the firewall or NAT in front of that node", port(t.Addr)),
			do("or correct the address or its route table, in --addr or in the foci.toml of %s", name))
		f.Thing = t.Addr
	}
}

// isLoneLoopback reports whether an address is the loopback address of a cluster's only node. A server that listens on all
// addresses advertises only loopback, and its clients on other machines keep the address that they have dialed.
func (e *examination) isLoneLoopback(addr string) bool {
	a, _ := route.ParseAddress(addr)
	ip, _ := netip.ParseAddr(a.Host)
	return len(e.nodes) == 1 && ip.IsLoopback()
}

// packets finds route tables that drop large packets, which suggests a wrong MTU.
func (e *examination) packets() {
	paths, whys := map[foci.Table][]string{}, map[foci.Table]string{}
	for i := range e.reports {
		r := &e.reports[i]
		if r.Is == nil {
			continue
		}
		for _, p := range r.Is.Probes {
			if p.Long != "" {
				paths[p.Table] = append(paths[p.Table], r.Name+" to "+e.name(p.Node))
				whys[p.Table] = p.Long
			}
		}
	}
	for _, t := range slices.Sorted(maps.Keys(paths)) {
		e.add(PacketsLost, tableNumbered(t),
			fmt.Sprintf("small packets arrive, but large packets seem to be lost from %s: %s", strings.Join(paths[t], ", "), whys[t]),
			do("set the interfaces of these nodes to the MTU of that network with %v", run("ip link set dev INTERFACE mtu MTU")),
			do("or allow ICMP \"fragmentation needed\" messages through the firewall"))
	}
}

func (e *examination) probesByAddress() (all []*addressProbes) {
	for i := range e.reports {
		r := &e.reports[i]
		if r.Is == nil {
			continue
		}
		for _, p := range r.Is.Probes {
			if e.isSilent(p.Node) || p.ClockRefused {
				continue
			}
			at := slices.IndexFunc(all, func(t *addressProbes) bool { return t.Node == p.Node && t.Addr == p.Addr })
			if at < 0 {
				at = len(all)
				all = append(all, &addressProbes{PathProbe: p})
			}
			all[at].observe(r.Name, p)
		}
	}
	return all
}

func (t *addressProbes) observe(from string, p report.PathProbe) {
	if p.Error == "" {
		t.succeeded = append(t.succeeded, from)
		return
	}
	if len(t.failed) == 0 {
		t.firstError = p.Error
	}
	t.failed = append(t.failed, from)
}

func (e *examination) name(id foci.NodeID) string {
	for i := range e.nodes {
		if e.nodes[i].ID == id {
			return e.nodes[i].Name
		}
	}
	return id.Short()
}

// port returns the port of an address of the form host:port:family-table.
func port(addr string) string {
	parts := strings.Split(addr, ":")
	return parts[max(0, len(parts)-2)]
}
