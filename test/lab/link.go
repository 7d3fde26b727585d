package lab

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// Link is the cable between a host and one of its networks.
type Link struct {
	host *Host
	port port
}

// Link returns the host's link to a network.
func (h *Host) Link(n *Network) Link {
	h.lab.t.Helper()
	return Link{h, h.ports[h.networkIndex(n)]}
}

// Limit limits the link to a rate in megabits per second, in each direction.
func (k Link) Limit(megabits int) {
	k.host.lab.t.Helper()
	// The kernel passes packets of up to 64 KiB between namespaces. A smaller token bucket would split them, which
	// costs CPU time.
	const burst = 80 << 10
	k.host.lab.tc(append([]string{"-n", k.host.ns}, tokenBucket(k.port.inner, megabits, burst)...)...)
	k.host.lab.tc(tokenBucket(k.port.outer, megabits, burst)...)
}

// Unlimit removes the limit that Limit has set.
func (k Link) Unlimit() {
	k.host.lab.t.Helper()
	k.host.lab.tc("-n", k.host.ns, "qdisc", "del", "dev", k.port.inner, "root")
	k.host.lab.tc("qdisc", "del", "dev", k.port.outer, "root")
}

// tokenBucket returns the arguments of tc that limit the outbound rate of an interface. After a
// pause, burst bytes pass without delay.
func tokenBucket(device string, megabits, burst int) []string {
	return []string{"qdisc", "replace", "dev", device, "root", "tbf", "rate", fmt.Sprintf("%dmbit", megabits), "burst", strconv.Itoa(burst), "latency", "50ms"}
}

func (l *Lab) tc(args ...string) {
	l.t.Helper()
	if out, err := exec.Command("tc", args...).CombinedOutput(); err != nil {
		l.t.Fatalf("tc %v: %v\n%s", args, err, out)
	}
}

// Bytes counts the traffic of a link from the host's point of view, including packet headers.
type Bytes struct{ Sent, Received int64 }

// Since returns the traffic since an earlier reading.
func (b Bytes) Since(earlier Bytes) Bytes {
	return Bytes{b.Sent - earlier.Sent, b.Received - earlier.Received}
}

// Bytes reads the link's counters. It starts no process, so it is fast enough to follow a transfer.
func (k Link) Bytes() Bytes {
	t := k.host.lab.t
	t.Helper()
	// /proc/self would name the main thread, which Host.enter may have moved to another namespace.
	table, err := os.ReadFile("/proc/thread-self/net/dev")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		if name != k.port.outer {
			continue
		}
		// The table has eight columns for each direction. It describes the bridge's end of the cable,
		// which receives the bytes that the host sends.
		var b Bytes
		columns := strings.Fields(rest)
		if _, err := fmt.Sscan(columns[0]+" "+columns[8], &b.Sent, &b.Received); err != nil {
			t.Fatalf("counters of %s: %v", name, err)
		}
		return b
	}
	t.Fatalf("no counters for the interface %s", k.port.outer)
	return Bytes{}
}

// BytesOn returns the sum of the nodes' link counters on a network.
func (c *Cluster) BytesOn(n *Network) (sum Bytes) {
	c.lab.t.Helper()
	for _, h := range c.hosts {
		b := h.Link(n).Bytes()
		sum.Sent += b.Sent
		sum.Received += b.Received
	}
	return sum
}

// PlainTCP sends size bytes over one TCP connection, and returns the time until the receiver has
// read them all. It is the baseline for transfers over the same links.
func (l *Lab) PlainTCP(from, to Link, size int64) time.Duration {
	l.t.Helper()
	var listener net.Listener
	err := to.host.enter(func() (err error) {
		listener, err = net.Listen("tcp", fmt.Sprintf("%v:0", to.host.addrIn(to.port.net)))
		return err
	})
	if err != nil {
		l.t.Fatal(err)
	}
	defer listener.Close()
	received := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			defer conn.Close()
			_, err = io.CopyN(io.Discard, conn, size)
		}
		received <- err
	}()
	payload := make([]byte, size)
	began := time.Now()
	conn, err := from.host.Dial(l.t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		l.t.Fatal(err)
	}
	defer conn.Close()
	if _, err = conn.Write(payload); err == nil {
		err = <-received
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return time.Since(began)
}
