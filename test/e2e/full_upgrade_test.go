package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/test/process"
)

// Compacting a full disk needs a finalized upgrade, so finalizing must work on a disk that refuses objects.
func TestFinalizeOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := process.SmallDisk(t)
	if disk == "" {
		return
	}
	c := startOneNode(t, disk)
	c.stop()
	must(t, os.RemoveAll(filepath.Join(c.dir, "n1", "keeper"))) // The keeper's log may hold the layout too.
	for _, path := range []string{filepath.Join(c.dir, "layout.json"), filepath.Join(c.dir, "n1", "layout.json")} {
		text, err := os.ReadFile(path)
		must(t, err)
		l, err := layout.Parse(text)
		must(t, err)
		l.StoredLevel = layout.StoreLevel(feature.Protection)
		text, err = l.Marshal()
		must(t, err)
		must(t, os.WriteFile(path, text, 0o600))
	}
	must(t, c.start())
	c.useAdmin()
	stored := 0
	for _, size := range []int{16 << 20, 1 << 20} {
		for putUnlessFull(t, c, stored, size) == nil {
			stored++
		}
	}
	expect := c.expects(t)
	expect(0, "has feature level 2", "", "upgrade", "status")
	expect(0, "", "", "upgrade", "finalize")
	c.stop()
	must(t, c.start())
	expect(0, "nothing to finalize", "", "upgrade", "status")
}
