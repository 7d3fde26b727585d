package fs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// cluster is a set of nodes with one file system, which is named "home".
type cluster struct {
	*process.Cluster
	t   *testing.T
	dir string
	// credential is the file that commands use, or empty if the cluster has no key.
	credential string
}

// quickReclaim makes the nodes free the space of deleted objects within seconds.
const quickReclaim = "[retention]\nage = \"1s\"\n[compaction]\nsegment = \"4MiB\"\n"

// newCluster creates the directories of three nodes. settings is added to each foci.toml.
func newCluster(t *testing.T, settings string) *cluster {
	t.Helper()
	return newClusterOf(t, 3, settings)
}

// newSmallCluster is like newCluster, for tests that do not depend on replication. With FOCI_FS=ci,
// the cluster has one node, unless its buckets are coded.
func newSmallCluster(t *testing.T, settings string) *cluster {
	t.Helper()
	if process.Coded() {
		return newCluster(t, settings)
	}
	return newClusterOf(t, sized(1, 3), settings)
}

func newClusterOf(t *testing.T, nodes int, settings string) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir()}
	var err error
	c.Cluster, err = process.NewCodableCluster(binary, c.dir, testports.Reserve(t, nodes), nodes, settings)
	must(t, err)
	return c
}

// start starts the nodes and passes the flags to foci fs create.
func (c *cluster) start(flags ...string) *cluster {
	c.t.Helper()
	c.startNodes().foci(append([]string{"fs", "create", "home"}, flags...)...)
	if code, _ := process.Code(); process.Coded() && len(c.Nodes) > 1 && !strings.Contains(c.foci("bucket", "stat", "home"), code) {
		c.t.Fatal("the file system does not have the default erasure code")
	}
	if process.Compressed() && !strings.Contains(c.foci("bucket", "stat", "home", "--json"), `"compression"`) {
		c.t.Fatal("the file system does not have the default compression")
	}
	return c
}

func (c *cluster) startNodes() *cluster {
	c.t.Helper()
	c.t.Cleanup(func() {
		if c.Kill(); c.t.Failed() {
			c.t.Logf("output of the nodes:\n%s", tail(c.Said(), 8<<10))
		}
	})
	for _, n := range c.Nodes {
		must(c.t, n.Start(binary, patience))
	}
	if len(c.Nodes) > 1 { // A single node has only one group.
		must(c.t, c.ApplyCode(binary))
	}
	if process.Compressed() { // Unlike ApplyCompression, this command has the cluster's credential.
		c.foci("layout", "compression", "all")
	}
	return c
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	return newCluster(t, "").start()
}

func startSmallCluster(t *testing.T) *cluster {
	t.Helper()
	return newSmallCluster(t, "").start()
}

// command returns a foci command that uses this cluster, and none of the user's configuration.
func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+filepath.Join(c.dir, "config"), "FOCI_CONTEXT=", "FOCI_CREDENTIAL="+c.credential,
		"FOCI_CLUSTER=test", "FOCI_REMOTE="+strings.Join(c.Remotes(), ","))
	return cmd
}

// foci runs a foci command, which must succeed, and returns its output.
func (c *cluster) foci(args ...string) string {
	c.t.Helper()
	out, err := output(c.command(args...))
	must(c.t, err)
	return out
}

// check fails the test if foci fs check finds damage.
func (c *cluster) check() {
	c.t.Helper()
	c.foci("fs", "check", "home")
}

// mount is a mount point and the foci mount process that serves it.
type mount struct {
	*process.Mounted
	c     *cluster
	log   *os.File
	flags []string
	// source is the file system and its subdirectory, which the next start mounts.
	source string
}

// mount mounts the file system in a new directory until the test ends.
func (c *cluster) mount(flags ...string) *mount {
	c.t.Helper()
	return c.mountSource("home", flags...)
}

// mountSource is like mount for any file system or subdirectory.
func (c *cluster) mountSource(source string, flags ...string) *mount {
	t := c.t
	t.Helper()
	dir, err := os.MkdirTemp(c.dir, "mnt")
	must(t, err)
	m := &mount{c: c, flags: flags, source: source}
	m.log, err = os.Create(dir + ".log")
	must(t, err)
	t.Cleanup(func() {
		if m.Mounted != nil {
			m.Kill()
		}
		if text, _ := os.ReadFile(m.log.Name()); t.Failed() { // an unreadable log is shown as empty
			t.Logf("output of the mount at %s:\n%s", dir, tail(string(text), 64<<10))
		}
		_ = m.log.Close()
	})
	m.start(dir)
	return m
}

func (m *mount) start(dir string) {
	t := m.c.t
	t.Helper()
	cmd := m.c.command(append([]string{"mount", m.source, dir}, m.flags...)...)
	cmd.Stdout, cmd.Stderr = m.log, m.log
	mounted, err := process.Mount(cmd, dir, patience)
	must(t, err)
	m.Mounted = mounted
	// A hung mount would keep the test binary from exiting at its timeout. Shortly before that time,
	// SIGQUIT makes the mount print its goroutines and exit, which fails the blocked calls.
	if deadline, ok := t.Deadline(); ok {
		quit := time.AfterFunc(time.Until(deadline)-15*time.Second, func() {
			_ = mounted.Signal(syscall.SIGQUIT) // the process may have exited already
			_ = mounted.Signal(syscall.SIGCONT)
		})
		t.Cleanup(func() { quit.Stop() })
	}
}

// remount unmounts and mounts again, so that all later reads come from the nodes.
func (m *mount) remount() {
	m.c.t.Helper()
	must(m.c.t, m.Unmount(patience))
	m.start(m.Dir)
}

// finish unmounts with SIGTERM and checks the file system.
func (m *mount) finish() {
	m.c.t.Helper()
	must(m.c.t, m.Stop(patience))
	m.c.check()
}

func (m *mount) path(elem ...string) string {
	return filepath.Join(m.Dir, filepath.Join(elem...))
}

// expect fails the test unless the file has the given content.
func (m *mount) expect(name string, want []byte) {
	m.c.t.Helper()
	got, err := os.ReadFile(m.path(name))
	must(m.c.t, err)
	if !bytes.Equal(got, want) {
		m.c.t.Fatalf("%q has %d bytes that start with %.16q, want %d bytes that start with %.16q", m.path(name), len(got), got, len(want), want)
	}
}

// content returns bytes that depend only on the seed. They are compressible only with FOCI_COMPRESS=1.
func content(seed, size int) []byte { return process.Compressible(incompressible(seed, size)) }

// incompressible is like content, for tests that must fill a known amount of disk space.
func incompressible(seed, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24)}).Read(b) // never fails
	return b
}
