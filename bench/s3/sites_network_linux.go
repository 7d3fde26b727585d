package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// siteDelay is the delay of a link in each direction.
	siteDelay = 25 * time.Millisecond
	// plainPort is the port of the plain TCP server at each distant site.
	plainPort = 6000
)

// siteIP returns the address of a site. Site 0 is the network namespace of this process.
func siteIP(site int) string { return fmt.Sprintf("10.62.0.%d", site+1) }

func siteAddr(site, port int) string { return fmt.Sprintf("%s:%d", siteIP(site), port) }

// atSite calls do on a thread in the site's network namespace. The sockets and processes that do creates stay there.
func atSite(site int, do func() error) error {
	if site == 0 {
		return do()
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread is never unlocked, so it ends with this goroutine.
		ns, err := os.Open(fmt.Sprint("/run/netns/site", site))
		if err == nil {
			err = errors.Join(unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET), ns.Close())
		}
		if err == nil {
			err = do()
		}
		result <- err
	}()
	return <-result
}

// runAt runs a command line at a site. No argument may contain a space.
func runAt(site int, format string, a ...any) error {
	words := strings.Fields(fmt.Sprintf(format, a...))
	return atSite(site, func() error {
		_, err := runTool(words[0], words[1:]...)
		return err
	})
}

// buildSites creates the sites and a link between each pair, and returns the name of the tool that delays the packets.
// The process must have its own network, mount and PID namespaces. The kernel then removes everything when it exits.
func buildSites() (tool string, err error) {
	err = errors.Join(
		os.MkdirAll("/run/netns", 0o755),
		syscall.Mount("tmpfs", "/run/netns", "tmpfs", 0, ""),
		syscall.Mount("proc", "/proc", "proc", 0, ""),
	)
	if err != nil {
		return "", err
	}
	tool, wire := "wirefilter", wireWithFilter
	if runAt(0, "tc qdisc add dev lo root netem") == nil {
		tool, wire = "netem", wireWithNetem
		err = runAt(0, "tc qdisc del dev lo root")
	}
	for site := range nodes {
		if site > 0 {
			err = errors.Join(err, runAt(0, "ip netns add site%d", site))
		}
		err = errors.Join(err, runAt(site, "ip link set lo up"), runAt(site, "ip address add %s/32 dev lo", siteIP(site)))
		for other := 0; other < site && err == nil; other++ {
			if err = wire(site, other); err == nil {
				err = errors.Join(plugIn(site, other, tool), plugIn(other, site, tool))
			}
		}
	}
	return tool, err
}

// linkEnd returns the name of a site's interface to another site.
func linkEnd(site, other int) string { return fmt.Sprintf("link%d%d", site, other) }

func wireWithNetem(a, b int) error {
	return runAt(0, "ip link add name %s type veth peer name %s", linkEnd(a, b), linkEnd(b, a))
}

func wireWithFilter(a, b int) error {
	for _, program := range []string{"vde_plug", "wirefilter"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("the kernel has no netem, so install the packages vde-wirefilter and vdeplug: %w", err)
		}
	}
	fromA, toA, errA := startPlug(linkEnd(a, b))
	fromB, toB, errB := startPlug(linkEnd(b, a))
	if err := errors.Join(errA, errB); err != nil {
		return err
	}
	filter := exec.Command("wirefilter", "-d", fmt.Sprint(siteDelay.Milliseconds()))
	filter.Stdin, filter.Stdout, filter.ExtraFiles = fromA, toA, []*os.File{fromB, toB}
	filter.Env = append(os.Environ(), "ALTERNATE_STDIN=3", "ALTERNATE_STDOUT=4") // These descriptors connect to the second vde_plug.
	if err := filter.Start(); err != nil {
		return err
	}
	return eventually(func() error {
		return errors.Join(runAt(0, "ip link show %s", linkEnd(a, b)), runAt(0, "ip link show %s", linkEnd(b, a)))
	})
}

// startPlug creates an interface, and returns the pipes that carry its packets.
func startPlug(name string) (from, to *os.File, _ error) {
	from, stdout, errFrom := os.Pipe()
	filtered, to, errTo := os.Pipe()
	plug := exec.Command("vde_plug", "tap://"+name)
	plug.Stdout = stdout
	stdin, errIn := plug.StdinPipe()
	if err := errors.Join(errFrom, errTo, errIn); err != nil {
		return nil, nil, err
	}
	// vde_plug and wirefilter would deadlock if each blocked while writing to the other. The queue between them
	// prevents that, because it holds more data than TCP has in flight.
	queue := make(chan []byte, 1<<18)
	go func() {
		defer close(queue)
		for buf := make([]byte, 64<<10); ; {
			n, err := filtered.Read(buf)
			if err != nil {
				return
			}
			queue <- bytes.Clone(buf[:n])
		}
	}()
	go func() {
		for b := range queue {
			_, _ = stdin.Write(b) // If the plug has died, the link drops its packets.
		}
	}()
	return from, to, plug.Start()
}

// plugIn moves one end of a link to its site, and routes the other site's address through the link.
func plugIn(site, other int, tool string) (err error) {
	end := linkEnd(site, other)
	if site > 0 {
		err = runAt(0, "ip link set %s netns site%d", end, site)
	}
	if tool == "netem" {
		err = errors.Join(err, runAt(site, "tc qdisc add dev %s root netem delay %v limit 100000", end, siteDelay))
	}
	return errors.Join(err,
		runAt(site, "ip link set %s txqueuelen 10000 up", end),
		runAt(site, "ip route add %s/32 dev %s src %s", siteIP(other), end, siteIP(site)))
}

// dialFrom returns a function that opens connections from a site.
func dialFrom(site int) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		err = atSite(site, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, addr)
			return err
		})
		return conn, err
	}
}

// plainLinks holds a plain TCP connection from site 0 to each other site. Each element has both ends, the near end first.
type plainLinks [][2]net.Conn

func openPlainLinks() (links plainLinks, _ error) {
	for site := 1; site < nodes; site++ {
		var l net.Listener
		err := atSite(site, func() (err error) {
			l, err = net.Listen("tcp", siteAddr(site, plainPort))
			return err
		})
		if err != nil {
			return nil, err
		}
		defer l.Close()
		near, err := net.DialTimeout("tcp", l.Addr().String(), patience)
		if err != nil {
			return nil, err
		}
		far, err := l.Accept()
		if err != nil {
			return nil, err
		}
		links = append(links, [2]net.Conn{near, far})
	}
	return links, nil
}

// send sends content from site 0 to every other site at the same time.
func (links plainLinks) send(content []byte) error { return links.transfer(0, content) }

// receive fetches content to site 0, an equal part from each other site.
func (links plainLinks) receive(content []byte) error {
	return links.transfer(1, content[:len(content)/len(links)])
}

// transfer writes content to one end of every link, and waits until the other end has confirmed its arrival.
func (links plainLinks) transfer(from int, content []byte) error {
	return concurrently(2*len(links), func(i int) (err error) {
		conn := links[i/2][i%2]
		if i%2 == from {
			if _, err = conn.Write(content); err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
		} else if _, err = io.CopyN(io.Discard, conn, int64(len(content))); err == nil {
			_, err = conn.Write([]byte{0})
		}
		return err
	})
}

// concurrently calls do with the numbers below n, and waits for all calls.
func concurrently(n int, do func(i int) error) (err error) {
	results := make(chan error)
	for i := range n {
		go func() { results <- do(i) }()
	}
	for range n {
		err = errors.Join(err, <-results)
	}
	return err
}
