package cli_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestMountRefusesBadFlags(t *testing.T) {
	for args, want := range map[string]string{
		"mount home":                                                  "want foci mount NAME[/PATH] DIR",
		"mount home/a/../b dir":                                       "want a path such as a/b",
		"mount home dir --snapshot=":                                  "--snapshot is empty",
		"mount home dir --snapshot a --read-only=false":               "does not apply to a snapshot",
		"mount home dir --snapshot a --write-back":                    "does not apply to a read-only mount",
		"mount home dir --max-stale 1m":                               "needs --read-only",
		"mount home dir --max-stale -1s":                              "want 0 to 365d",
		"mount home dir --max-stale 1m --snapshot a":                  "does not apply to a snapshot",
		"mount home dir --read-only --max-stale 1m --attr-timeout 1s": "replaces --attr-timeout",
		"mount Home dir":                                              "only a-z",
		"mount home s3://dir":                                         "must be a local path",
		"mount home dir --attr-timeout -1s":                           "want 0 or more",
		"mount home dir --disk-cache=":                                "--disk-cache is empty",
		"mount home dir --disk-cache-encrypted":                       "need --disk-cache",
		"mount home dir --disk-cache-size 1GiB":                       "need --disk-cache",
		"mount home dir --disk-cache c --disk-cache-size 0":           "want at least 16MiB",
		"mount home dir --cache-size 1KiB":                            "want 4MiB to 1TiB",
		"mount home dir --write-back --read-only":                     "does not apply to a read-only mount",
		"mount home dir --max-dirty 0":                                "want 4MiB to 1TiB",
		"mount home dir --max-dirty 8MiB --read-only":                 "does not apply to a read-only mount",
		"mount home dir -o noexec,sync":                               `"sync": want suid`,
		"mount home dir --metrics 9100":                               "want IP:port",
		"mount home dir --metrics 0.0.0.0:9100":                       "without a token",
		"mount home dir --metrics-token metrics.token":                "needs --metrics",
		"umount dir --force --lazy":                                   "either --force or --lazy",
	} {
		if status, _, stderr := clitest.Run(t, strings.Fields(args)...); status != command.StatusUsage || !strings.Contains(stderr, want) {
			t.Errorf("foci %s: status %d, %s; want status 2 and %q", args, status, stderr, want)
		}
	}
}

func TestMountExplainsAMissingDirectoryOrPlatform(t *testing.T) {
	dir := t.TempDir() + "/missing"
	wantMount, wantUnmount := "create it with mkdir -p", "Foci is not mounted here"
	if runtime.GOOS != "linux" {
		wantMount, wantUnmount = "mounting needs Linux", "mounting needs Linux"
	}
	if status, _, stderr := clitest.Run(t, "mount", "home", dir); status != command.StatusFailed || !strings.Contains(stderr, wantMount) {
		t.Errorf("mount: status %d, %s", status, stderr)
	}
	if status, _, stderr := clitest.Run(t, "umount", dir); status != command.StatusFailed || !strings.Contains(stderr, wantUnmount) {
		t.Errorf("umount: status %d, %s", status, stderr)
	}
}
