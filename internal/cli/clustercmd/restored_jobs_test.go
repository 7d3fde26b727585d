package clustercmd_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestRestoredJobsAsAdvised restores two notification rules into a cluster with another key, and follows the advice of foci doctor.
func TestRestoredJobsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var delivered atomic.Bool
		handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "kept/new") {
				delivered.Store(true)
			}
		})
		dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "hook.key")
		clitest.WriteFile(t, secret, []byte("a signing key for the webhook"))
		clitest.StartServers(t, 1)
		clitest.MustRun(t, "bucket", "create", "photos")
		clitest.MustRun(t, "destination", "add", "hook", "webhook", "http://"+webhookAddr, "--secret", secret)
		for _, id := range []string{"kept", "dropped"} {
			clitest.MustRun(t, "notify", "add", "photos", "hook", "--id", id, "--prefix", id+"/")
		}
		clitest.MustRun(t, "backups", "create", "--plain", dir)

		hook := &httptest.Server{Listener: startKeyed(t).listenForWebhook(), Config: &http.Server{Handler: handler}}
		hook.Start()
		t.Cleanup(hook.Close)
		clitest.MustRun(t, "restore", dir)
		findings := awaitKeyFindings(t, 1)
		for _, remedy := range []string{"destination set hook --secret FILE", "confirm-restore --original-gone", "jobs resume photos/kept", "jobs rm photos/dropped"} {
			if !strings.Contains(findings, "foci "+remedy) {
				t.Fatalf("foci doctor does not advise foci %s:\n%s", remedy, findings)
			}
			args := strings.Fields(remedy)
			if last := len(args) - 1; args[last] == "FILE" {
				args[last] = secret
			}
			if args[0] == "confirm-restore" {
				args = append(args, "--yes", "--skip", "job")
			}
			clitest.MustRun(t, args...)
		}
		if findings := awaitKeyFindings(t, 0); strings.Contains(findings, "stuck job") {
			t.Errorf("after the remedies, foci doctor says:\n%s", findings)
		}
		clitest.MustRun(t, "jobs", "wait", "photos/kept", "--timeout", "3m")
		clitest.MustRun(t, "put", "photos/kept/new", secret)
		testwait.True(t, 3*time.Minute, "the resumed rule to deliver an event", delivered.Load)
	})
}
