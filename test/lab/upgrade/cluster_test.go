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

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// cluster is a set of nodes with a cluster key. The first node serves S3 if the release can.
type cluster struct {
	*process.Cluster
	t          *testing.T
	keys       string // directory with the files that foci init made
	credential string
	s3         string // host:port
	console    string // console is the address of the admin API.
	restored   bool   // the data comes from a backup, which omits chunks that no record names
	lasting    bool   // lasting has the meaning of [release.lasting].
	// halfUpgraded reports that the gateway runs the current build, and some node predates versioning.
	halfUpgraded bool
}

// startRelease starts a cluster of three nodes whose layout, key and credentials the release has made.
func startRelease(t *testing.T, r release) *cluster { return startNodes(t, r, 3) }

// startNodes is like startRelease for any number of nodes.
func startNodes(t *testing.T, r release, nodes int) *cluster {
	keys := t.TempDir()
	init := exec.Command(r.binary, "init", "--nodes", "-", "--out", filepath.Join(keys, "unused.json"))
	init.Stdin = strings.NewReader("cluster = \"test\"\n[[node]]\nname = \"n\"\naddr = [\"127.0.0.1:1025:2-0\"]\n[[node.backend]]\ngroup = 1\n")
	if out, err := init.CombinedOutput(); err != nil {
		t.Fatalf("foci init: %v\n%s", err, out)
	}
	c := newCluster(t, r, keys, nodes)
	c.start(r.binary)
	return c
}

// newCluster makes the directories of a cluster that uses existing keys.
func newCluster(t *testing.T, r release, keys string, nodes int) *cluster {
	port := testports.Reserve(t, nodes+2)
	c := &cluster{t: t, keys: keys, lasting: r.lasting, s3: fmt.Sprintf("127.0.0.1:%d", port+nodes)}
	c.console = fmt.Sprint("127.0.0.1:", port+nodes+1)
	c.credential = filepath.Join(keys, "client.credential")
	settings := fmt.Sprintf("key = %q\n", filepath.Join(keys, "cluster.key"))
	if r.has >= protocol2 {
		c.credential = filepath.Join(keys, "admin.credential")
		settings += r.retention()
	}
	if r.has >= protection {
		settings += fmt.Sprintf("[encryption]\nmaster_key_file = %q\n", filepath.Join(keys, "master.key"))
	}
	var err error
	c.Cluster, err = process.NewCluster(r.binary, t.TempDir(), port, nodes, settings)
	must(t, err)
	t.Cleanup(c.end)
	if r.has >= s3 {
		c.configure(c.Nodes[0], fmt.Sprintf("[s3]\nlisten = %q\n", c.s3))
	}
	if r.has >= autonomy && r.lasting {
		c.configure(c.Nodes[0], "trusted_proxies = [\"127.0.0.1\"]\n")
	}
	if r.has >= placement && r.lasting {
		c.configure(c.Nodes[0], fmt.Sprintf("[console]\nlisten = %q\n", c.console))
	}
	return c
}

// serverDisks is the number of disks that the wide code 4+1 needs.
const serverDisks = 5

// newServer prepares a single server with a list of blank disks. The directory keys must have the master key.
func newServer(t *testing.T, r release, keys string) *cluster {
	port := testports.Reserve(t, 3)
	c := &cluster{t: t, keys: keys, lasting: r.lasting, s3: fmt.Sprint("127.0.0.1:", port+1), console: fmt.Sprint("127.0.0.1:", port+2)}
	var disks []string
	for range serverDisks {
		disks = append(disks, process.NewDisk(t))
	}
	const settings = "[s3]\nlisten = %q\ntrusted_proxies = [\"127.0.0.1\"]\n[console]\nlisten = %q\n[encryption]\nmaster_key_file = %q\n%s"
	var err error
	c.Cluster, err = process.NewMachine(t.TempDir(), port, fmt.Sprintf(settings, c.s3, c.console, filepath.Join(keys, "master.key"), r.retention()))
	must(t, err)
	t.Cleanup(c.end)
	c.Nodes[0].Args = disks
	c.credential = filepath.Join(keys, "admin.credential")
	return c
}

