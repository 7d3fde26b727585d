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
