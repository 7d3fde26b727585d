package clustercmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	confirmAdvice = "switch them on with foci confirm-restore"
	trialAdvice   = "once the original cluster is gone for good, run foci confirm-restore --original-gone"
)

func TestHeldAccessAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "hook.key")
		clitest.WriteFile(t, secret, []byte("a signing key for the webhook"))
		want := func(succeeds bool, line, pattern string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, strings.Fields(line)...)
		}
		clitest.StartServers(t, 1)
		for _, line := range []string{
			"bucket create photos", "user add ann", "user add bob", "destination add hook webhook http://" + webhookAddr + " --secret " + secret,
			"notify add photos hook --id running --prefix a/", "notify add photos hook --id paused --prefix b/", "jobs pause photos/paused",
			"backups create --plain " + dir,
		} {
			clitest.MustRun(t, strings.Fields(line)...)
		}

		clitest.StartServers(t, 1)
		want(true, "restore "+dir, "run foci confirm-restore")
		want(true, "user ls", `ann .*off until foci confirm-restore`)
		w := lapseWatch{t: t, kind: doctor.HeldAccess}
		found := w.await("switched off")
		if _, out, errs := clitest.Run(t, "status"); !strings.Contains(out+errs, "foci confirm-restore") {
			t.Errorf("foci status says %s%s", out, errs)
		}
		want(false, "confirm-restore", "pass --yes")
		want(false, "confirm-restore --yes --revoke bob", "no such item")
		want(true, "confirm-restore --dry-run --json", `"kind":"user","name":"ann".*"action":"switch on"`)
		want(true, advisedCommand(&found[0], confirmAdvice)+" --yes --revoke user/bob", `revoke +user/bob .*\nskip +takeover/original .*\nskip +job/photos/running .*destination hook\n`)
		want(true, "user ls", `bob .*\(disabled\)`)
		want(true, "jobs show photos/running", "restored from a backup")

		w.await("")
		w.kind = doctor.TrialRestore
		found = w.await("these jobs stay paused: photos/paused, photos/running")
		clitest.MustRun(t, strings.Fields(advisedCommand(&found[0], trialAdvice)+" --yes")...)
		w.await("")
		if out, _ := clitest.MustRun(t, "jobs", "show", "photos/running"); strings.Contains(out, "restored from a backup") {
			t.Errorf("the job is not resumed: %s", out)
		}
		want(true, "jobs show photos/paused", "restored from a backup")
		want(true, "confirm-restore", "nothing waits")
	})
}
