package cli_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestRemoveWarnsOfMissingObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		clitest.MustRun(t, "put", "site/folder/a.css")
		clitest.MustRun(t, "put", "site/*.txt")
		if _, errs := clitest.MustRun(t, "rm", "site/*.txt"); errs != "" {
			t.Errorf("removing an existing object prints %q", errs)
		}
		for key, isPattern := range map[string]bool{"site/folder": false, "site/folder/*.css": true} {
			out, errs := clitest.MustRun(t, "rm", key)
			if !strings.Contains(errs, key+": no such object") || !strings.Contains(errs, "rm -r") || strings.Contains(errs, "does not expand") != isPattern {
				t.Errorf("rm %s warns %q", key, errs)
			}
			if v, err := foci.ParseVersion(strings.TrimSpace(out)); err != nil || v.IsZero() {
				t.Errorf("rm %s prints %q: %v", key, out, err)
			}
			out, _ = clitest.MustRun(t, "rm", key, "--json")
			if !regexp.MustCompile(`^\{"key":"` + regexp.QuoteMeta(key) + `","version":"\w+"\}\n$`).MatchString(out) {
				t.Errorf("rm %s --json prints %q", key, out)
			}
		}
		if status, _, errs := clitest.Run(t, "rm", "-r", "--yes", "site/*.css"); status != command.StatusNotFound || !strings.Contains(errs, "does not expand") {
			t.Errorf("rm -r with a pattern: status %d: %s", status, errs)
		}
		clitest.MustRun(t, "stat", "site/folder/a.css")
	})
}

// The null version has the ID of its last append. Removing that append must not delete the whole content.
func TestRemoveVersionOfAnAppend(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		write := func(args ...string) string {
			out, _ := clitest.MustRun(t, args...)
			return strings.Fields(out)[0]
		}
		write("put", "site/log", "rm_test.go")
		appended, current, replaced := write("append", "site/log", "rm_test.go"), write("put", "site/current"), write("put", "site/replaced")
		clitest.MustRun(t, "bucket", "set", "site", "--versioning", "enabled")
		refused := func(state string) {
			t.Helper()
			if status, _, errs := clitest.Run(t, "rm", "site/log", "--version", appended); status == command.StatusDone || !strings.Contains(errs, "version null") {
				t.Fatalf("the null version is %s: status %d: %s", state, status, errs)
			}
		}
		refused("unchanged")
		clitest.MustRun(t, "rm", "site/log")
		refused("noncurrent")
		clitest.MustRun(t, "undelete", "site/log")
		refused("current again")
		clitest.MustRun(t, "rm", "site/log", "--version", "null")

		clitest.MustRun(t, "put", "site/replaced")
		for key, put := range map[string]string{"site/current": current, "site/replaced": replaced} {
			if got := write("rm", key, "--version", put); got != "null" {
				t.Errorf("removing the put of %s prints %q, want null", key, got)
			}
		}
	})
}
