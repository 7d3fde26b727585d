package cli

import (
	"testing"

	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// startNodes starts n nodes in this process, each in a group of its own. The commands of the
// test connect to the first node and do not see the user's contexts.
func startNodes(t *testing.T, n int, change func(int, *node.Config)) *testcluster.Cluster {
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
	withoutContexts(t)
	t.Setenv("FOCI_REMOTE", c.Addrs[0])
	return c
}

// withoutContexts hides the user's contexts from the commands of the test.
func withoutContexts(t *testing.T) {
	t.Helper()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
}

// mustRun runs a command that has to succeed, and returns its standard output and standard error.
func mustRun(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	status, stdout, stderr := fociCommand(t, args...)
	if status != statusDone {
		t.Fatalf("foci %q: status %d: %s", args, status, stderr)
	}
	return stdout, stderr
}
