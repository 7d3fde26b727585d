package focifs_test

import (
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestNodesEmptyTheTrashOfAnUnmountedFileSystem(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	x := newFixture(t, focifs.CreateOptions{TrashGrace: 2 * time.Second})
	fsys := x.open(focifs.Options{})
	must(t, fsys.WriteFile("file", randomBytes(1, mib), 0o644))
	must(t, fsys.Close())
	fsys = x.open(focifs.Options{})
	must(t, fsys.Remove("file"))
	must(t, fsys.Close())
	nodes := fsadmin.Scheduler{Client: client.Hosted(x.Nodes[0].Peer())}
	testwait.True(t, time.Minute, "the blocks are deleted", func() bool {
		must(t, nodes.Sweep(t.Context(), bucket))
		return len(x.keys(fsformat.BlockPrefix)) == 0
	})
}
