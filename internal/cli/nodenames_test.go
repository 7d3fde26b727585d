package cli_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// The test is serial, because each command must connect within its short timeout.
func TestErrorsNameNodes(t *testing.T) {
	c := clitest.StartNodes(t, 2, nil)
	clitest.MustRun(t, "put", "docs/a")
	if err := c.Stop(1); err != nil {
		t.Fatal(err)
	}
	id := c.Layout.Nodes[1].ID.Short()
	for _, line := range []string{"get docs/a -v", "get docs/a --json", "ls docs", "get docs/a --trace"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel() // Each command waits for its timeout.
			status, _, errs := clitest.Run(t, append(strings.Fields(line), "--timeout", "1s")...)
			errs, _, _ = strings.Cut(errs, `"replicas":`) // each replica has its name in a field
			rest := strings.ReplaceAll(errs, "n2 ("+id+")", "")
			if status == command.StatusDone || strings.Contains(rest, id) {
				t.Errorf("foci %s: status %d, and node %s has no name in\n%s", line, status, id, errs)
			}
		})
	}
}
