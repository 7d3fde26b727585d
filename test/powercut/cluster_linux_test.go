package powercut

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/probe"
	"github.com/foci-store/foci/test/process"
)

// nodeCount is the number of nodes, except at the site of a single server. Node i has the groups i+1 and i+4.
const nodeCount = 3

// The disks of a node.
const (
	systemDisk = "system" // systemDisk holds the node's directory.
	dataDisk   = "data"   // dataDisk holds the node's backends.
	indexDisk  = "index"  // indexDisk exists only in the scenario that uses it.
)

func diskName(kind string, node int) string { return fmt.Sprint(kind, node+1) }

// site is the part of a cluster that no power cut changes. The fields are exported for encoding/gob.
type site struct {
	FileSystem string
	Dir        string            // Dir holds the mount points, whose paths are stored on the disks.
	Port       int               // Port is the first node's port. The S3 port comes after the nodes' ports.
	Files      map[string][]byte // Files holds the keys and the first layout.
	User       probe.S3User
	HasIndex   bool // HasIndex reports whether the nodes keep their indexes on their index disks.
	IsServer   bool // IsServer reports that the site is a single server with a list of disks.
	// HasDefaults reports that the single server uses the default history limit, segment size and hung-disk timeout.
	HasDefaults bool
}

// newSite returns a site with a new layout, and blank disks of the given kinds.
func newSite(t *testing.T, fileSystem string, kinds []string) (*site, state) {
	s := &site{FileSystem: fileSystem, Dir: t.TempDir(), Port: testports.Reserve(t, nodeCount+1), Files: map[string][]byte{}}
	blank, err := fileSystems[fileSystem].blank()
	must(t, err)
	disks, plan := map[string]image{}, "cluster = \"test\"\ndefault_groups = [1, 2, 3]\n"
	for i := range nodeCount {
		plan += fmt.Sprintf("[[node]]\nname = \"n%d\"\naddr = [\"%s-0\"]\n", i+1, s.remotes()[i])
		for _, group := range []int{i + 1, i + 1 + nodeCount} {
			plan += fmt.Sprintf("[[node.backend]]\ngroup = %d\ndir = %q\n", group, s.path(diskName(dataDisk, i), fmt.Sprint("group", group)))
		}
		for _, kind := range kinds {
			disks[diskName(kind, i)] = blank
		}
	}
	must(t, os.WriteFile(s.path("nodes.toml"), []byte(plan), 0o600))
	must(t, execute(binary, "init", "--nodes", s.path("nodes.toml"), "--out", s.path("layout.json")))
	for _, name := range []string{"layout.json", "cluster.key", "master.key", "admin.credential"} {
		s.Files[name], err = os.ReadFile(s.path(name))
		must(t, err)
	}
	return s, state{Disks: disks}
}

func (s *site) path(names ...string) string { return filepath.Join(s.Dir, filepath.Join(names...)) }

// size returns the number of nodes.
func (s *site) size() int {
	if s.IsServer {
		return 1
	}
	return nodeCount
}

func (s *site) remotes() (out []string) {
	for i := range s.size() {
		out = append(out, fmt.Sprintf("127.0.0.1:%d:2", s.Port+i))
	}
	return out
}

func (s *site) gateway() string { return fmt.Sprint("127.0.0.1:", s.Port+nodeCount) }

// config returns a node's foci.toml. Small segments and a short history limit make compaction frequent.
func (s *site) config(node int) []byte {
	keys := "[encryption]\nmaster_key_file = \"master.key\""
	if !s.IsServer { // A server creates its own cluster key.
		keys = "key = \"cluster.key\"\n" + keys
	}
	if s.HasDefaults {
		return fmt.Appendf(nil, "dir = %q\n%s\n[s3]\nlisten = %q\n", s.path(diskName(systemDisk, node), "node"), keys, s.gateway())
	}
	text := fmt.Appendf(nil, `cluster = "test"
name = "n%d"
machine = "m%[1]d"
dir = %[2]q
%[3]s
[retention]
age = "1s"
[compaction]
segment = "1MiB"
garbage = 10
[scrub]
rate = "0"
[disk]
hung_after = "%[4]v"
`, node+1, s.path(diskName(systemDisk, node), "node"), keys, patience)
	if s.HasIndex {
		text = fmt.Appendf(text, "index_dir = %q\n", s.path(diskName(indexDisk, node), "foci"))
	}
	if node == 1 || s.IsServer {
		text = fmt.Appendf(text, "[s3]\nlisten = %q\n", s.gateway())
	}
	return text
}

// cluster is a running site. It exists from power-on until the end of a test.
type cluster struct {
	*site
	*recorder
	t       *testing.T
	devices string // devices is the directory with the files of the disks.
	logs    string
	nodes   [nodeCount]*process.Server
	client  *client.Client
	http    http.Transport
}

// powerOn mounts the disks of a state. This process serves the disks, so only other processes may access them. A thread
// of this process that waited for a disk would keep the process from exiting.
func powerOn(t *testing.T, s *site, from state) *cluster {
	c := &cluster{site: s, recorder: newRecorder(from), t: t, logs: t.TempDir()}
	c.http.MaxIdleConnsPerHost = len(bucketFlags)
	c.http.ExpectContinueTimeout = patience
	c.devices = c.serve(t)
	c.writeFiles()
	t.Cleanup(c.powerOff)
	must(t, inParallel(maps.Keys(from.Disks), c.mountDisk))
	return c
}

