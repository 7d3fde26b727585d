package focifs_test

import (
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestNodesEmptyTheTrashOfAnUnmountedFileSystem(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		fsys := x.open(focifs.Options{})
		must(t, fsys.WriteFile("file", randomBytes(1, mib), 0o644))
		must(t, fsys.Close())
		fsys = x.open(focifs.Options{})
		must(t, fsys.Remove("file"))
		must(t, fsys.Close())
		nodes := fsadmin.Scheduler{Client: client.Hosted(x.Nodes[0].Peer())}
		blocksAfter := func(d time.Duration) int {
			bubble.Sleep(d)
			must(t, nodes.Sweep(t.Context(), bucket))
			return len(x.keys(fsformat.BlockPrefix))
		}
		if blocksAfter(volume.DefaultGrace-time.Second) == 0 {
			t.Error("the blocks are deleted before the grace period has ended")
		}
		if n := blocksAfter(time.Minute); n != 0 {
			t.Errorf("%d blocks remain after the grace period", n)
		}
	})
}
