// Package testserver runs whole servers in a bubble, as users run them: foci serve with a list of disks on the first
// machine, and with --join on the others. The servers have automatic placement, the default settings and timers, the S3
// gateway, the console with its API, and the jobs. Each machine has its own address, host name, home directory and disks.
//
// The dependencies of package server cannot use testserver, because the imports would form a cycle. Test such a package
// with package testcluster.
//
// A [Cluster] is not safe for concurrent use. Set FOCI_TEST_LOG to see the servers' logs.
package testserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// DiskSize is the size of the disks that [Machines] describes.
const DiskSize = 100 << 30

// patience limits the simulated time of a start, and of [Cluster.Settle].
const patience = 30 * time.Minute

// Config describes a cluster.
type Config struct {
	// Disks lists the sizes of each machine's disks. The default is one machine with one disk.
	Disks [][]int64
	// Redundancy is the value of --redundancy on the first machine.
	Redundancy string
	// Settings, unless it is nil, takes the place of machine i's configuration file. It runs at each start and reload, and
	// periodically on a goroutine of the server.
	Settings func(i int, c *settings.Node)
	// Change, unless it is nil, adjusts the configuration of machine i's node before each start.
	Change func(i int, cfg *node.Config)
}

// Machines returns a Config.Disks value for n machines that each have the given number of disks.
func Machines(n, disks int) [][]int64 {
	return slices.Repeat([][]int64{slices.Repeat([]int64{DiskSize}, disks)}, n)
}

// Cluster is a running cluster. Its slices have an entry for each machine.
type Cluster struct {
	Servers []*server.Server // An entry is nil while that machine is down.
	Nodes   []*node.Node     // An entry is nil while that machine is down.
	Addrs   []string         // Addrs holds the addresses at which clients dial the nodes.

	t        testing.TB
	cfg      Config
	root     string
	subnet   byte
	machines []*machine
}

type machine struct {
	ip   string
	host hostenv.Host
	fs   *diskFS
}

// Start starts a cluster, which stops when the test ends. It returns when the cluster has placed data on all its disks.
// The test must run in [bubble.Test], and can start several clusters.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if bubble.Host(t) == nil {
		t.Fatal("testserver needs simulated time: run the test in bubble.Test")
	}
	bubble.Host(t).SetLatency(bubble.Latency)
	if cfg.Disks == nil {
		cfg.Disks = Machines(1, 1)
	}
	c := &Cluster{t: t, cfg: cfg, root: t.TempDir(), subnet: 1}
	for c.isSubnetTaken() {
		c.subnet++
	}
	t.Cleanup(func() {
		for i := range c.Servers {
			if err := c.Stop(i); err != nil {
				t.Errorf("stopping %s: %v", Name(i), err)
			}
		}
	})
	for _, sizes := range cfg.Disks {
		c.Add(sizes...)
	}
	c.Settle()
	return c
}

func (c *Cluster) ip(i int) string {
	return netip.AddrFrom4([4]byte{10, 1, c.subnet, byte(i + 1)}).String()
}

// isSubnetTaken reports whether another cluster of the test has the address of the first machine.
func (c *Cluster) isSubnetTaken() bool {
	_, err := bubble.Net(c.t).Dial(context.Background(), "tcp", c.ip(0)+":1") // No server listens on this port.
	return errors.Is(err, syscall.ECONNREFUSED)
}

// Name returns the host name of machine i, which is also the name of its node.
func Name(i int) string { return testcluster.Name(i) }

// Add starts a new machine with disks of the given sizes, and returns its index. The machine joins the first running
// machine with a secret of foci invite. Add returns before data has moved to the disks; see [Cluster.Settle].
func (c *Cluster) Add(sizes ...int64) int {
	c.t.Helper()
	i := len(c.machines)
	home := filepath.Join(c.root, Name(i))
	m := &machine{ip: c.ip(i), fs: newDiskFS(home)}
	m.host = hostenv.Host{Network: bubble.Host(c.t).AddHost(m.ip), FS: m.fs, Name: Name(i), Env: map[string]string{"HOME": home}}
	c.machines = append(c.machines, m)
	c.Servers, c.Nodes, c.Addrs = append(c.Servers, nil), append(c.Nodes, nil), append(c.Addrs, "")
	for _, size := range sizes {
		c.AddDisk(i, size)
	}
	flags := container.Flags{Redundancy: c.cfg.Redundancy}
	if i > 0 {
		invitation, err := container.Invite(c.Dir(c.firstRunning()), time.Hour)
		c.check(err)
		flags = container.Flags{Join: invitation.Address, Secret: invitation.Secret}
	}
	c.check(c.StartWith(i, flags))
	return i
}

// AddDisk mounts an empty disk on machine i, and returns its directory. The next start of the machine names the disk.
func (c *Cluster) AddDisk(i int, size int64) string {
	c.t.Helper()
	dir, err := c.machines[i].fs.mount(size)
	c.check(err)
	return dir
}

// Start starts a machine that is down, with all its disks.
func (c *Cluster) Start(i int) error { return c.StartWith(i, container.Flags{}) }

// StartWith is like [Cluster.Start] with further flags of foci serve.
func (c *Cluster) StartWith(i int, flags container.Flags) error {
	m := c.machines[i]
	flags.Disks = c.Disks(i)
	cfg := server.Config{Host: m.host, Disks: flags, Log: logOf(i)}
	cfg.Override = func(s *settings.Node) error {
		s.Addresses = []settings.Address{container.Address(m.ip)}
		if c.cfg.Settings != nil {
			c.cfg.Settings(i, s)
		}
		return nil
	}
	if c.cfg.Change != nil {
		cfg.ChangeNode = func(n *node.Config) { c.cfg.Change(i, n) }
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer time.AfterFunc(patience, cancel).Stop()
	s, err := server.Start(ctx, cfg)
	if err != nil {
		return fmt.Errorf("starting %s: %w", Name(i), err)
	}
	c.Servers[i], c.Nodes[i], c.Addrs[i] = s, s.Node(), s.Addr()
	return nil
}

// Stop stops a machine's server. It does nothing if the machine is already down.
func (c *Cluster) Stop(i int) error {
	s := c.Servers[i]
	if s == nil {
		return nil
	}
	c.Servers[i], c.Nodes[i] = nil, nil
	// A restart takes no simulated time. Without this pause, the close of an idle TLS connection would not have reached
	// the client yet, and an S3 client would send its next request over that connection.
	defer time.Sleep(2 * bubble.Latency)
	return s.Close()
}

// Host returns machine i, for a command that runs there.
func (c *Cluster) Host(i int) hostenv.Host { return c.machines[i].host }

// Dir returns the directory of machine i's node, which holds its keys.
func (c *Cluster) Dir(i int) string {
	dir, err := container.DefaultDir(c.Host(i))
	c.check(err)
	return dir
}

// Disks returns the directories of machine i's disks.
func (c *Cluster) Disks(i int) []string { return c.machines[i].fs.dirs() }

func (c *Cluster) firstRunning() int {
	c.t.Helper()
	i := slices.IndexFunc(c.Nodes, func(n *node.Node) bool { return n != nil })
	if i < 0 {
		c.t.Fatal("all machines are down")
	}
	return i
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func logOf(i int) io.Writer {
	if os.Getenv("FOCI_TEST_LOG") == "" {
		return io.Discard
	}
	return prefixed(Name(i))
}

// prefixed writes each log line to standard error, after a machine's name.
type prefixed string

func (p prefixed) Write(line []byte) (int, error) {
	_, err := fmt.Fprintf(os.Stderr, "%s %s", p, line)
	return len(line), err
}