// startServer creates a cluster with foci serve DISK...
func startServer(t *testing.T, r release) *cluster {
	c := newServer(t, r, t.TempDir())
	n := c.Nodes[0]
	c.run(r.binary, nil, "master-key", "create", "--master-key-file", filepath.Join(c.keys, "master.key"))
	n.Args = append(n.Args, "--redundancy=2+2")
	c.start(r.binary)
	n.Args = n.Args[:serverDisks]
	key, err := os.ReadFile(filepath.Join(n.Dir, "cluster.key"))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(c.keys, "cluster.key"), key, 0o600))
	c.writeCredential(r.binary)
	return c
}

// isServer reports whether the cluster is a single server with a list of disks.
func (c *cluster) isServer() bool { return len(c.Nodes[0].Args) > 0 }

// keepUploads is the setting under [retention] that keeps a node from freeing unfinished uploads.
const keepUploads = "uploads = \"-1s\"\n"

// retention returns the section of foci.toml that keeps the history and the open uploads for as long as tests read them.
func (r release) retention() string {
	if !r.lasting {
		return "[retention]\nage = \"24h\"\n"
	}
	// The setting age has its maximum, ten years. After ten years, the setting versions still keeps the history.
	text := "[retention]\nage = \"87840h\"\nversions = 100\n"
	// A node remembers the shortest upload retention that it has run with, so the release that writes the data also needs
	// keepUploads. Releases without S3 never expire uploads.
	if r.has >= s3 {
		text += keepUploads
	}
	return text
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

// unconfigure removes the given heading and all later lines from a node's foci.toml.
func (c *cluster) unconfigure(n *process.Member, heading string) {
	path := filepath.Join(n.Dir, "foci.toml")
	was, err := os.ReadFile(path)
	must(c.t, err)
	kept, _, _ := bytes.Cut(was, []byte(heading))
	must(c.t, os.WriteFile(path, kept, 0o600))
}

func (c *cluster) start(binary string) {
	for _, n := range c.Nodes {
		must(c.t, n.Start(binary, patience))
	}
}

func (c *cluster) stop() {
	for _, n := range c.Nodes {
		must(c.t, n.Stop(patience))
	}
}

func (c *cluster) restart(n *process.Member, binary string) {
	must(c.t, n.Stop(patience))
	must(c.t, n.Start(binary, patience))
}

// startRestored starts a new cluster with the keys of c, for the restore of a backup. Outside the exhaustive mode, the new
// cluster has one node, because the backup's format does not depend on the cluster that restores it.
func (c *cluster) startRestored(r release) *cluster {
	return c.startRestoredOn(r, amount(1, len(c.Nodes)))
}

// startRestoredOn is like startRestored, but starts the given number of nodes.
func (c *cluster) startRestoredOn(r release, nodes int) *cluster {
	r.lasting = c.lasting
	restored := newCluster(c.t, r, c.keys, nodes)
	restored.restored = true
	restored.start(r.binary)
	return restored
}

// rebuildIndexes kills all nodes, and starts the given build with only their logs.
func (c *cluster) rebuildIndexes(binary string) {
	c.Kill()
	for _, n := range c.Nodes {
		must(c.t, os.RemoveAll(filepath.Join(backendDir(c.t, n), "index")))
	}
	c.start(binary)
}

// issueCredential replaces a credential of protocol 1, as docs/reference/upgrade-notes.md describes.
func (c *cluster) issueCredential(binary string) {
	c.credential = filepath.Join(c.keys, "new.credential")
	c.writeCredential(binary)
}

// writeCredential signs an administrator's credential with the cluster key, and writes the file c.credential.
func (c *cluster) writeCredential(binary string) {
	c.run(binary, nil, "client-credential", "admin", "--key", filepath.Join(c.keys, "cluster.key"), "--rights", "admin,*=rw", "--out", c.credential)
}

// backendDir returns the directory of a node's only backend.
func backendDir(t *testing.T, n *process.Member) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(n.Dir, "*", "backend.json"))
	if err != nil || len(found) != 1 {
		t.Fatalf("backends in %s: %v, %v", n.Dir, found, err)
	}
	return filepath.Dir(found[0])
}

// outcome is how a command ended.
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
