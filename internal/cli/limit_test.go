package cli_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestLimitCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		create := func() {
			clitest.MustRun(t, "user", "add", "alice", "--take-over")
			clitest.MustRun(t, "role", "add", "alice", "--rights", "videos=r", "--take-over")
			clitest.MustRun(t, "bucket", "create", "videos")
		}
		wantLine(t, false, "limit set user alice --requests 5", "no such user")
		wantLine(t, false, "limit set bucket videos --requests 5", "no such bucket")
		wantLine(t, false, "limit set group alice --requests 5", "want user, role or bucket")
		create()
		wantLine(t, false, "limit set user alice", "nothing to change")
		wantLine(t, false, "limit set user alice --bandwidth 5", "out of range")
		wantLine(t, false, "limit set user alice --requests -1", "--requests: .*not negative")
		wantLine(t, true, "limit set user alice --requests 5", "requests 5/s, bandwidth unlimited")
		wantLine(t, true, "limit set user alice --bandwidth 1MiB", "requests 5/s, bandwidth 1MiB/s")
		wantLine(t, true, "limit set role alice --requests 6", "role alice")
		wantLine(t, true, "limit set bucket videos --requests 7 --json", `"kind":"bucket","name":"videos","requests_per_second":7`)
		wantLine(t, true, "limit ls", `user +alice +5/s +1MiB/s\nrole +alice +6/s +unlimited\nbucket +videos +7/s`)

		saved := t.TempDir()
		clitest.MustRun(t, "backups", "create", "--plain", saved)
		wantLine(t, true, "limit rm bucket videos", "^$")
		wantLine(t, false, "limit rm bucket videos", "no limit")
		clitest.MustRun(t, "bucket", "rm", "videos") // An existing bucket keeps its settings.
		clitest.MustRun(t, "restore", saved, "--bucket", "videos")
		wantLine(t, true, "limit ls", `bucket +videos +7/s`)

		clitest.MustRun(t, "user", "rm", "alice")
		clitest.MustRun(t, "role", "rm", "alice")
		clitest.MustRun(t, "bucket", "rm", "videos")
		create()
		wantLine(t, true, "limit ls --json", "^$")
	})
}
