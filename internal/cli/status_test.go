package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestStatusFollowsFailures(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 3)
		await := func(wantStatus int, args string, parts ...string) {
			t.Helper()
			clitest.Until(t, "the status", func() error {
				status, out, stderr := clitest.Run(t, strings.Fields(args)...)
				for _, part := range parts {
					if status != wantStatus || !strings.Contains(out, part) {
						return fmt.Errorf("status %d, want %d and %q:\n%s%s", status, wantStatus, part, out, stderr)
					}
				}
				return nil
			})
		}
		stop := func(i int) {
			t.Helper()
			if err := c.Stop(i); err != nil {
				t.Fatal(err)
			}
		}
		await(0, "status", "OK: all data is available", "1 node", "3 of 3 disks in service", "room for", "the fullest disk is")
		await(0, "status --json", `"health":"ok"`, `"nodes":1`, `"findings":[]`)
		stop(2)
		await(5, "status", "WARNING: all data is available, but redundancy is reduced", "no further failure", "silent node: n3")
		stop(1)
		await(6, "status", "CRITICAL: reads and writes fail", "1 of 3 up", "not checked", "secrets")
	})
}
