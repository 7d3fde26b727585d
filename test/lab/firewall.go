package lab

import (
	"fmt"
	"os/exec"
	"strconv"
	"time"
)

// Firewall is a stateful router between two networks. It forwards TCP packets only for
// connections that it is tracking.
type Firewall struct{ host *Host }

// Firewall routes all traffic between farNetwork and the lab's first network, including the test's
// own traffic, through a firewall. The firewall forgets a connection that is idle for idleTimeout,
// and silently drops the connection's later packets.
func (l *Lab) Firewall(farNetwork *Network, idleTimeout time.Duration) *Firewall {
	l.t.Helper()
	r := l.Host("firewall", l.lan, farNetwork)
	r.Set("net/ipv4/ip_forward", "1")
	r.Set("net/netfilter/nf_conntrack_tcp_loose", "0") // do not start tracking in mid-connection
	r.Set("net/netfilter/nf_conntrack_tcp_timeout_established", strconv.Itoa(int(idleTimeout.Seconds())))
	r.nat = []string{
		"ct state established accept",
		"ct state new tcp flags & (syn | ack) == syn accept",
		"ct state new meta l4proto != tcp accept",
		"counter drop",
	}
	r.filter()
	// The test process is attached only to the near network.
	err := ip("addr flush dev "+farNetwork.bridge(), fmt.Sprintf("route add %v/24 via %v", farNetwork.addr(0), r.AddrOn(0)))
	if err != nil {
		l.t.Fatal(err)
	}
	for _, h := range l.hosts {
		if h == r {
			continue
		}
		lines := fmt.Sprintf("route replace default via %v\n", r.AddrOn(0))
		if h.ports[0].net == farNetwork {
			lines = fmt.Sprintf("route replace default via %v\n", r.AddrOn(1))
		}
		if err := feed(exec.Command("ip", "-n", h.ns, "-batch", "-"), lines); err != nil {
			l.t.Fatal(err)
		}
	}
	return &Firewall{r}
}
