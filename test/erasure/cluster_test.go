package erasure

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// binary is foci, built once for all tests.
var binary string

const (
	patience = 90 * time.Second // patience bounds every wait for something that must happen.
	bucket   = "media"
	groups   = "1,2,3,4,5,6"

	// settings make the nodes repair at full speed, and reclaim space within seconds.
	settings = "[retention]\nage = \"1s\"\n[compaction]\nsegment = \"4MiB\"\n[repair]\nrate = \"1GiB\"\n"
)

func TestMain(m *testing.M) { os.Exit(process.RunSystem(m.Run, &binary)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is six nodes. The node with index i has the only backend of group i+1.
type cluster struct {
	*process.Cluster
	t       *testing.T
	conn    *client.Client
	session *client.Session
	home    string   // home is the configuration directory of the commands.
	dirs    []string // dirs holds the directory of each node's backend.
	objects map[string][]byte
	records int64 // records counts the records of objects that a coded bucket stores as shards.
}

// startEmpty starts a cluster without buckets.
func startEmpty(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{Cluster: process.StartCluster(t, binary, 6, settings, patience), t: t, home: t.TempDir(), objects: map[string][]byte{}}
	var err error
	c.conn, err = client.Dial(t.Context(), client.Config{Remotes: c.Remotes()})
	must(t, err)
	t.Cleanup(func() { _ = c.conn.Close() })
	c.session = c.conn.Session(client.SessionOptions{})
	for _, b := range c.awaitBackends("all backends serve", func(*report.BackendReport) bool { return true }) {
		c.dirs = append(c.dirs, b.Dir)
	}
	return c
}

// startCoded starts a cluster with a bucket that has the code 4+2.
func startCoded(t *testing.T) *cluster {
	t.Helper()
	c := startEmpty(t)
	c.create("--groups", groups, "--erasure", "4+2")
	return c
}

// create creates the bucket, and waits until the test's client knows the bucket.
func (c *cluster) create(flags ...string) {
	c.t.Helper()
	c.foci(append([]string{"bucket", "create", bucket}, flags...)...)
	testwait.True(c.t, patience, "the client has the new layout", func() bool { return c.conn.HasBucket(bucket) })
	must(c.t, c.conn.AwaitBucket(c.t.Context(), bucket))
}

// try runs a command and returns its output.
func (c *cluster) try(args ...string) (string, error) {
	cmd := exec.CommandContext(c.t.Context(), binary, args...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+c.home, "FOCI_CONTEXT=", "FOCI_CREDENTIAL=", "FOCI_REMOTE="+strings.Join(c.Remotes(), ","))
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("foci %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// foci runs a command that must succeed.
func (c *cluster) foci(args ...string) string {
	c.t.Helper()
	out, err := c.try(args...)
	must(c.t, err)
	return out
}

// eventually repeats a command until it succeeds. A node that has just started may refuse commands.
func (c *cluster) eventually(args ...string) {
	c.t.Helper()
	testwait.Until(c.t, patience, "the command succeeds", func() error {
		_, err := c.try(args...)
		return err
	})
}

func (c *cluster) kill(nodes ...int) {
	for _, i := range nodes {
		c.Nodes[i].Kill()
	}
}

func (c *cluster) start(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		must(c.t, c.Nodes[i].Start(binary, patience))
	}
}

// segments returns the log files of a node's backend.
func (c *cluster) segments(node int) []string {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.dirs[node], "segments", "*.seg"))
	must(c.t, err)
	return files
}

// backends returns the report of each node's backend. It fails unless all backends serve requests.
func (c *cluster) backends() ([]report.BackendReport, error) {
	nodes, err := peer.Nodes(c.t.Context(), c.conn)
	all := make([]report.BackendReport, len(c.Nodes))
	for _, n := range nodes {
		if n.Node == nil || len(n.Node.Backends) != 1 || n.Node.Backends[0].NotReady != "" || n.Node.NotVoting != "" || len(n.Node.Moves) > 0 {
			return nil, fmt.Errorf("node %s is not ready: %s %+v", n.Name, n.Error, n.Node)
		}
		all[n.Node.Backends[0].Group-1] = n.Node.Backends[0]
	}
	return all, err
}

// awaitBackends waits until check accepts every backend, and returns the reports.
func (c *cluster) awaitBackends(what string, check func(*report.BackendReport) bool) (all []report.BackendReport) {
	c.t.Helper()
	testwait.Until(c.t, patience, what, func() (err error) {
		all, err = c.backends()
		for i := range all {
			if err == nil && !check(&all[i]) {
				return fmt.Errorf("the backend of group %d reports %+v", i+1, all[i])
			}
		}
		return err
	})
	return all
}

// awaitShards waits until every group has its shard of each record.
func (c *cluster) awaitShards() []report.BackendReport {
	c.t.Helper()
	return c.awaitBackends(fmt.Sprintf("every group has %d shards", c.records), func(b *report.BackendReport) bool {
		return b.Shards == c.records && b.MissingShards == 0 && b.WaitingBytes == 0
	})
}
