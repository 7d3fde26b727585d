package cli_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestErrorsNameNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 2)
		clitest.MustRun(t, "put", "docs/a")
		if err := c.Stop(1); err != nil {
			t.Fatal(err)
		}
		id := c.Nodes[0].Layout().Nodes[1].ID.Short()
		for _, line := range []string{"get docs/a -v", "get docs/a --json", "ls docs", "get docs/a --trace"} {
			status, _, errs := clitest.Run(t, strings.Fields(line)...)
			errs, _, _ = strings.Cut(errs, `"replicas":`) // each replica has its name in a field
			rest := strings.ReplaceAll(errs, "n2 ("+id+")", "")
			if status == command.StatusDone || strings.Contains(rest, id) {
				t.Errorf("foci %s: status %d, and node %s has no name in\n%s", line, status, id, errs)
			}
		}
	})
}
