// Package clitest runs foci command lines and nodes inside a test's process. It imports every command,
// so a test of a command package must be in the external test package to use it.
package clitest

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// StartNodes starts n nodes in this process, each in a group of its own. The commands of the
// test connect to the first node and do not see the user's contexts.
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
	WithoutContexts(t)
	t.Setenv("FOCI_REMOTE", c.Addrs[0])
	return c
}

// WithoutContexts hides the user's contexts from the commands of the test.
func WithoutContexts(t *testing.T) {
	t.Helper()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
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
	a := &command.App{Stdin: strings.NewReader(""), Stdout: &stdout, Stderr: &stderr}
	return cli.Run(t.Context(), a, args), stdout.String(), stderr.String()
}

// OneNode is the nodes file of a cluster with one node.
const OneNode = "cluster = \"home\"\n[[node]]\nname = \"a\"\naddr = [\"127.0.0.1:1:2-0\"]\n[[node.backend]]\ngroup = 1\ndir = \"/srv/größe\"\n"

// InitTLS runs foci init --tls in a new working directory.
func InitTLS(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	WriteFile(t, "nodes.toml", []byte(OneNode))
	MustRun(t, "init", "--nodes", "nodes.toml", "--out", "layout.json", "--tls")
}
