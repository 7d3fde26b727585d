package client_test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/usage"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// newInRealTime starts n nodes in three manual groups, for a benchmark or a test that waits for the kernel.
func newInRealTime(t testing.TB, n int) *cluster {
	t.Helper()
	return &cluster{testcluster.StartInRealTime(t, testcluster.Config{Tables: testcluster.Nodes(n), Groups: 3}), t}
}

// apartDir is the environment variable that makes the test binary a cluster, with its
// files there.
const apartDir = "FOCI_TEST_APART"

// apart is a cluster in a process of its own: what this process allocates and how much
// processor time it takes is the client's alone.
type apart struct {
	t     testing.TB
	stdin *os.File
	lines *bufio.Scanner
	addrs []string
}

// newApart starts three nodes with three replicas in another process.
func newApart(t testing.TB) *apart {
	t.Helper()
	in, stdin, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), apartDir+"="+t.TempDir())
	cmd.Stdin, cmd.Stderr = in, os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = in.Close()
	t.Cleanup(func() {
		_ = stdin.Close() // it ends the process
		if err := cmd.Wait(); err != nil {
			t.Errorf("the nodes: %v", err)
		}
	})
	a := &apart{t: t, stdin: stdin, lines: bufio.NewScanner(stdout)}
	a.addrs = strings.Fields(a.line())
	return a
}

func (a *apart) line() string {
	a.t.Helper()
	if !a.lines.Scan() {
		a.t.Fatalf("the nodes have ended: %v", a.lines.Err())
	}
	return a.lines.Text()
}

// dial gives a session of a new client.
func (a *apart) dial() *client.Session {
	c := &cluster{t: a.t}
	return c.dialWith(client.Config{Remotes: a.addrs}).Session(client.SessionOptions{})
}

// took is the processor time that the nodes have taken.
func (a *apart) took() time.Duration {
	a.t.Helper()
	if _, err := a.stdin.WriteString("\n"); err != nil {
		a.t.Fatal(err)
	}
	d, err := time.ParseDuration(a.line())
	if err != nil {
		a.t.Fatal(err)
	}
	return d
}

// serveApart is the other process: it prints its addresses, and its processor time for
// each line that it reads.
func serveApart(dir string) error {
	c, err := testcluster.New(testcluster.Config{Dir: dir, Tables: testcluster.Nodes(3), Groups: 3, Change: func(_ int, cfg *node.Config) {
		cfg.FS = vfs.OS() // The benchmarks include the cost of fsync.
	}})
	if err != nil {
		return err
	}
	fmt.Println(strings.Join(c.Addrs, " "))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(usage.Processor())
	}
	return errors.Join(c.Close())
}
