package cli_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestInterruptedUpgradeWithRunningMount(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	cl, ctx := startFileSystem(t), t.Context()
	expect := func(text string, args ...string) {
		t.Helper()
		if out, _ := clitest.MustRun(t, append([]string{"fs"}, args...)...); !strings.Contains(out, text) {
			t.Errorf("foci fs %q prints %q, want %q", args, out, text)
		}
	}
	expect("already has format 2", "upgrade", "home")
	fsFails(t, command.StatusUsage, "--format", "create", "old", "--format", "3")
	fsFails(t, command.StatusNotFound, "foci fs ls", "upgrade", "old")
	expect(`"format":1`, "create", "old", "--format", "1", "--json")
	v, err := volume.Open(ctx, cl, "old", volume.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = v.Close(ctx) }()

	// The first run stops before its last step.
	if err := errors.Join(volume.Fence(ctx, cl, "old", "test"), fscopy.WhileFrozen(ctx, cl, "old", fscopy.Options{}, "upgrade", (*mount.Call).Upgrade)); err != nil {
		t.Fatal(err)
	}
	expect(`"upgrading":true`, "stat", "old", "--json")
	if _, err := v.CreateSnapshot(ctx, "first"); err != nil {
		t.Fatal(err)
	}
	expect(`"snapshots":1`, "check", "old", "--json")
	expect("upgraded to format 2", "upgrade", "old")
	expect(`"format":2`, "stat", "old", "--json")
	expect(`"snapshots":1`, "check", "old", "--json")
}
