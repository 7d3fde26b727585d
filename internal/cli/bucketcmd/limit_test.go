package bucketcmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestLimitCommands(t *testing.T) {
	t.Parallel()
	clitest.StartNodes(t, 1, nil)
	create := func() {
		clitest.MustRun(t, "user", "add", "alice")
		clitest.MustRun(t, "role", "add", "alice", "--rights", "videos=r")
		clitest.MustRun(t, "bucket", "create", "videos")
	}
	runLine(t, false, "limit set user alice --requests 5", "no such user")
	runLine(t, false, "limit set bucket videos --requests 5", "no such bucket")
	runLine(t, false, "limit set group alice --requests 5", "want user, role or bucket")
	create()
	runLine(t, false, "limit set user alice", "nothing to change")
	runLine(t, false, "limit set user alice --bandwidth 5", "out of range")
	runLine(t, false, "limit set user alice --requests -1", "out of range")
	runLine(t, true, "limit set user alice --requests 5", "requests 5/s, bandwidth unlimited")
	runLine(t, true, "limit set user alice --bandwidth 1MiB", "requests 5/s, bandwidth 1MiB/s")
	runLine(t, true, "limit set role alice --requests 6", "role alice")
	runLine(t, true, "limit set bucket videos --requests 7 --json", `"kind":"bucket","name":"videos","requests_per_second":7`)
	runLine(t, true, "limit ls", `user +alice +5/s +1MiB/s\nrole +alice +6/s +unlimited\nbucket +videos +7/s`)

	saved := t.TempDir()
	clitest.MustRun(t, "backup", saved)
	runLine(t, true, "limit rm bucket videos", "^$")
	runLine(t, false, "limit rm bucket videos", "no limit")
	clitest.MustRun(t, "restore", saved, "--bucket", "videos")
	runLine(t, true, "limit ls", `bucket +videos +7/s`)

	clitest.MustRun(t, "user", "rm", "alice")
	clitest.MustRun(t, "role", "rm", "alice")
	clitest.MustRun(t, "bucket", "rm", "videos")
	create()
	runLine(t, true, "limit ls --json", "^$")
}
