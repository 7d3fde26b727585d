package cli_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/migrate/filesystems"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/oldfs"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestInterruptedUpgradeWithRunningMount(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cl, ctx := startFileSystem(t), t.Context()
		expect := func(text string, args ...string) {
			t.Helper()
			if out, _ := clitest.MustRun(t, append([]string{"fs"}, args...)...); !strings.Contains(out, text) {
				t.Errorf("foci fs %q prints %q, want %q", args, out, text)
			}
		}
		if err := oldfs.Create(ctx, cl, "old", fsformat.Format1, volume.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		expect(`"format":1`, "stat", "old", "--json")
		v, err := volume.Open(ctx, cl, "old", volume.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = v.Close(ctx) }()

		// Release 0.8.0 marks the bucket first. This run of that release stops before it stores the superblock.
		if err := errors.Join(volume.Mark(ctx, cl, "old", "test"), fscopy.WhileFrozen(ctx, cl, "old", fscopy.Options{}, "upgrade", (*mount.Call).Upgrade)); err != nil {
			t.Fatal(err)
		}
		expect(`"upgrading":true`, "stat", "old", "--json")
		if _, err := v.CreateSnapshot(ctx, "first"); err != nil {
			t.Fatal(err)
		}
		expect(`"snapshots":1`, "check", "old", "--json")
		if upgraded, err := filesystems.Upgrade(ctx, cl, "old"); err != nil || !upgraded {
			t.Fatalf("upgraded: %t, %v", upgraded, err)
		}
		expect(`"format":2`, "stat", "old", "--json")
		expect(`"snapshots":1`, "check", "old", "--json")
	})
}
