// Package clitest runs foci command lines and nodes inside a test's process. It imports every command, which makes
// a test binary slow to link. Only the tests of the packages cli and clustercmd should therefore use clitest.
//
// Each test has its own environment, so tests can run in parallel. The working directory belongs to the process,
// so a test that changes it must stay serial. One lock guards the environments of all tests.
package clitest

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// StartServers starts n whole servers with one disk each in the test's bubble. The commands of the test connect to
// the first server as an administrator. The servers have the master keys [testcluster.MasterKeys], and a confirmed
// recovery key.
func StartServers(t *testing.T, n int) *testserver.Cluster {
	t.Helper()
	c := testserver.Start(t, testserver.Config{
		Disks:  testserver.Machines(n, 1),
		Change: func(_ int, cfg *node.Config) { cfg.MasterKeys = testcluster.MasterKeys },
	})
	c.ConfirmRecoveryKey()
	Setenv(t, "FOCI_REMOTE", c.Addrs[0])
	Setenv(t, "FOCI_CREDENTIAL", c.Credential())
	return c
}

// StartNodes is like [StartServers] for a test that needs nodes without a cluster key, without jobs, or with faults.
func StartNodes(t *testing.T, n int, change func(int, *node.Config)) *testcluster.Cluster {
	t.Helper()
	return startNodes(t, testcluster.Config{Tables: testcluster.Nodes(n), Change: change})
}

// StartGroups is like [StartNodes] with manual placement. Each node is in a group of its own.
func StartGroups(t *testing.T, n int, change func(int, *node.Config)) *testcluster.Cluster {
	t.Helper()
	return startNodes(t, testcluster.Config{Tables: testcluster.Nodes(n), Groups: n, Change: change})
}

func startNodes(t *testing.T, cfg testcluster.Config) *testcluster.Cluster {
	t.Helper()
	c := testcluster.Start(t, cfg)
	Setenv(t, "FOCI_REMOTE", c.Addrs[0])
	return c
}

// App returns the state for one command, with the test's environment and network, and an empty standard input.
func App(t *testing.T, stdout, stderr io.Writer) *command.App {
	t.Helper()
	return &command.App{Stdin: strings.NewReader(""), Stdout: stdout, Stderr: stderr, Env: Env(t), Network: bubble.Net(t)}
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
	return cli.Run(t.Context(), App(t, &stdout, &stderr), args), stdout.String(), stderr.String()
}

// These constants set how long [Until] pauses after each failed check. The pause is the time waited so far divided by
// pauseDivisor, and at least shortestPause. [testwait.Until] then waits at least as long again. The pauses are long
// because a command connects to every node, which costs as much CPU time as several simulated seconds.
const (
	shortestPause = 100 * time.Millisecond
	pauseDivisor  = 6
)

// Until is like [testwait.Until], for a check that runs commands. It polls less often, and for two minutes.
func Until(t *testing.T, what string, check func() error) {
	t.Helper()
	began := time.Now()
	testwait.Until(t, 2*time.Minute, what, func() error {
		err := check()
		if err != nil {
			time.Sleep(max(time.Since(began)/pauseDivisor, shortestPause))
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

// HasOnlyNotes reports whether each line that foci doctor has printed to standard error is a note. A small cluster
// always has notes, and any other line means that a check has failed.
func HasOnlyNotes(stderr string) bool {
	return strings.Count(stderr, "foci: note: ") == strings.Count(stderr, "\n")
}
