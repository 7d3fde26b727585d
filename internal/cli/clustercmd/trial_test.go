package clustercmd_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// wantLine is [clitest.WantOutput] for a command line whose arguments have no spaces.
func wantLine(t *testing.T, succeeds bool, line, pattern string) {
	t.Helper()
	clitest.WantOutput(t, succeeds, pattern, strings.Fields(line)...)
}

// at returns the flags with which a command reaches another server.
func at(c *testserver.Cluster) string {
	return " --remote " + c.Addrs[0] + " --credential " + c.Credential()
}

// wantInStatus checks that foci status prints a text, which may be wrapped.
func wantInStatus(t *testing.T, text string) {
	t.Helper()
	if _, out, errs := clitest.Run(t, "status"); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
		t.Errorf("foci status lacks %q: %s%s", text, out, errs)
	}
}

func TestTrialRunsNoJobAtTheOriginalsDestinations(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		site := testserver.Start(t, testserver.Config{})
		o := openOffice(t)
		var posts atomic.Int64
		count := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) })
		startHook := func() { // The webhook has a loopback address, so each server needs its own listener.
			server := keyedCluster{t: t, Cluster: o.Cluster}
			hook := &httptest.Server{Listener: server.listenForWebhook(), Config: &http.Server{Handler: count}}
			hook.Start()
			t.Cleanup(hook.Close)
		}
		startHook()
		for _, line := range []string{
			"bucket create books", "put books/ledger " + o.write("real", "real"),
			"destination add site-b foci " + site.Addrs[0] + " --secret " + site.Credential(),
			"destination add hook webhook http://" + webhookAddr + " --secret " + o.write("hook", "a signing key for the webhook"),
			"mirror add books site-b", "mirror add home site-b", "notify add books hook --id events --event put", "alerts add hook",
			"mirror wait books", "backups schedule add daily " + o.path("repo"),
		} {
			wantLine(t, true, line, "")
		}
		runSchedule(t)
		listBackups := []string{"backups", "ls", o.path("repo"), "--recovery-key", o.path("recovery.key"), "--json"}
		o.burn(1)
		backups, _ := clitest.MustRun(t, listBackups...)
		posts.Store(0)
		startHook()

		wantLine(t, true, "restore "+o.path("repo")+" --recovery-key "+o.path("recovery.key"), "")
		wantLine(t, true, "confirm-restore --yes --old-key-safe", "")
		putText(t, "books/ledger", "test")
		bubble.Sleep(time.Minute)
		wantLine(t, true, "get books/ledger"+at(site), "^real$")
		wantLine(t, true, "jobs show daily", "restored from a backup")

		const declare = "foci confirm-restore --original-gone"
		for _, line := range []string{
			"mirror resume books", "mirror resume books --overwrite", "mirror resync books --overwrite", "jobs resume home",
			"jobs resume books/events", "backups schedule resume daily",
			"mirror add books site-b/other --name other", "notify add books hook --id new --event delete --prefix new/",
		} {
			wantLine(t, false, line, declare)
		}
		wantLine(t, false, "confirm-restore --yes --revoke takeover", "cannot be revoked")
		wantLine(t, false, "confirm-restore --original-gone", "pass --yes")
		wantLine(t, true, "bucket set books --versioning enabled", "")
		clitest.Run(t, "mirror", "verify", "books")
		wantInStatus(t, "paused jobs alerts-hook, books, books/events, daily, home")
		bubble.Sleep(time.Minute)
		if out, _ := clitest.MustRun(t, strings.Fields("bucket ls --json"+at(site))...); strings.Contains(out, "other") {
			t.Errorf("the trial has created a bucket at the destination: %s", out)
		}
		wantLine(t, true, "bucket stat books"+at(site), `versioning +off`)
		if now, _ := clitest.MustRun(t, listBackups...); now != backups || posts.Load() != 0 {
			t.Errorf("the trial has sent %d requests to the webhook, and the backups are\n%swant\n%s", posts.Load(), now, backups)
		}

		// A trial can have jobs with destinations of its own.
		wantLine(t, true, "destination add spare foci "+site.Addrs[0]+" --secret "+site.Credential(), "")
		wantLine(t, true, "mirror add books spare/scratch --name scratch", "")

		wantLine(t, true, "confirm-restore --yes --original-gone --skip job/books --skip job/home", `switch on +job/daily`)
		wantLine(t, true, "mirror resume books --overwrite", "")
		wantLine(t, true, "mirror wait books", "")
		wantLine(t, true, "get books/ledger"+at(site), "^test$")
		runSchedule(t)
		if posts.Load() == 0 {
			t.Error("the webhook gets no request after the declaration")
		}
	})
}

func TestTrialRenewsNoOldCredential(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := openOffice(t)
		original, pc := o.Cluster, o.path("pc")
		issued := clitest.ReadFile(t, pc)
		wantLine(t, true, "backups create "+o.path("repo"), "")
		trial := clitest.StartServers(t, 1)
		wantLine(t, true, "restore "+o.path("repo")+" --recovery-key "+o.path("recovery.key"), "")
		wantLine(t, true, "confirm-restore --yes --old-key-safe", "")
		o.wantMount(pc, true)
		mustSucceed(t, trial.Stop(0))
		mustSucceed(t, trial.Start(0))
		o.wantMount(pc, true)
		if !bytes.Equal(clitest.ReadFile(t, pc), issued) {
			t.Fatal("the trial has renewed the credential")
		}
		wantLine(t, true, "fs stat home --credential "+pc+" --remote "+original.Addrs[0], "")
		now := time.Now().UTC()
		first, last := now.AddDate(0, 0, 30).Format(time.DateOnly), now.AddDate(0, 0, 90).Format(time.DateOnly)
		wantInStatus(t, "expire between "+first+" and "+last)

		wantLine(t, true, "confirm-restore --yes --original-gone", `switch on +takeover/original`)
		o.wantMount(pc, true)
		if bytes.Equal(clitest.ReadFile(t, pc), issued) {
			t.Error("the credential is not renewed after the declaration")
		}
		if _, out, errs := clitest.Run(t, "doctor"); strings.Contains(out+errs, "confirm-restore") {
			t.Errorf("after the declaration, foci doctor says: %s%s", out, errs)
		}
		wantLine(t, true, "confirm-restore --yes --original-gone", "nothing waits")
	})
}