func (c *cluster) writeFiles() {
	for name, content := range c.Files {
		must(c.t, os.WriteFile(c.path(name), content, 0o600))
	}
}

func inParallel[T any](values iter.Seq[T], do func(T) error) error {
	var g errgroup.Group
	for v := range values {
		g.Go(func() error { return do(v) })
	}
	return g.Wait()
}

func (c *cluster) mountDisk(name string) error {
	if err := os.MkdirAll(c.path(name), 0o700); err != nil {
		return err
	}
	return execute("mount", "-n", "-t", c.FileSystem, "-o", fileSystems[c.FileSystem].options, filepath.Join(c.devices, name), c.path(name))
}

func (c *cluster) unmountDisk(name string) error { return execute("umount", "-n", "-c", c.path(name)) }

func (c *cluster) powerOff() {
	c.http.CloseIdleConnections()
	if c.client != nil {
		_ = c.client.Close() // The state of the client does not matter.
	}
	for _, n := range c.nodes {
		if n != nil {
			n.Kill()
		}
	}
	if err := inParallel(maps.Keys(c.start.Disks), c.unmountDisk); err != nil {
		c.t.Error(err)
	}
	if c.t.Failed() {
		paths, _ := filepath.Glob(filepath.Join(c.logs, "*")) // The pattern is valid.
		for _, path := range paths {
			text, err := os.ReadFile(path)
			must(c.t, err)
			c.t.Logf("the end of the log of %s:\n%s", filepath.Base(path), text[max(0, len(text)-6000):])
		}
	}
}

// install puts the first layout into the directory of each node.
func (c *cluster) install() {
	for i := range nodeCount {
		dir := c.path(diskName(systemDisk, i), "node")
		must(c.t, execute("sh", "-c", `mkdir "$1" && cp "$0" "$1" && sync -f "$1"`, c.path("layout.json"), dir))
	}
}

// command prepares a process that ends with the test binary, and ignores the user's contexts.
func (c *cluster) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = []string{
		"HOME=" + c.Dir, "TMPDIR=" + c.Dir, "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true",
		"FOCI_REMOTE=" + strings.Join(c.remotes(), ","), "FOCI_CREDENTIAL=" + c.path("admin.credential"),
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run runs a command line of foci that must succeed, and returns its standard output.
func (c *cluster) run(line string) []byte {
	c.t.Helper()
	out, err := c.output(line)
	must(c.t, err)
	return out
}

func (c *cluster) output(line string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	cmd, stderr := c.command(ctx, append(strings.Fields(line), "--timeout", patience.String())...), new(bytes.Buffer)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("foci %s: %w\n%s%s", line, err, out, stderr)
	}
	return out, nil
}

func (c *cluster) openLog(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(c.logs, name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// startNode starts a node unless it is running.
func (c *cluster) startNode(i int) error {
	if c.nodes[i] != nil {
		return nil
	}
	name := fmt.Sprint("n", i+1)
	if err := os.WriteFile(c.path(name+".toml"), c.config(i), 0o600); err != nil {
		return err
	}
	log, err := c.openLog(name)
	if err != nil {
		return err
	}
	defer log.Close() // The node has its own file descriptor.
	args := []string{"serve", "--json", "--config", c.path(name + ".toml")}
	if c.IsServer {
		args = append(args, c.serverArgs()...)
	}
	c.nodes[i], err = process.Start(c.command(context.Background(), args...), log, patience)
	return err
}

func (c *cluster) stopNode(i int) error {
	n := c.nodes[i]
	c.nodes[i] = nil
	return n.Stop(patience)
}

func (s *site) allNodes(yield func(int) bool) {
	for i := 0; i < s.size() && yield(i); i++ {
	}
}

// startNodes starts all stopped nodes at once, and waits until every backend serves.
func (c *cluster) startNodes() {
	c.t.Helper()
	c.http.CloseIdleConnections() // Idle connections belong to an earlier gateway process.
	must(c.t, inParallel(c.allNodes, c.startNode))
	if c.client == nil {
		var err error
		c.client, err = client.Dial(c.t.Context(), client.Config{
			Remotes: c.remotes(), Credential: c.path("admin.credential"), Logger: slog.New(slog.DiscardHandler),
		})
		must(c.t, err)
	}
	c.awaitServing()
}

func (c *cluster) awaitServing() {
	c.t.Helper()
	c.await("every backend serves", func() error { return probe.Serving(c.t.Context(), c.client) })
}

func (c *cluster) await(what string, check func() error) {
	c.t.Helper()
	testwait.Until(c.t, patience, what, check)
}

// awaitLayout waits until all keepers have joined, and no data is moving.
func (c *cluster) awaitLayout() {
	c.t.Helper()
	c.await("the layout is stable", func() error { return c.checkLayout(c.t.Context()) })
}

func (c *cluster) checkLayout(ctx context.Context) error {
	l, err := topology.Layout(ctx, c.client)
	if err != nil {
		return err
	}
	joined := 0
	for _, k := range l.Keepers {
		if k.Up && k.Joined {
			joined++
		}
	}
	if joined < c.size() || len(l.Moves) > 0 || len(l.Changes()) > 0 {
		return fmt.Errorf("the keepers are %+v, the moves %+v, and the changes of groups %+v", l.Keepers, l.Moves, l.Changes())
	}
	return nil
}

func (c *cluster) addUser() {
	must(c.t, json.Unmarshal(c.run("user add load --rights *=rw --json"), &c.User))
}
