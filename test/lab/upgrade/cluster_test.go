package upgrade

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// cluster is a set of nodes with a cluster key. The first node serves S3 and the admin API.
type cluster struct {
	*process.Cluster
	t          *testing.T
	keys       string // keys is the directory with the cluster key and the master key.
	credential string
	s3         string // s3 is the gateway's host and port.
	console    string // console is the admin API's host and port.
	restored   bool   // restored reports that the data comes from a backup, which omits chunks that no record names.
}

// startNodes starts a cluster whose layout, keys and credential the given build has made.
func startNodes(t *testing.T, binary string, nodes int) *cluster {
	c := newCluster(t, binary, everything, newKeys(t, binary), nodes)
	c.start(binary)
	return c
}

// newKeys returns a directory with a new cluster key and a new master key.
func newKeys(t *testing.T, binary string) string {
	keys := t.TempDir()
	init := exec.Command(binary, "init", "--nodes", "-", "--out", filepath.Join(keys, "unused.json"))
	init.Stdin = strings.NewReader("cluster = \"test\"\n[[node]]\nname = \"n\"\naddr = [\"127.0.0.1:1025:2-0\"]\n[[node.backend]]\ngroup = 1\n")
	if out, err := init.CombinedOutput(); err != nil {
		t.Fatalf("foci init: %v\n%s", err, out)
	}
	return keys
}

// withPorts returns a cluster that has no nodes yet, and the first of the ports that are reserved for its nodes.
func withPorts(t *testing.T, keys string, nodes int) (c *cluster, port int) {
	port = testports.Reserve(t, nodes+2)
	c = &cluster{
		t: t, keys: keys, credential: filepath.Join(t.TempDir(), "admin.credential"),
		s3: fmt.Sprint("127.0.0.1:", port+nodes), console: fmt.Sprint("127.0.0.1:", port+nodes+1),
	}
	return c, port
}

// newCluster makes the directories of a cluster that uses existing keys. The argument has selects the nodes' settings.
func newCluster(t *testing.T, binary string, has features, keys string, nodes int) *cluster {
	c, port := withPorts(t, keys, nodes)
	var err error
	settings := fmt.Sprintf("key = %q\n", filepath.Join(keys, "cluster.key")) + c.storageSettings(has)
	c.Cluster, err = process.NewCluster(binary, t.TempDir(), port, nodes, settings)
	must(t, err)
	t.Cleanup(c.end)
	c.configure(c.Nodes[0], c.httpSettings())
	c.writeCredential(binary)
	return c
}

// serverDisks is the number of disks that the wide code 4+1 needs.
const serverDisks = 5

// newServer prepares a single server with a list of blank disks. The directory keys must have the master key.
func newServer(t *testing.T, keys string) *cluster {
	c, port := withPorts(t, keys, 1)
	var disks []string
	for range serverDisks {
		disks = append(disks, process.NewDisk(t))
	}
	var err error
	c.Cluster, err = process.NewMachine(t.TempDir(), port, c.storageSettings(everything)+c.httpSettings())
	must(t, err)
	t.Cleanup(c.end)
	c.Nodes[0].Args = disks
	return c
}

// startServer creates a cluster with foci serve DISK...
func startServer(t *testing.T, binary string) *cluster {
	c := newServer(t, t.TempDir())
	n := c.Nodes[0]
	c.run(binary, nil, "master-key", "create", "--master-key-file", filepath.Join(c.keys, "master.key"))
	n.Args = append(n.Args, "--redundancy=2+2")
	c.start(binary)
	n.Args = n.Args[:serverDisks]
	key, err := os.ReadFile(filepath.Join(n.Dir, "cluster.key"))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(c.keys, "cluster.key"), key, 0o600))
	c.writeCredential(binary)
	return c
}

// isServer reports whether the cluster is a single server with a list of disks.
func (c *cluster) isServer() bool { return len(c.Nodes[0].Args) > 0 }

// storageSettings returns the sections of foci.toml that every node needs for the data of a release.
func (c *cluster) storageSettings(has features) (text string) {
	// The data of 0.1.0 must keep its history without a setting. For later data, age has its maximum, ten years, and versions
	// keeps the history beyond that. A node remembers the shortest retention of uploads that it has run with.
	if has > objects {
		text = "[retention]\nage = \"87840h\"\nversions = 100\nuploads = \"-1s\"\n"
	}
	if has >= protection {
		text += fmt.Sprintf("[encryption]\nmaster_key_file = %q\n", filepath.Join(c.keys, "master.key"))
	}
	return text
}

// httpSettings returns the sections of foci.toml for S3 and the admin API. See [customerKey] for the trusted proxy.
func (c *cluster) httpSettings() string {
	return fmt.Sprintf("[s3]\nlisten = %q\ntrusted_proxies = [\"127.0.0.1\"]\n[console]\nlisten = %q\n", c.s3, c.console)
}

