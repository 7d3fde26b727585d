package integration

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fscheck"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// The client reports an object that is damaged on all disks as a lack of quorum.
func TestPageDamagedOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const target = "a target to damage"
		ctx, dir := t.Context(), t.TempDir()
		c := startNode(t, testcluster.Config{Dir: dir})
		must(t, volume.Create(ctx, c, "home", volume.CreateOptions{}))
		v, err := volume.Open(ctx, c, "home", volume.Options{})
		must(t, err)
		must(t, v.Do(ctx, func(c *mount.Call) error {
			_, err := c.Create(fsformat.Root, "link", mount.NewNode{Mode: fsformat.ModeSymlink, Target: target})
			return err
		}))
		must(t, v.Close(ctx))

		must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			data, _ := os.ReadFile(path) // Directories and vanished files have no content to damage.
			at := bytes.LastIndex(data, []byte(target))
			if at < 0 {
				return nil
			}
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			must(t, err)
			_, err = f.WriteAt([]byte("x"), int64(at))
			must(t, err)
			return f.Close()
		}))
		report, err := fscheck.Check(ctx, c, "home", fscheck.Options{})
		must(t, err)
		if !slices.ContainsFunc(report.Problems, func(p fscheck.Problem) bool { return p.Path == "/link" }) {
			t.Errorf("the problems %v do not name the link", report.Problems)
		}
	})
}
