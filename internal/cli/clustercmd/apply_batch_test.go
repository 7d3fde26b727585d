package clustercmd_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestApplyBatchesSettings(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		dir := t.TempDir()
		var total int
		apply := func(text string, changes int, flags ...string) {
			t.Helper()
			clitest.MustRun(t, declared(t, dir, text, append(flags, "--accept-risks", "--yes")...)...)
			total += changes
			history, _ := clitest.MustRun(t, "layout", "history")
			if got := strings.Count(history, "foci apply") + strings.Count(history, "object lock"); got != total {
				t.Errorf("the declarations took %d layout changes, want %d:\n%s", got, total, history)
			}
			clitest.WantOutput(t, true, "^no changes", declared(t, dir, text, flags...)...)
		}
		apply("{quotas: {acme-: {buckets: 1}}, buckets: {acme-0: }}", 1)

		// The new buckets need the higher quota, so the batch of quotas must take effect first.
		text := "quotas:\n  acme-: {buckets: 10}\n"
		for i := range layout.MaxSettings {
			text += fmt.Sprintf("  tenant%d-: {bytes: 1GiB}\n", i)
		}
		text += "buckets:\n"
		for i := range 5 {
			text += fmt.Sprintf("  acme-%d: {object_lock: true, default_retention: 'governance:1d', quota: {objects: 5}, compress: 'on'}\n", i)
		}
		// Two changes hold the quotas. Each of the four new buckets takes one change, and one that confirms its object lock.
		// The existing buckets share two such changes.
		apply(text, 2+4*2+2)
		apply("quotas: {acme-: {buckets: 10}}", 1, "--prune")
	})
}
