// Package testcluster runs a small cluster of storage nodes in one process. [Start] runs the nodes in the simulated time
// of package bubble, with automatic placement and their default timers. In tests, the nodes skip fsync unless
// Config.Change gives them another file system.
//
// The nodes have no gateway and run no jobs, so the packages that make up a server can use them in their own tests.
// Other tests should run whole servers with package testserver.
package testcluster

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/network"
)

// NamedKey is the name of the second key in MasterKeys.
const NamedKey = "payroll"

// MasterKeys holds the master keys of the nodes of all clusters in this process, unless Config.Change
// replaces them. The names are "default" and NamedKey.
var MasterKeys = keyring.Generate(keyring.Default, NamedKey)

// Config describes a cluster. The zero value means three machines with one disk each.
type Config struct {
	// Tables lists, for each node, the route tables in which the node has an address. By default, there is one node for
	// each element of Disks, and each node has one address.
	Tables [][]foci.Table
	// Disks lists the size limits of each node's disks, with 0 for no limit. The default is one disk without a limit.
	Disks [][]int64
	// Machines names each node's machine. In an automatic cluster, the default is the node's name.
	Machines []string
	// Change, unless it is nil, adjusts a node's configuration before the node starts.
	Change func(i int, cfg *node.Config)

	// Groups is the number of manual groups, or zero for automatic placement. Set it instead of Disks. All groups are
	// default groups, and the nodes are assigned to them round-robin.
	Groups int
	// Aligned gives the nth node of each group the same token range. The groups must have equal sizes.
	Aligned bool

	// Dir is the directory for the nodes' files. [Start] creates a temporary directory by default.
	Dir string

	network network.Network // network is nil in real time.
}

// Nodes returns a Config.Tables value for n nodes with one address each.
func Nodes(n int) [][]foci.Table { return slices.Repeat([][]foci.Table{{0}}, n) }

// Cluster is a running cluster. It is not safe for concurrent use.
type Cluster struct {
	Layout    *layout.Layout
	Nodes     []*node.Node    // an entry is nil while that node is down
	Addrs     []string        // addresses at which clients dial the nodes
	Network   network.Network // Network is the network on which clients reach Addrs.
	cfg       Config
	firstPort int
	release   func() // releases the reserved ports
}

// Start starts a cluster in the bubble of t, and stops the cluster when the test ends. If the cluster is automatic, Start
// waits until all disks are ready.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if bubble.Host(t) == nil {
		t.Fatal("the cluster needs simulated time: run the test in bubble.Test")
	}
	bubble.Host(t).SetLatency(bubble.Latency)
	cfg.network = bubble.Host(t)
	return StartInRealTime(t, cfg)
}

// StartInRealTime is like [Start] for a benchmark, or a test that waits for the kernel or another process. The nodes
// listen on loopback. The lint lists the files that may call this function.
func StartInRealTime(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// New is like [StartInRealTime] for code that has no [testing.TB]. The caller sets Config.Dir, and closes the cluster.
func New(cfg Config) (*Cluster, error) {
	if cfg.Tables == nil {
		cfg.Tables = Nodes(cmp.Or(len(cfg.Disks), 3))
	}
	if cfg.Groups == 0 && cfg.Disks == nil {
		cfg.Disks = slices.Repeat([][]int64{{0}}, len(cfg.Tables))
	}
	c := &Cluster{Nodes: make([]*node.Node, len(cfg.Tables)), Network: network.OrOS(cfg.network), cfg: cfg}
	var err error
	if c.firstPort, c.release, err = testports.FindOn(c.Network, len(slices.Concat(cfg.Tables...))); err != nil {
		return nil, err
	}
	if err := c.init(c.firstPort); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) init(port int) error {
	plan := &layout.Plan{Cluster: "test"}
	for i, in := range c.cfg.Tables {
		n := layout.PlanNode{Name: Name(i)}
		if c.cfg.Disks == nil {
			n.Backends = []layout.PlanBackend{{Group: foci.Group(i%c.cfg.Groups + 1)}}
		} else {
			for _, limit := range c.cfg.Disks[i] {
				n.Backends = append(n.Backends, layout.PlanBackend{Limit: display.Size(limit)})
			}
		}
		for _, table := range in {
			a, err := route.ParseAddress(fmt.Sprintf("127.0.0.%d:%d:2-%d", 1+table, port, table)) // each route table uses a different loopback address
			if err != nil {
				return err
			}
			n.Addrs = append(n.Addrs, a)
			port++
		}
		c.Addrs = append(c.Addrs, n.Addrs[0].Remote().String())
		plan.Nodes = append(plan.Nodes, n)
	}
	if c.cfg.Disks == nil {
		plan.DefaultGroups = plan.Groups()
	}
	var err error
	if c.Layout, err = layout.Init(plan, rand.Reader); err != nil {
		return err
	}
	if c.cfg.Aligned {
		width := ^layout.Point(0) / layout.Point(len(c.Nodes)/c.cfg.Groups)
		for i := range c.Layout.Backends {
			c.Layout.Backends[i].Points = []layout.Point{layout.Point(i/c.cfg.Groups) * width}
		}
	}
	for i := range c.Nodes {
		if err := c.Start(i); err != nil {
			return err
		}
	}
	if c.cfg.Disks == nil {
		return nil
	}
	return c.awaitReady()
}

// Name returns the name of node i in the layout.
func Name(i int) string { return fmt.Sprintf("n%d", i+1) }

// Dir returns the directory of node i.
func (c *Cluster) Dir(i int) string { return filepath.Join(c.cfg.Dir, Name(i)) }

// Start starts a node that is down.
func (c *Cluster) Start(i int) (err error) {
	cfg := node.Config{
		Cluster: "test", Dir: c.Dir(i), Name: Name(i),
		Layout: c.Layout, Role: foci.RoleData, Logger: Logger(), MasterKeys: MasterKeys, FS: defaultDisk(), Network: c.Network,
	}
	if c.cfg.network == nil {
		cfg.Grace = 100 * time.Millisecond
	}
	if c.cfg.Machines != nil {
		cfg.Place.Machine = c.cfg.Machines[i]
	} else if c.cfg.Disks != nil {
		cfg.Place.Machine = Name(i)
	}
	if c.cfg.Change != nil {
		c.cfg.Change(i, &cfg)
	}
	c.Nodes[i], err = node.New(cfg)
	return err
}

// Stop stops a node. It does nothing if the node is already down.
func (c *Cluster) Stop(i int) error {
	n := c.Nodes[i]
	if n == nil {
		return nil
	}
	c.Nodes[i] = nil
	return n.Close()
}

// Rebuild replaces the cluster by a new, empty cluster with the same name and addresses, whose files are in dir.
func (c *Cluster) Rebuild(dir string) error {
	for i := range c.Nodes {
		if err := c.Stop(i); err != nil {
			return err
		}
	}
	c.cfg.Dir, c.Addrs = dir, nil
	return c.init(c.firstPort)
}

// Close stops all nodes.
func (c *Cluster) Close() error {
	var errs []error
	for i := range c.Nodes {
		errs = append(errs, c.Stop(i))
	}
	c.release()
	return errors.Join(errs...)
}

// Logger returns a logger that writes to standard error if FOCI_TEST_LOG is set, and otherwise discards its messages.
func Logger() *slog.Logger {
	if os.Getenv("FOCI_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}
