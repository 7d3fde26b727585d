package fscheck

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// The client reports an object that is damaged on all disks as a lack of quorum.
func TestPageDamagedOnDisk(t *testing.T) {
	t.Parallel()
	noError := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const target = "a target to damage"
	ctx, dir := t.Context(), t.TempDir()
	cluster, err := testcluster.New(testcluster.Config{Dir: dir, Tables: testcluster.Nodes(1), Groups: 1})
	noError(err)
	t.Cleanup(func() { noError(cluster.Close()) })
	c, err := client.Dial(ctx, client.Config{Remotes: cluster.Addrs})
	noError(err)
	t.Cleanup(func() { noError(c.Close()) })
	noError(volume.Create(ctx, c, "home", volume.CreateOptions{}))
	v, err := volume.Open(ctx, c, "home", volume.Options{})
	noError(err)
	noError(v.Do(ctx, func(c *mount.Call) error {
		_, err := c.Create(fsformat.Root, "link", mount.NewNode{Mode: fsformat.ModeSymlink, Target: target})
		return err
	}))
	noError(v.Close(ctx))

	noError(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // Directories and vanished files have no content to damage.
		at := bytes.LastIndex(data, []byte(target))
		if at < 0 {
			return nil
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		noError(err)
		_, err = f.WriteAt([]byte("x"), int64(at))
		noError(err)
		return f.Close()
	}))
	report, err := Check(ctx, c, "home", Options{})
	noError(err)
	if !slices.ContainsFunc(report.Problems, func(p Problem) bool { return p.Path == "/link" }) {
		t.Errorf("the problems %v do not name the link", report.Problems)
	}
}
