package lab

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Host is a machine: a network namespace with an interface on each of its
// networks, a directory, and processes.
type Host struct {
	lab   *Lab
	name  string
	ns    string
	dir   string
	ports []port
	rules []*Fault // active faults
	nat   []string // rules for forwarded packets
	all   []*Process
}

// port is a network interface of a host.
type port struct {
	net    *Network
	number int
	outer  string // name of the interface on the bridge side
	inner  string // name of the interface inside the host
}

// Host adds a machine on the given networks, or on the lab's first network if none is given.
func (l *Lab) Host(name string, nets ...*Network) *Host {
	l.t.Helper()
	if len(nets) == 0 {
		nets = []*Network{l.lan}
	}
	ports := make([]port, len(nets))
	for i, n := range nets {
		n.taken++
		ports[i] = port{net: n, number: n.taken}
	}
	return l.host(name, ports)
}

// host adds a machine with the given ports. Each port's network and host number must be set.
func (l *Lab) host(name string, ports []port) *Host {
	l.t.Helper()
	h := &Host{lab: l, name: name, ns: fmt.Sprintf("%s-%d", name, l.lan.id), dir: filepath.Join(l.dir, name), ports: ports}
	if err := os.MkdirAll(h.dir, 0o755); err != nil {
		l.t.Fatal(err)
	}
	lines := []string{"netns add " + h.ns}
	for i := range ports {
		p := &ports[i]
		p.outer, p.inner = fmt.Sprintf("p%d-%d", p.net.id, p.number), fmt.Sprintf("eth%d", i)
		lines = append(lines, fmt.Sprintf("link add %s type veth peer name %s netns %s", p.outer, p.inner, h.ns),
			fmt.Sprintf("link set %s master %s up", p.outer, p.net.bridge()))
	}
	if err := ip(lines...); err != nil {
		l.t.Fatal(err)
	}
	l.hosts = append(l.hosts, h)
	h.configure()
	return h
}

// configure sets the host's addresses and routes, and its packet filter.
func (h *Host) configure() {
	h.lab.t.Helper()
	lines := []string{"link set lo up"}
	for _, p := range h.ports {
		lines = append(lines, fmt.Sprintf("addr add %v/24 dev %s", p.net.addr(p.number), p.inner),
			fmt.Sprintf("addr add %v/64 dev %s nodad", p.net.addr6(p.number), p.inner), "link set "+p.inner+" up")
	}
	// Multicast needs a default route.
	lines = append(lines, fmt.Sprintf("route add default via %v", h.ports[0].net.addr(1)))
	if err := feed(exec.Command("ip", "-n", h.ns, "-batch", "-"), strings.Join(lines, "\n")+"\n"); err != nil {
		h.lab.t.Fatal(err)
	}
	h.filter()
}

// Addr is the host's IPv4 address on its first network.
func (h *Host) Addr() netip.Addr { return h.AddrOn(0) }

// AddrOn is the host's IPv4 address on its i-th network.
func (h *Host) AddrOn(i int) netip.Addr { return h.ports[i].net.addr(h.ports[i].number) }

// Addr6 is the host's IPv6 address on its first network.
func (h *Host) Addr6() netip.Addr { return h.ports[0].net.addr6(h.ports[0].number) }

// Received returns the number of bytes that the host has received on its i-th network.
func (h *Host) Received(i int) int64 { return h.counter(i, "rx_bytes") }

// counter reads a kernel counter of the host's interface on its i-th network.
func (h *Host) counter(i int, name string) int64 {
	h.lab.t.Helper()
	text, err := h.Run("cat", "/sys/class/net/"+h.ports[i].inner+"/statistics/"+name)
	if err != nil {
		h.lab.t.Fatal(err)
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		h.lab.t.Fatal(err)
	}
	return n
}

// watch starts counting the packets that the host sends to addrs, such as 192.168.7.0/24.
func (h *Host) watch(addrs string) {
	h.lab.t.Helper()
	rules := "table ip watch {\n counter sent {}\n chain out {\n type filter hook output priority 0;\n ip daddr " + addrs + " counter name sent\n }\n}\n"
	if err := feed(h.command("nft", "-f", "-"), rules); err != nil {
		h.lab.t.Fatal(err)
	}
}

// watched returns the number of packets counted since watch.
func (h *Host) watched() (n int) {
	h.lab.t.Helper()
	out, err := h.Run("nft", "list", "counter", "ip", "watch", "sent")
	if err == nil {
		_, rest, _ := strings.Cut(out, "packets ")
		_, err = fmt.Sscan(rest, &n)
	}
	if err != nil {
		h.lab.t.Fatal(err)
	}
	return n
}

// LinkDown takes down the host's link on its first network, as if the cable were unplugged.
func (h *Host) LinkDown() { h.cable("down") }

// LinkUp reverses LinkDown.
func (h *Host) LinkUp() { h.cable("up") }

func (h *Host) cable(state string) {
	h.lab.t.Helper()
	if err := ip("link set " + h.ports[0].outer + " " + state); err != nil {
		h.lab.t.Error(err)
	}
}

// SmallDisk moves the node's directory to a new file system of size bytes. The node must not
// be running.
func (h *Host) SmallDisk(size int) {
	h.lab.t.Helper()
	dir := filepath.Join(h.dir, "node")
	kept := os.DirFS(h.dir + "/node.kept")
	err := os.Rename(dir, h.dir+"/node.kept")
	if err == nil {
		err = os.Mkdir(dir, 0o755)
	}
	if err == nil {
		err = mount("tmpfs", dir, fmt.Sprintf("size=%d", size))
	}
	if err == nil {
		err = os.CopyFS(dir, kept) // makes the copies readable by others
	}
	for _, secret := range []string{"cluster.key", "metrics.token"} {
		if err == nil {
			err = os.Chmod(filepath.Join(dir, secret), 0o600)
		}
	}
	if err != nil {
		h.lab.t.Fatal(err)
	}
	h.lab.t.Cleanup(func() {
		if err := unmount(dir); err != nil {
			h.lab.t.Error(err)
		}
	})
}

// Fill fills the node's disk with a file and returns its path. Remove the file to free the
// space.
func (h *Host) Fill() (junk string) {
	h.lab.t.Helper()
	junk = filepath.Join(h.dir, "node", "junk")
	f, err := os.Create(junk)
	if err != nil {
		h.lab.t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		h.lab.t.Fatal(err)
	}
	return junk
}

// Run runs a command on the host and returns what it printed.
func (h *Host) Run(name string, args ...string) (string, error) {
	cmd := h.command(name, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w\n%s", name, h.name, err, out)
	}
	return string(out), err
}

// command returns a command that runs on the host.
func (h *Host) command(name string, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", h.ns, name}, args...)...)
}

// Set sets a kernel parameter of the host, such as net/ipv4/ip_forward.
func (h *Host) Set(key, value string) {
	h.lab.t.Helper()
	if _, err := h.Run("sh", "-c", `echo "$2" > "/proc/sys/$1"`, "sh", key, value); err != nil {
		h.lab.t.Fatal(err)
	}
}

// File writes a file into the host's directory and returns its path.
func (h *Host) File(name, text string) string {
	h.lab.t.Helper()
	path := filepath.Join(h.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		h.lab.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		h.lab.t.Fatal(err)
	}
	return path
}
