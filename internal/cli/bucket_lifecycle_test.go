package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestBucketLifecycleDryRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		rules := filepath.Join(t.TempDir(), "rules.xml")
		const text = "<LifecycleConfiguration><Rule><ID>short</ID><Status>Enabled</Status><Prefix>tmp/</Prefix><Expiration><Days>5</Days></Expiration></Rule></LifecycleConfiguration>"
		if err := os.WriteFile(rules, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		clitest.MustRun(t, "put", "logs/tmp/a", rules)
		clitest.MustRun(t, "put", "logs/kept", rules)
		if status, _, errs := clitest.Run(t, "bucket", "lifecycle", "logs", "--dry-run"); status == command.StatusDone || !strings.Contains(errs, "no lifecycle rules") {
			t.Errorf("without rules: status %d, %q", status, errs)
		}
		clitest.MustRun(t, "put", "foci.s3/lifecycle/logs", rules)
		if status, _, errs := clitest.Run(t, "bucket", "lifecycle", "logs"); status == command.StatusDone || !strings.Contains(errs, "add --dry-run") {
			t.Errorf("without --dry-run: status %d, %q", status, errs)
		}
		if out, _ := clitest.MustRun(t, "bucket", "lifecycle", "logs", "--dry-run"); out != "" {
			t.Errorf("today the rules would delete %q", out)
		}
		out, _ := clitest.MustRun(t, "bucket", "lifecycle", "logs", "--dry-run", "--at", "in 7 days")
		if !strings.HasPrefix(out, "delete ") || !strings.HasSuffix(out, " tmp/a\n") || strings.Count(out, "\n") != 1 {
			t.Errorf("in 7 days the rules would delete %q", out)
		}
		if out, _ := clitest.MustRun(t, "get", "logs/tmp/a"); out != text {
			t.Errorf("after the dry run, the object holds %q", out)
		}
	})
}
