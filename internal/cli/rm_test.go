package cli

import (
	"regexp"
	"strings"
	"testing"
)

func TestRemoveWarnsOfMissingObject(t *testing.T) {
	startNodes(t, 1, nil)
	mustRun(t, "put", "site/folder/a.css")
	mustRun(t, "put", "site/*.txt")
	if _, errs := mustRun(t, "rm", "site/*.txt"); errs != "" {
		t.Errorf("removing an existing object prints %q", errs)
	}
	for key, isPattern := range map[string]bool{"site/folder": false, "site/folder/*.css": true} {
		out, errs := mustRun(t, "rm", key)
		if !strings.Contains(errs, key+": no such object") || !strings.Contains(errs, "rm -r") || strings.Contains(errs, "does not expand") != isPattern {
			t.Errorf("rm %s warns %q", key, errs)
		}
		if _, err := parseVersion(strings.TrimSpace(out)); err != nil {
			t.Errorf("rm %s prints %q: %v", key, out, err)
		}
		out, _ = mustRun(t, "rm", key, "--json")
		if !regexp.MustCompile(`^\{"key":"` + regexp.QuoteMeta(key) + `","version":"\w+"\}\n$`).MatchString(out) {
			t.Errorf("rm %s --json prints %q", key, out)
		}
	}
	if status, _, errs := fociCommand(t, "rm", "-r", "--yes", "site/*.css"); status != statusNotFound || !strings.Contains(errs, "does not expand") {
		t.Errorf("rm -r with a pattern: status %d: %s", status, errs)
	}
	mustRun(t, "stat", "site/folder/a.css")
}

// The null version has the ID of its last append. Removing that append must not delete the whole content.
func TestRemoveVersionOfAnAppend(t *testing.T) {
	startNodes(t, 1, nil)
	write := func(args ...string) string {
		out, _ := mustRun(t, args...)
		return strings.Fields(out)[0]
	}
	write("put", "site/log", "doc.go")
	appended, current, replaced := write("append", "site/log", "doc.go"), write("put", "site/current"), write("put", "site/replaced")
	mustRun(t, "bucket", "set", "site", "--versioning", "enabled")
	refused := func(state string) {
		t.Helper()
		if status, _, errs := fociCommand(t, "rm", "site/log", "--version", appended); status == statusDone || !strings.Contains(errs, "version null") {
			t.Fatalf("the null version is %s: status %d: %s", state, status, errs)
		}
	}
	refused("unchanged")
	mustRun(t, "rm", "site/log")
	refused("noncurrent")
	mustRun(t, "undelete", "site/log")
	refused("current again")
	mustRun(t, "rm", "site/log", "--version", "null")

	mustRun(t, "put", "site/replaced")
	for key, put := range map[string]string{"site/current": current, "site/replaced": replaced} {
		if got := write("rm", key, "--version", put); got != "null" {
			t.Errorf("removing the put of %s prints %q, want null", key, got)
		}
	}
}
