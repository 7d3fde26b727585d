package clustercmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestApplyCompression(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.MasterKeys = keyring.Generate("default") })
		dir := t.TempDir()
		apply := func(succeeds bool, pattern, settings string, flags ...string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, declared(t, dir, "buckets: {logs: {"+settings+"}}", flags...)...)
		}
		apply(false, "want on, off or all", "compress: zstd")
		apply(true, "1 resource changed", "compress: true, encryption: default")
		apply(true, "^no changes", "compress: ON")
		apply(true, "^no changes", "")
		clitest.WantOutput(t, true, `compress: "on"`, "export")

		apply(false, "risk: the compressed lengths", "compress: all")
		apply(true, "compress: on -> all", "compress: all", "--accept-risks", "--yes")
		apply(true, "compress: all -> off", "compress: false")
		apply(true, "^no changes", "compress: off")
	})
}
