// Package clitest runs foci command lines and nodes inside a test's process. It imports every command, which makes
// a test binary slow to link. Only the tests of the packages cli and clustercmd should therefore use clitest.
//
// Each test has its own environment, so tests can run in parallel. The working directory belongs to the process,
// so a test that changes it must stay serial. One lock guards the environments of all tests.
package clitest

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// StartNodes starts n nodes in this process, each in a group of its own. The commands of the
// test connect to the first node.
func StartNodes(t *testing.T, n int, change func(int, *node.Config)) *testcluster.Cluster {
	t.Helper()
	c, err := testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(n), Groups: n, Change: change})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	Setenv(t, "FOCI_REMOTE", c.Addrs[0])
	return c
}

// MustRun runs a command that has to succeed, and returns its standard output and standard error.
func MustRun(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	status, stdout, stderr := Run(t, args...)
	if status != command.StatusDone {
		t.Fatalf("foci %q: status %d: %s", args, status, stderr)
	}
	return stdout, stderr
}

// WantOutput runs a command, and checks whether it succeeds and that its output matches a pattern. No output
// may contain a key.
func WantOutput(t *testing.T, succeeds bool, pattern string, args ...string) {
	t.Helper()
	status, stdout, stderr := Run(t, args...)
	out := stdout + stderr
	if (status == command.StatusDone) != succeeds || !regexp.MustCompile(pattern).MatchString(out) || regexp.MustCompile("[0-9a-f]{64}").MatchString(out) {
		t.Fatalf("foci %q: status %d, want success %t and %q, without a key:\n%s", args, status, succeeds, pattern, out)
	}
}

// Run runs one command line, and returns its exit status, standard output and standard error.
func Run(t *testing.T, args ...string) (int, string, string) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	a := &command.App{Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr, Env: Env(t)}
	return cli.Run(t.Context(), a, args), stdout.String(), stderr.String()
}

// Until pauses after each failed check, and [testwait.Until] then waits at least as long again.
// A command connects to every node, so faster polls would keep a CPU busy. The pause is the time waited so far divided
// by pauseDivisor, and lies between shortestPause and longestPause.
const (
	shortestPause = 100 * time.Millisecond
	longestPause  = 400 * time.Millisecond
	pauseDivisor  = 6
)

// Until is like [testwait.Until], for a check that runs commands. It polls less often, and for two minutes.
func Until(t *testing.T, what string, check func() error) {
	t.Helper()
	began := time.Now()
	testwait.Until(t, 2*time.Minute, what, func() error {
		err := check()
		if err != nil {
			time.Sleep(min(max(time.Since(began)/pauseDivisor, shortestPause), longestPause))
		}
		return err
	})
}

// OneNode is the nodes file of a cluster with one node.
const OneNode = "cluster = \"home\"\n[[node]]\nname = \"a\"\naddr = [\"127.0.0.1:1:2-0\"]\n[[node.backend]]\ngroup = 1\ndir = \"/srv/größe\"\n"

// InitTLS runs foci init --tls in a new working directory, so the test must be serial.
func InitTLS(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	WriteFile(t, "nodes.toml", []byte(OneNode))
	MustRun(t, "init", "--nodes", "nodes.toml", "--out", "layout.json", "--tls")
}
