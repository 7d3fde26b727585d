package e2e

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// binary is foci, built once for all tests; configHome is their configuration directory.
var binary, configHome string

func TestMain(m *testing.M) {
	process.Parallel(testmain.Size(process.UsualParallel, 1)) // At their full sizes, several tests need the whole machine.
	os.Exit(process.RunSystem(func() int { return runIsolated(m) }, &binary))
}

// runIsolated runs the tests without the configuration of the user who starts them.
func runIsolated(m *testing.M) int {
	configHome = filepath.Join(filepath.Dir(binary), "config")
	// The tests of full disks run again in child processes, which need not build foci again.
	if err := errors.Join(os.Setenv("XDG_CONFIG_HOME", configHome), os.Setenv(process.BinaryVariable, binary)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// commandGOGC lets a short command end before its first garbage collection, which saves a fifth of its CPU time.
// Do not set GOGC for a node, because the node would then stop tuning the garbage collector itself.
const commandGOGC = "GOGC=400"

// patience bounds every wait for something that must happen.
const patience = 90 * time.Second

// cluster is foci up and the processes that it started.
type cluster struct {
	dir  string
	port int
	size int      // nodes
	s3   string   // where S3 is served
	args []string // of up, beyond directory, port and size
	home string   // configuration directory of up's user; empty: configHome
	env  []string // env holds additional environment variables for run.

	cmd    *exec.Cmd
	ready  process.Event // ready is the event that foci up printed at its last start.
	events chan process.Event
	ended  chan struct{}
	stderr *safeBuffer

	mu   sync.Mutex
	pids map[string]int             // of running nodes, by name
	solo map[string]*process.Server // nodes that were started again by hand
}

// newCluster chooses ports for a cluster in dir; start starts it.
func newCluster(dir string, nodes int, args ...string) (*cluster, error) {
	port, err := freePorts(nodes + 1)
	if err != nil {
		return nil, err
	}
	s3 := fmt.Sprintf("127.0.0.1:%d", port+nodes)
	return &cluster{dir: dir, port: port, size: nodes, s3: s3, args: append([]string{"--s3", s3}, args...), stderr: &safeBuffer{}, solo: map[string]*process.Server{}}, nil
}

// startCluster is a cluster of three nodes, stopped when the test ends.
func startCluster(t *testing.T) *cluster {
	t.Helper()
	return startNodes(t, t.TempDir(), 3)
}

// startOneNode starts a cluster of one node below dir, for a test that does not depend on replication.
func startOneNode(t *testing.T, dir string) *cluster {
	t.Helper()
	return startNodes(t, dir, 1)
}

// startNodes starts a cluster below dir, and stops the cluster when the test ends.
func startNodes(t *testing.T, dir string, nodes int, args ...string) *cluster {
	t.Helper()
	c, err := newCluster(filepath.Join(dir, "cluster"), nodes, args...)
	must(t, err)
	c.endWith(t)
	must(t, c.start())
	return c
}

// endWith stops the cluster when the test ends, and shows what its processes said
// if the test failed.
func (c *cluster) endWith(t *testing.T) {
	t.Cleanup(func() {
		c.stop()
		if t.Failed() {
			t.Logf("the nodes said:\n%s", c.stderr)
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start runs foci up and returns when it is ready.
func (c *cluster) start() error {
	args := append([]string{"up", "--json", "--dir", c.dir, "--port", strconv.Itoa(c.port), "--nodes", strconv.Itoa(c.size)}, c.args...)
	c.cmd = exec.Command(binary, args...)
	c.cmd.Stderr = c.stderr
	if c.home != "" {
		c.cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+c.home)
	}
	stdout, err := c.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := c.cmd.Start(); err != nil {
		return err
	}
	c.events, c.ended = make(chan process.Event, 64), make(chan struct{})
	go c.read(stdout)
	ready, err := c.await(process.Ready, "")
	if err != nil {
		c.stop()
		return fmt.Errorf("%w; foci up said:\n%s", err, c.stderr)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ready = ready
	c.pids = map[string]int{}
	for _, n := range ready.Nodes {
		c.pids[n.Name] = n.PID
	}
	return nil
}

func (c *cluster) read(stdout io.Reader) {
	defer close(c.ended)
	process.Events(stdout, func(e process.Event) { c.events <- e })
	_ = c.cmd.Wait()
}

// await takes events until one of that kind, about that node unless it is "".
func (c *cluster) await(kind, node string) (process.Event, error) {
	deadline := time.After(patience)
	for {
		select {
		case e := <-c.events:
			if e.Event == kind && (node == "" || e.Node == node) {
				return e, nil
			}
		case <-c.ended:
			return process.Event{}, fmt.Errorf("foci up ended before %q", kind)
		case <-deadline:
			return process.Event{}, fmt.Errorf("no %q within %v", kind, patience)
		}
	}
}

// remotes is what clients contact: all nodes, so that any may be down.
func (c *cluster) remotes() []string {
	var out []string
	for i := range c.size {
		out = append(out, fmt.Sprintf("127.0.0.1:%d:2", c.port+i))
	}
	return out
}

// kill ends a node with SIGKILL and returns when it is gone.
func (c *cluster) kill(node string) error {
	c.mu.Lock()
	pid, byHand := c.pids[node], c.solo[node]
	delete(c.pids, node)
	delete(c.solo, node)
	c.mu.Unlock()
	if byHand != nil {
		byHand.Kill()
		return nil
	}
	if pid == 0 {
		return fmt.Errorf("node %s does not run", node)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return err
	}
	_, err := c.await("exit", node)
	return err
}

// signal sends a signal to a node.
func (c *cluster) signal(node string, s syscall.Signal) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	pid := c.pids[node]
	if byHand := c.solo[node]; byHand != nil {
		pid = byHand.PID()
	}
	if pid == 0 {
		return fmt.Errorf("node %s does not run", node)
	}
	return syscall.Kill(pid, s)
}

// killAll ends everything at once, foci up too. A node that is in the middle of an
// fsync dies after it, and has its port until then.
func (c *cluster) killAll(t *testing.T) {
	t.Helper()
	c.mu.Lock()
	pids := slices.Collect(maps.Values(c.pids))
	c.mu.Unlock()
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	_ = c.cmd.Process.Kill()
	<-c.ended
	for _, pid := range pids {
		testwait.True(t, time.Minute, fmt.Sprintf("process %d to end", pid), func() bool { return ended(pid) })
	}
}

// ended reports whether a process is gone, or waits for its parent only. A thread that is in
// the middle of an fsync outlives the first one, and has the process's ports until then.
func ended(pid int) bool {
	if syscall.Kill(pid, 0) != nil {
		return true
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, ok := strings.Cut(string(stat), ") ")
	const threads = 17 // see proc_pid_stat(5): the 20th field, of which two were cut off
	fields := strings.Fields(rest)
	return err == nil && ok && len(fields) > threads && fields[0] == "Z" && fields[threads] <= "1"
}

// serve starts a killed node again by hand and returns when it is ready.
func (c *cluster) serve(node string) error {
	s, err := process.Serve(binary, filepath.Join(c.dir, node, "foci.toml"), c.stderr, patience)
	if err != nil {
		return fmt.Errorf("%w; the nodes said:\n%s", err, c.stderr)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.solo[node] = s
	return nil
}

// stop ends all processes, as Ctrl-C does.
func (c *cluster) stop() {
	c.mu.Lock()
	solo := c.solo
	c.solo = map[string]*process.Server{}
	c.mu.Unlock()
	for _, s := range solo {
		_ = s.Stop(patience) // a test that is about how it ends says so itself
	}
	if c.cmd == nil || c.cmd.Process == nil {
		return
	}
	_ = c.cmd.Process.Signal(os.Interrupt)
	select {
	case <-c.ended:
	case <-time.After(patience):
		_ = c.cmd.Process.Kill()
		<-c.ended
	}
}

// useAdmin makes run use the administrator's credential, and returns the credential's path.
func (c *cluster) useAdmin() string {
	credential := filepath.Join(c.dir, "admin.credential")
	c.env = append(c.env, "FOCI_CREDENTIAL="+credential)
	return credential
}

// run is one command line of foci against the cluster.
func (c *cluster) run(stdin io.Reader, args ...string) (stdout, stderr string, status int) {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), commandGOGC, "FOCI_REMOTE="+strings.Join(c.remotes(), ","))
	cmd.Env = append(cmd.Env, c.env...)
	var out, errs strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, &out, &errs
	_ = cmd.Run()
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// freePorts is the first of n ports that are this process's until it ends: its
// clusters are stopped and started again on the same ones.
func freePorts(n int) (int, error) {
	first, release, err := testports.Find(n)
	if err != nil {
		return 0, err
	}
	held.mu.Lock()
	defer held.mu.Unlock()
	held.ports = append(held.ports, release)
	return first, nil
}

// held keeps the ports: without a reference to it their listener is closed.
var held struct {
	mu    sync.Mutex
	ports []func()
}

// maxSaid is the capacity of a safeBuffer.
const maxSaid = 1 << 20

// safeBuffer keeps what several processes say, up to a bound.
type safeBuffer struct {
	mu sync.Mutex
	b  []byte
}

func (s *safeBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.b = append(s.b, p[:min(len(p), maxSaid-min(maxSaid, len(s.b)))]...)
	return len(p), nil
}

func (s *safeBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.b)
}