// end kills the nodes, and logs their output if the test has failed.
func (c *cluster) end() {
	c.Kill()
	if c.t.Failed() {
		c.t.Logf("the nodes said:\n%s", c.Said())
	}
}

// configure appends to a node's foci.toml.
func (c *cluster) configure(n *process.Member, text string) {
	path := filepath.Join(n.Dir, "foci.toml")
	was, err := os.ReadFile(path)
	must(c.t, err)
	must(c.t, os.WriteFile(path, append(was, text...), 0o600))
}

// start starts all nodes at once, as an upgrade does.
func (c *cluster) start(binary string) { c.startSome(binary, c.Nodes) }

func (c *cluster) startSome(binary string, nodes []*process.Member) {
	var all errgroup.Group
	for _, n := range nodes {
		all.Go(func() error { return n.Start(binary, patience) })
	}
	must(c.t, all.Wait())
}

// stop stops all nodes at once.
func (c *cluster) stop() {
	var all errgroup.Group
	for _, n := range c.Nodes {
		all.Go(func() error { return n.Stop(patience) })
	}
	must(c.t, all.Wait())
}

func (c *cluster) restart(n *process.Member, binary string) {
	must(c.t, n.Stop(patience))
	must(c.t, n.Start(binary, patience))
}

// rebuildIndexes kills all nodes, and starts the given build with only their logs.
func (c *cluster) rebuildIndexes(binary string) {
	c.Kill()
	for _, n := range c.Nodes {
		for _, dir := range backendDirs(c.t, n) {
			must(c.t, os.RemoveAll(filepath.Join(dir, "index")))
		}
	}
	c.start(binary)
}

// writeCredential signs an administrator's credential with the cluster key, and writes the file c.credential.
func (c *cluster) writeCredential(binary string) {
	c.run(binary, nil, "client-credential", "admin", "--key", filepath.Join(c.keys, "cluster.key"), "--rights", "admin,*=rw", "--out", c.credential)
}

// backendDirs returns the directories of a node's backends.
func backendDirs(t *testing.T, n *process.Member) (dirs []string) {
	t.Helper()
	for _, top := range append([]string{n.Dir}, n.Args...) {
		for _, pattern := range []string{"backend.json", "*/backend.json"} {
			found, err := filepath.Glob(filepath.Join(top, pattern))
			must(t, err)
			for _, file := range found {
				dirs = append(dirs, filepath.Dir(file))
			}
		}
	}
	if len(dirs) == 0 {
		t.Fatalf("the node in %s has no backend", n.Dir)
	}
	return dirs
}

// outcome is the result of a command.
type outcome struct {
	stdout, stderr []byte
	status         int
}

// command prepares a program to run as a client of the cluster.
func (c *cluster) command(binary string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), binary, args...)
	cmd.Env = append(os.Environ(), "FOCI_REMOTE="+strings.Join(c.Remotes(), ","), "FOCI_CREDENTIAL="+c.credential)
	return cmd
}

// refuses runs a program that must fail with the given text in its error.
func (c *cluster) refuses(binary, want string, args ...string) {
	c.t.Helper()
	if o := c.try(binary, []byte("lost"), args...); o.status == 0 || !strings.Contains(string(o.stderr), want) {
		c.t.Errorf("%q: exit status %d, %s; want an error with %q", args, o.status, o.stderr, want)
	}
}

// try runs a program as a client of the cluster.
func (c *cluster) try(binary string, stdin []byte, args ...string) outcome {
	c.t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := c.command(binary, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(stdin), &stdout, &stderr
	if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
		must(c.t, err)
	}
	return outcome{stdout.Bytes(), stderr.Bytes(), cmd.ProcessState.ExitCode()}
}

// run is try for a program that must succeed. It returns the standard output.
func (c *cluster) run(binary string, stdin []byte, args ...string) []byte {
	c.t.Helper()
	o := c.try(binary, stdin, args...)
	if o.status != 0 {
		c.t.Fatalf("%s %q: exit status %d\n%s%s", filepath.Base(binary), args, o.status, o.stdout, o.stderr)
	}
	return o.stdout
}

// lines decodes the output of a command with --json.
func lines[T any](t *testing.T, out []byte) (all []T) {
	t.Helper()
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var line T
		must(t, d.Decode(&line))
		all = append(all, line)
	}
	return all
}

// commands runs command lines whose arguments have no spaces.
func (c *cluster) commands(binary string, lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		c.run(binary, nil, strings.Fields(line)...)
	}
}

func same(got, want []byte) error {
	if !bytes.Equal(got, want) {
		return fmt.Errorf("read %s, want %s", digest(got), digest(want))
	}
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
