package lab

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// Lab holds the networks and hosts of one test. Use it only from the test's goroutine, unless
// a method says otherwise.
type Lab struct {
	t     testing.TB
	dir   string // directory for the hosts' files
	lan   *Network
	hosts []*Host
	// callPause is the time.Duration that follows each call of a [Load] and of [Lines].
	callPause atomic.Int64
	// throttled reports whether the loads slow down while the test is not waiting for their progress.
	throttled atomic.Bool
	// awaited reports whether the test is in [Load.Progress].
	awaited atomic.Bool
}

// shortCallPause limits the loads of short scenarios to a few hundred calls a second. Without a pause, each load
// takes all CPU time for as long as its scenario waits, and then has to read all of its objects back.
const shortCallPause = 20 * time.Millisecond

// throttleFactor multiplies the pause of a throttled load.
const throttleFactor = 5

// New creates a lab with one network. The lab is torn down when the test ends. If the test
// failed, the output of its processes is logged.
func New(t testing.TB) *Lab {
	t.Helper()
	if unavailableReason != "" {
		t.Skip(unavailableReason)
	}
	l := &Lab{t: t, dir: t.TempDir()}
	if !Full() {
		l.pace(shortCallPause)
		l.throttled.Store(true)
	}
	l.lan = l.Network()
	t.Cleanup(l.close)
	return l
}

// pace sets the pause after each call of the loads, including those that are running.
func (l *Lab) pace(pause time.Duration) { l.callPause.Store(int64(pause)) }

// steady turns throttling off, so the loads keep their pace even while the test is not waiting for their progress.
func (l *Lab) steady() { l.throttled.Store(false) }

// pauseCaller pauses between two calls of a load. It is safe for concurrent use. A throttled pause ends
// early when [Load.Progress] begins, so that throttling does not use up the timeout of Progress.
func (l *Lab) pauseCaller() {
	for range throttleFactor {
		time.Sleep(time.Duration(l.callPause.Load()))
		if !l.throttled.Load() || l.awaited.Load() {
			return
		}
	}
}

func (l *Lab) close() {
	for _, h := range l.hosts {
		h.stopAll()
	}
	if l.t.Failed() || os.Getenv("FOCI_LAB_LOGS") != "" {
		l.keepLogs()
	}
	for _, h := range l.hosts {
		if err := ip("netns del " + h.ns); err != nil {
			l.t.Error(err)
		}
	}
}

// keepLogs logs the end of each process's output. If FOCI_LAB_LOGS names a directory, it also
// saves the complete output there.
func (l *Lab) keepLogs() {
	keep := os.Getenv("FOCI_LAB_LOGS")
	for _, h := range l.hosts {
		for _, p := range h.all {
			text := p.stderr()
			const tail = 4 << 10
			l.t.Logf("last output of %s:\n%s", p.name, text[max(0, len(text)-tail):])
			if keep == "" {
				continue
			}
			file := filepath.Join(keep, filepath.Base(l.t.Name())+"-"+p.name+".log")
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				l.t.Log(err)
			}
		}
	}
}

// networks counts the networks of all labs in this process, because labs may run in parallel.
var networks atomic.Int32

// Network is a bridge. The test process is host 1 on every network, except those created from
// a plan.
type Network struct {
	id    int
	base  [3]byte // first three bytes of the IPv4 addresses
	taken int     // highest host number assigned
}

// Network adds a network. New creates the first network.
func (l *Lab) Network() *Network {
	l.t.Helper()
	n := l.bridged()
	n.base = [3]byte{10, 77, byte(n.id)}
	br := n.bridge()
	if err := ip(fmt.Sprintf("addr add %v/24 dev %s", n.addr(1), br), fmt.Sprintf("addr add %v/64 dev %s nodad", n.addr6(1), br)); err != nil {
		l.t.Fatal(err)
	}
	return n
}

// bridged creates a network without addresses.
func (l *Lab) bridged() *Network {
	l.t.Helper()
	n := &Network{id: int(networks.Add(1)), taken: 9}
	if n.id > 250 {
		l.t.Fatal("more than 250 networks")
	}
	br := n.bridge()
	if err := ip("link add "+br+" type bridge", "link set "+br+" up"); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { _ = ip("link del " + br) })
	return n
}

func (n *Network) bridge() string { return fmt.Sprintf("lan%d", n.id) }

// addr is the IPv4 address of a host number on the network.
func (n *Network) addr(host int) netip.Addr {
	return netip.AddrFrom4([4]byte{n.base[0], n.base[1], n.base[2], byte(host)})
}

// addr6 is like addr, but returns the IPv6 address.
func (n *Network) addr6(host int) netip.Addr {
	return netip.AddrFrom16([16]byte{0: 0xfd, 1: 0x77, 7: byte(n.id), 15: byte(host)})
}

// Eventually waits until check returns nil, and returns how long that took. It fails the test after
// the timeout, which [patient] extends.
func (l *Lab) Eventually(timeout time.Duration, what string, check func() error) time.Duration {
	l.t.Helper()
	return testwait.Until(l.t, patient(timeout), what, check)
}

// patient returns the time limit of a wait. Only the full scenarios run on an otherwise idle machine, so only they
// check times. A short scenario checks that the event happens, with a limit that only a hang can reach.
func patient(limit time.Duration) time.Duration {
	if Full() {
		return limit
	}
	return max(limit, waitTimeout)
}

// Pass sleeps for d. Use it for the duration of a fault, and use Eventually to wait for a
// condition.
func (l *Lab) Pass(d time.Duration) {
	select {
	case <-time.After(d):
	case <-l.t.Context().Done():
	}
}
