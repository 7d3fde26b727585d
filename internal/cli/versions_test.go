package cli_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// TestZeroVersionIsNone: the version before all others is no object's.
func TestZeroVersionIsNone(t *testing.T) {
	code, out, errs := clitest.Run(t, "get", "docs/x", "--version", foci.Version{}.String(), "-R", "127.0.0.1:1:2", "--timeout", "1ms")
	if code != command.StatusUsage || out != "" || !strings.Contains(errs, "no object has this version") {
		t.Fatalf("status %d, %s", code, errs)
	}
}

// TestEmptyVersionIsRefused: rm KEY --version "$V" with an unset variable must not remove
// the object.
func TestEmptyVersionIsRefused(t *testing.T) {
	for _, cmd := range []string{"rm", "get"} {
		code, out, errs := clitest.Run(t, cmd, "docs/x", "--version", "", "-R", "127.0.0.1:1:2", "--timeout", "1ms")
		if code != command.StatusUsage || out != "" || !strings.Contains(errs, `version ""`) {
			t.Errorf("%s: status %d, %s", cmd, code, errs)
		}
	}
}
