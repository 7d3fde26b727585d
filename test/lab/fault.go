package lab

import (
	"fmt"
	"slices"
	"strings"
)

// Fault is an injected network fault that lasts until it is healed.
type Fault struct {
	on    []*Host
	rules map[*Host][]string
}

// Heal removes the fault. A second call does nothing.
func (f *Fault) Heal() {
	for _, h := range f.on {
		h.rules = slices.DeleteFunc(h.rules, func(r *Fault) bool { return r == f })
		h.filter()
	}
	f.on = nil
}

// addFault installs packet filter rules for the inbound traffic of each host.
func (l *Lab) addFault(rules map[*Host][]string) *Fault {
	l.t.Helper()
	f := &Fault{rules: rules}
	for h := range rules {
		f.on = append(f.on, h)
		h.rules = append(h.rules, f)
		h.filter()
	}
	return f
}

// Cut drops everything between two hosts.
func (l *Lab) Cut(a, b *Host) *Fault {
	l.t.Helper()
	return l.addFault(map[*Host][]string{a: from(b, "drop"), b: from(a, "drop")})
}

// CutOn drops all inbound packets on the host's i-th network. Its other networks keep working.
func (l *Lab) CutOn(h *Host, i int) *Fault {
	l.t.Helper()
	p := h.ports[i]
	return l.addFault(map[*Host][]string{h: {"iifname " + p.inner + " drop"}})
}

// CutOneWay drops every packet from sender to receiver, but not in the reverse direction. This
// stalls every TCP connection between them, whichever end opened it.
func (l *Lab) CutOneWay(sender, receiver *Host) *Fault {
	l.t.Helper()
	return l.addFault(map[*Host][]string{receiver: from(sender, "drop")})
}

// CutDials drops all existing and future connections from dialler to listener, like a firewall that allows only
// outbound connections. Connections that listener opens still work.
func (l *Lab) CutDials(dialler, listener *Host) *Fault {
	l.t.Helper()
	return l.addFault(map[*Host][]string{listener: from(dialler, "ct direction original meta l4proto tcp drop")})
}

// Loss drops the given fraction, from 0 to 1, of a host's inbound packets.
func (l *Lab) Loss(h *Host, share float64) *Fault {
	l.t.Helper()
	return l.addFault(map[*Host][]string{h: {fmt.Sprintf("numgen random mod 10000 < %d drop", int(share*10000))}})
}

// LossOn is like Loss for one of the host's networks.
func (l *Lab) LossOn(h *Host, n *Network, share float64) *Fault {
	l.t.Helper()
	return l.addFault(map[*Host][]string{h: {fmt.Sprintf("iifname %s numgen random mod 10000 < %d drop", h.ports[h.networkIndex(n)].inner, int(share*10000))}})
}

// Rate limits the host's outbound traffic on a network, in megabits per second.
func (h *Host) Rate(n *Network, megabits int) {
	h.lab.t.Helper()
	if _, err := h.Run("tc", "qdisc", "replace", "dev", h.ports[h.networkIndex(n)].inner, "root", "tbf", "rate", fmt.Sprintf("%dmbit", megabits), "burst", "512kb", "latency", "50ms"); err != nil {
		h.lab.t.Fatal(err)
	}
}

// from returns rules that match packets from each of a host's addresses.
func from(h *Host, rest string) []string {
	var rules []string
	for _, p := range h.ports {
		rules = append(rules, fmt.Sprintf("ip saddr %v %s", p.net.addr(p.number), rest), fmt.Sprintf("ip6 saddr %v %s", p.net.addr6(p.number), rest))
	}
	return rules
}

// filter atomically replaces the host's packet filter with the rules of the active faults.
// Connection tracking is always on, so that the filter knows which side opened each
// connection.
func (h *Host) filter() {
	h.lab.t.Helper()
	lines := []string{
		"add table inet lab",
		"add chain inet lab in { type filter hook input priority 0; }",
		"add chain inet lab out { type filter hook output priority 0; }",
		"add chain inet lab forward { type filter hook forward priority 0; }",
		"flush table inet lab",
		"add rule inet lab out ct state new counter",
	}
	for _, f := range h.rules {
		for _, r := range f.rules[h] {
			lines = append(lines, "add rule inet lab in "+r)
		}
	}
	for _, r := range h.nat {
		lines = append(lines, "add rule inet lab forward "+r)
	}
	if err := feed(h.command("nft", "-f", "-"), strings.Join(lines, "\n")+"\n"); err != nil {
		h.lab.t.Fatal(err)
	}
}
