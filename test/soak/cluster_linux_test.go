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

// node is a foci serve process with two disks and an S3 gateway.
type node struct {
	name, config string
	disks        []*disk
	server       *process.Server
	gateway      *minio.Core
	isDown       bool
}

// cluster has three pairs of nodes. Each pair holds an odd and an even group, so each group has disks on two nodes. The
// odd groups are the default groups. Every bucket tolerates the loss of a node, or of one odd and one even group.
type cluster struct {
	t       *testing.T
	dir     string // dir is a tmpfs, so that an fsync does not wait for the machine's disk.
	logs    string // logs is a directory that remains after a failure.
	remotes []string
	nodes   []*node
	disks   []*disk
	running *processes
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), running: &processes{}}
	must(t, unix.Mount("tmpfs", c.dir, "tmpfs", 0, "mode=0700"))
	t.Cleanup(func() { _ = unix.Unmount(c.dir, unix.MNT_DETACH) }) // The disks below it are unmounted too.
	requireLoopDevices(t, c.dir)
	c.keepLogsOnFailure()
	port := testports.Reserve(t, 2*nodeCount)
	plan := "cluster = \"test\"\ndefault_groups = [1, 3, 5]\n"
	for i := range nodeCount {
		n := &node{name: fmt.Sprint("n", i+1)}
		c.nodes, c.remotes = append(c.nodes, n), append(c.remotes, fmt.Sprintf("127.0.0.1:%d:2", port+i))
		plan += fmt.Sprintf("[[node]]\nname = %q\naddr = [\"%s-0\"]\n", n.name, c.remotes[i])
		for k := range 2 {
			d := c.addDisk(n, foci.Group(i/2*2+k+1))
			plan += fmt.Sprintf("[[node.backend]]\ngroup = %d\ndir = %q\n", d.group, d.dir)
		}
	}
	c.run("init", "--nodes", c.write("nodes.toml", plan), "--out", c.path("keys/layout.json"))
	layout, err := os.ReadFile(c.path("keys/layout.json"))
	must(t, err)
	for i, n := range c.nodes {
		gateway := fmt.Sprint("127.0.0.1:", port+nodeCount+i)
		n.gateway = c.dialGateway(gateway)
		settings := c.keySettings() + periodSettings + fmt.Sprintf("[s3]\nlisten = %q\n", gateway)
		c.write(n.name+"/layout.json", string(layout))
		n.config = c.write(n.name+"/foci.toml", fmt.Sprintf("cluster = \"test\"\nname = %q\nmachine = %[1]q\n", n.name)+settings)
		c.start(n)
		t.Cleanup(func() { c.kill(n) })
	}
	return c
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

func (c *cluster) addDisk(n *node, g foci.Group) *disk {
	d := &disk{t: c.t, name: fmt.Sprintf("%s-group%d", n.name, g), node: n, group: g}
	d.dir, d.image = c.path(d.name), c.path(d.name+".img")
	must(c.t, os.Mkdir(d.dir, 0o700))
	d.mountBlank()
	n.disks, c.disks = append(n.disks, d), append(c.disks, d)
	return d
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
