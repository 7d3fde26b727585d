package soak

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/test/process"
)

const nodeCount = 6

// node is a foci serve process with its disks and an S3 gateway.
type node struct {
	name, config string
	port         int // port is the mesh port. The gateway has the next port.
	disks        []*disk
	server       *process.Server
	gateway      *minio.Core
	isDown       bool
}

// cluster is a set of nodes, each of which counts as a machine.
type cluster struct {
	t       *testing.T
	dir     string // dir is a tmpfs, so that an fsync does not wait for the machine's disk.
	logs    string // logs is a directory that remains after a failure.
	remotes []string
	nodes   []*node
	disks   []*disk
	running *processes
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), running: &processes{}}
	must(t, unix.Mount("tmpfs", c.dir, "tmpfs", 0, "mode=0700"))
	t.Cleanup(func() { _ = unix.Unmount(c.dir, unix.MNT_DETACH) }) // The disks below it are unmounted too.
	requireLoopDevices(t, c.dir)
	c.keepLogsOnFailure()
	return c
}

// startCluster starts three pairs of nodes. Each pair holds an odd and an even group, so each group has disks on two nodes. The
// odd groups are the default groups. Every bucket tolerates the loss of a node, or of one odd and one even group.
func startCluster(t *testing.T) *cluster {
	c := newCluster(t)
	for i := range nodeCount {
		for k, d := range c.addNode("2G", "2G").disks {
			d.group = foci.Group(i/2*2 + k + 1)
		}
	}
	c.found("default_groups = [1, 3, 5]\n")
	return c
}

// addNode prepares a node with disks of the given sizes.
func (c *cluster) addNode(sizes ...string) *node {
	n := &node{name: fmt.Sprint("n", len(c.nodes)+1), port: testports.Reserve(c.t, 2)}
	c.nodes, c.remotes = append(c.nodes, n), append(c.remotes, fmt.Sprintf("127.0.0.1:%d:2", n.port))
	for _, size := range sizes {
		c.addDisk(n, size)
	}
	return n
}

// found creates a cluster of the prepared nodes, and starts them. The settings go at the top of the nodes file.
func (c *cluster) found(settings string) {
	plan := "cluster = \"test\"\n" + settings
	for i, n := range c.nodes {
		plan += fmt.Sprintf("[[node]]\nname = %q\naddr = [\"%s-0\"]\n", n.name, c.remotes[i])
		for _, d := range n.disks {
			plan += fmt.Sprintf("[[node.backend]]\ndir = %q\n", d.dir)
			if d.group != 0 {
				plan += fmt.Sprintln("group =", d.group)
			}
		}
	}
	c.run("init", "--nodes", c.write("nodes.toml", plan), "--out", c.path("keys/layout.json"))
	layout, err := os.ReadFile(c.path("keys/layout.json"))
	must(c.t, err)
	for _, n := range c.nodes {
		c.write(n.name+"/layout.json", string(layout))
		c.install(n, fmt.Sprintf("name = %q\n", n.name))
	}
}

// install writes a node's foci.toml, which begins with the given settings, and starts the node.
func (c *cluster) install(n *node, settings string) {
	gateway := fmt.Sprint("127.0.0.1:", n.port+1)
	n.gateway = c.dialGateway(gateway)
	settings += fmt.Sprintf("cluster = \"test\"\nmachine = %q\n", n.name) + c.keySettings() + periodSettings
	n.config = c.write(n.name+"/foci.toml", settings+fmt.Sprintf("[s3]\nlisten = %q\n", gateway))
	c.start(n)
	c.t.Cleanup(func() { c.kill(n) })
}

var periodSettings = fmt.Sprintf(`[auth]
certificate_lifetime = "%v"
[retention]
age = "%v"
uploads = "%v"
[scrub]
every = "%v"
[repair]
every = "%v"
[compaction]
segment = "512KiB"
`, certificateLifetime, historyAge, uploadAge, scrubPeriod, repairPeriod)

// keySettings returns the lines of foci.toml that name the cluster key and the master key.
func (c *cluster) keySettings() string {
	return fmt.Sprintf("key = %q\n[encryption]\nmaster_key_file = %q\n", c.path("keys/cluster.key"), c.path("keys/master.key"))
}

