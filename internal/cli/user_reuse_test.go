package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A user that is added again inherits the grants of the removed user with the same name.
func TestUserIsAddedAgainWithAWarning(t *testing.T) {
	startNodes(t, 1, nil)
	policy := filepath.Join(t.TempDir(), "policy.json")
	const text = `{"Statement":{"Effect":"Allow","Principal":"alice","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"}}`
	if err := os.WriteFile(policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "put", "foci.s3/policy/photos", policy)
	if _, errs := mustRun(t, "user", "add", "alice"); errs != "" {
		t.Errorf("adding the first user of a name prints %q", errs)
	}
	mustRun(t, "user", "rm", "alice")
	out, errs := mustRun(t, "user", "add", "alice", "--rights", "music=r")
	if !strings.HasPrefix(out, "access_key alice\n") || !strings.Contains(errs, "inherits access from the policy of bucket photos") {
		t.Errorf("standard output is %q, and standard error is %q", out, errs)
	}
}
