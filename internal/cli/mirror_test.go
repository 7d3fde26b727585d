package cli_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestMirrorPrefixAndBandwidth(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartNodes(t, 1, nil)
		clitest.MustRun(t, "bucket", "create", "photos")
		clitest.MustRun(t, "destination", "add", "far", "foci", c.Addrs[0], "--no-secret")
		add := func(succeeds bool, pattern string, flags ...string) {
			t.Helper()
			clitest.WantOutput(t, succeeds, pattern, append([]string{"mirror", "add", "photos", "far/copy"}, flags...)...)
		}
		add(false, `--prefix is empty`, "--prefix", "")
		add(false, `too low`, "--bandwidth", "1KiB")
		add(true, `only the prefix 2026/, at most 20MiB/s`, "--prefix", "2026/", "--bandwidth", "20MiB")
		clitest.WantOutput(t, true, `photos/2026/`, "mirror", "ls")
		clitest.WantOutput(t, true, `bandwidth +20MiB/s`, "mirror", "show", "photos")
		clitest.WantOutput(t, true, `"prefix":"2026/","bytes_per_second":1048576`, "mirror", "set", "photos", "--bandwidth", "1MiB", "--json")
		clitest.WantOutput(t, false, `has the prefix "2026/"`, "mirror", "failback", "photos", "--prefix", "2025/", "--dry-run")
		clitest.WantOutput(t, true, `far/copy, at most 1MiB/s`, "mirror", "set", "photos", "--prefix", "")
		clitest.WantOutput(t, true, `(?m)far/copy$`, "mirror", "set", "photos", "--bandwidth", "0")
	})
}