func (c *cluster) addDisk(n *node, size string) {
	d := &disk{t: c.t, name: fmt.Sprintf("%s-disk%d", n.name, len(n.disks)+1), node: n, size: size}
	d.dir, d.image = c.path(d.name), c.path(d.name+".img")
	must(c.t, os.Mkdir(d.dir, 0o700))
	d.mountBlank()
	n.disks, c.disks = append(n.disks, d), append(c.disks, d)
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// write creates a file below the cluster's directory, and returns its path.
func (c *cluster) write(name, content string) string {
	c.t.Helper()
	must(c.t, os.MkdirAll(filepath.Dir(c.path(name)), 0o700))
	must(c.t, os.WriteFile(c.path(name), []byte(content), 0o600))
	return c.path(name)
}

// keepLogsOnFailure creates the directory for the logs. After a failure, the test also prints the end of each log.
func (c *cluster) keepLogsOnFailure() {
	var err error
	c.logs, err = os.MkdirTemp("", "foci-soak-logs-")
	must(c.t, err)
	c.t.Logf("the logs are in %s, and remain there if the test fails", c.logs)
	c.t.Cleanup(func() {
		if !c.t.Failed() {
			must(c.t, os.RemoveAll(c.logs))
			return
		}
		for name, text := range c.readLogs() {
			c.t.Logf("the end of %s:\n%s", name, text[max(0, len(text)-2000):])
		}
	})
}

// readLogs returns the logs by path.
func (c *cluster) readLogs() map[string][]byte {
	all := map[string][]byte{}
	paths, _ := filepath.Glob(filepath.Join(c.logs, "*.log")) // The pattern is valid.
	for _, path := range paths {
		text, err := os.ReadFile(path)
		must(c.t, err)
		all[path] = text
	}
	return all
}

func (c *cluster) openLog(name string) *os.File {
	c.t.Helper()
	f, err := os.OpenFile(filepath.Join(c.logs, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(c.t, err)
	return f
}

// command prepares a process that ends with the test binary, and ignores the user's contexts. The process has its own
// session, because Linux may divide the CPU time between sessions, and six nodes would starve on one share.
func (c *cluster) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = []string{"HOME=" + c.dir, "TMPDIR=" + c.dir, "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true"}
	if isBrief { // Many processes share few CPUs, so a second thread would mostly spin while it waits for work.
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	return cmd
}

// run runs a command that must succeed, and returns its standard output.
func (c *cluster) run(args ...string) []byte {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	cmd, stderr := c.command(ctx, args...), new(bytes.Buffer)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("foci %s: %v\n%s%s", strings.Join(args, " "), err, out, stderr)
	}
	return out
}

// administer runs a command line with the administrator's credential against the cluster that has the given node.
func (c *cluster) administer(remote, line string) []byte {
	c.t.Helper()
	return c.run(append(strings.Fields(line), "--remote", remote, "--credential", c.path(adminCredential), "--timeout", patience.String())...)
}

func (c *cluster) start(n *node) {
	c.t.Helper()
	log := c.openLog(n.name)
	defer log.Close() // The node has its own file descriptor.
	server, err := process.Start(c.command(context.Background(), "serve", "--json", "--config", n.config), log, patience)
	must(c.t, err)
	n.server, n.isDown = server, false
	c.running.add(n.name, server.PID())
}

func (c *cluster) kill(n *node) {
	c.markDown(n)
	n.server.Kill()
}

func (c *cluster) markDown(n *node) {
	c.running.remove(n.name)
	n.isDown = true
}

const adminCredential = "keys/admin.credential"

// issueCredential creates a client's credential that is due for renewal, so that the nodes shorten its lifetime at once.
func (c *cluster) issueCredential(name string) string {
	key, err := auth.LoadKey(files.OS(), c.path("keys/cluster.key"))
	must(c.t, err)
	authority, err := key.Authority()
	must(c.t, err)
	readWrite, err := rights.Parse("*=rw")
	must(c.t, err)
	text, err := authority.Client(name, readWrite, time.Now().AddDate(0, 0, -70))
	must(c.t, err)
	return c.write(name+".credential", string(text))
}

func (c *cluster) dial(name, credential string, remotes []string) *client.Client {
	log := c.openLog(name)
	c.t.Cleanup(func() { _ = log.Close() })
	cl, err := client.Dial(c.t.Context(), client.Config{Remotes: remotes, Credential: credential, Logger: slog.New(slog.NewTextHandler(log, nil))})
	must(c.t, err)
	c.t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// mount mounts the file system with FUSE.
func (c *cluster) mount() *process.Mounted {
	dir, log := c.path("mnt"), c.openLog("mount")
	defer log.Close() // The mount has its own file descriptor.
	must(c.t, os.Mkdir(dir, 0o700))
	cmd := c.command(context.Background(), "mount", fileSystem, dir, "--credential", c.issueCredential("mount"), "--cache-size", "32MiB")
	cmd.Env, cmd.Stderr = append(cmd.Env, "FOCI_REMOTE="+strings.Join(c.remotes, ",")), log
	m, err := process.Mount(cmd, dir, patience)
	must(c.t, err)
	c.running.add("mount", m.PID())
	c.t.Cleanup(func() {
		c.running.remove("mount")
		m.Kill()
	})
	return m
}
