package clustercmd_test

import (
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRestoredMirrorAsAdvised restores a mirror whose destination has the only copy of a later write, and follows the
// advice of foci doctor.
func TestRestoredMirrorAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, file := t.TempDir(), filepath.Join(t.TempDir(), "doc")
		put := func(content string) {
			clitest.WriteFile(t, file, []byte(content))
			clitest.MustRun(t, "put", "photos/doc", file)
		}
		second := clitest.StartServers(t, 1)
		lost := startKeyed(t)
		put("yesterday")
		clitest.MustRun(t, "destination", "add", "site-b", "foci", second.Addrs[0], "--secret", second.Credential())
		clitest.MustRun(t, "mirror", "add", "photos", "site-b")
		clitest.MustRun(t, "backups", "create", "--plain", dir)
		put("today")
		clitest.MustRun(t, "mirror", "wait", "photos", "--timeout", "3m")
		lost.check(lost.Stop(0))

		clitest.StartServers(t, 1)
		clitest.MustRun(t, "restore", dir)
		clitest.MustRun(t, "destination", "set", "site-b", "--secret", second.Credential()) // The new cluster has another key.
		clitest.WantOutput(t, false, `foci mirror failback photos, and continue with foci mirror resume photos`, "doctor")
		const refusal = `(?s)has changes that bucket photos lacks.*foci mirror failback photos.*--overwrite`
		clitest.WantOutput(t, false, refusal, "confirm-restore", "--yes", "--original-gone")
		clitest.WantOutput(t, false, refusal, "jobs", "resume", "photos")
		clitest.WantOutput(t, true, `(?s)fetched +doc\n.*nothing was changed; 1 fetched`, "mirror", "failback", "photos", "--dry-run")
		clitest.WantOutput(t, true, `^yesterday$`, "get", "photos/doc")
		clitest.WantOutput(t, true, `"kind":"summary","fetched":1`, "mirror", "failback", "photos", "--json")
		clitest.WantOutput(t, true, `^today$`, "get", "photos/doc")
		clitest.MustRun(t, "mirror", "resume", "photos")
		put("tomorrow")
		clitest.WantOutput(t, true, `comparing all keys`, "mirror", "resync", "photos")
		clitest.MustRun(t, "mirror", "wait", "photos", "--timeout", "3m")
		clitest.MustRun(t, "mirror", "verify", "photos", "--content")
	})
}
