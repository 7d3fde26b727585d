package cli_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// sleepIntoNextSecond waits until the middle of a later second, and returns that second as listings print it.
func sleepIntoNextSecond() string {
	bubble.Sleep(time.Until(time.Now().Truncate(time.Second).Add(2500 * time.Millisecond)))
	return command.FormatTime(time.Now())
}

func TestListedTimeSelectsTheListedVersion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		t.Chdir(t.TempDir())
		makeFiles(t, "draft", "final", "damaged")
		runLine(t, "bucket create docs")
		runLine(t, "bucket set docs --versioning enabled")
		for _, bucket := range []string{"docs", "unversioned"} {
			runLine(t, "put "+bucket+"/plan draft")
			runLine(t, "put "+bucket+"/old draft")
			written := sleepIntoNextSecond()
			runLine(t, "put "+bucket+"/notes final")
			runLine(t, "put "+bucket+"/plan final")
			clitest.WantOutput(t, true, "^final$", "get", bucket+"/plan", "--at", written) // The second has not ended yet.
			removed := sleepIntoNextSecond()
			runLine(t, "rm "+bucket+"/old")
			sleepIntoNextSecond()
			runLine(t, "put "+bucket+"/plan damaged")
			later := sleepIntoNextSecond()

			restore := []string{"sync", "foci://" + bucket, "foci://" + bucket, "--delete", "--at"}
			for at, want := range map[string]string{written: written + ".*plan", removed: removed + ".*old"} {
				clitest.WantOutput(t, true, "newest change.* "+want, append(restore, at, "--dry-run")...)
			}
			clitest.WantOutput(t, true, "newest change.* "+regexp.QuoteMeta(written), append(restore, later, "--dry-run", "--include", "notes")...)
			clitest.MustRun(t, append(restore, written)...)
			clitest.WantOutput(t, true, "^final$", "get", bucket+"/plan")
			wantKeys(t, bucket, "notes old plan")
		}
	})
}
