package cli_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestCommandsAreDirectRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := clitest.StartServers(t, 1).Client().Session(client.SessionOptions{})
		for _, line := range []string{"bucket create docs", "user add ann --rights docs=r", "role add staff --rights docs=r", "user-group add team"} {
			wantLine(t, true, line, "")
		}

		// A refusal names the flag, and is a usage error.
		for line, flag := range map[string]string{
			"user set ann --rights docs=x": "--rights: ", "role set staff --max-duration 1m": "--max-duration: ",
			"bucket set docs --publishers all": "--publishers: ", "limit set user ann --bandwidth 5": "--bandwidth: ",
			"bucket set docs --default-retention governance:1d": "--default-retention: ",
		} {
			if status, _, errs := clitest.Run(t, strings.Fields(line)...); status != command.StatusUsage || !strings.Contains(errs, flag) {
				t.Errorf("foci %s exits with %d, and prints %q", line, status, errs)
			}
		}
		wantLine(t, true, "bucket set docs --publishers writers --quota-bytes 1000001", "")
		wantLine(t, true, "export", `(?s)bytes: "?1000001.*publishers: writers`)

		// Concurrent changes to one list all take effect.
		var commands sync.WaitGroup
		for _, policy := range []string{"backup", "read-only", "write-data"} {
			commands.Go(func() { wantLine(t, true, "policy attach --user ann "+policy, "") })
		}
		commands.Wait()
		wantLine(t, true, "user ls", "policy backup,read-only,write-data")

		// A revocation needs no record but its own.
		for _, key := range []string{reserved.Roles + "other", reserved.Providers + "other", reserved.UserGroups + "team", job.Definitions.Key} {
			if _, err := s.Put(t.Context(), reserved.Name(key, ""), strings.NewReader("x"), 1, client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		for _, line := range []string{"policy detach backup --user ann", "user set ann --rights=", "user disable ann", "role set staff --rights="} {
			wantLine(t, true, line, "^$")
		}
		wantLine(t, true, "user-group set team --policy=", "^$")
		wantLine(t, true, "user-group ls", "team +enabled")
	})
}
