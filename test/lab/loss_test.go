package lab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/storage/segment"
)

// TestDirectoriesAreLost replaces the directory of one backend by an older copy of itself,
// and empties that of another, while callers put, append, remove and get. Each says that its
// content is lost and does not vote until it is filled from the others. Then single bytes of
// a third one rot, while all is read: no wrong byte is served, and all of them are mended.
func TestDirectoriesAreLost(t *testing.T) {
	t.Parallel()
	l := New(t)
	c, cl, load, lines, registers := l.busy()

	c.replace(cl, "a", func(dir string) {
		old := dir + ".old"
		if err := os.CopyFS(old, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		before := segments(t, dir)
		c.Restart(c.Host("a"))
		l.Eventually(20*time.Second, "a has records again", func() error {
			if now := segments(t, dir); now[len(now)-1] == before[len(before)-1] {
				return errors.New("no new segment")
			}
			return nil
		})
		l.Pass(5 * time.Second) // The node reports its position within a second of the first record, but no status shows that.
		c.Node("a").Kill()
		if err := errors.Join(os.RemoveAll(dir), os.Rename(old, dir)); err != nil {
			t.Fatal(err)
		}
	})
	load.Progress(l, 100, 20*time.Second)
	c.replace(cl, "b", func(dir string) {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	})
	load.Progress(l, 100, 20*time.Second)

	registers.Check()
	lines.Stop()
	load.Stop()
	rot(t, c.Host("c").backend())
	load.ReadBack()
	lines.ReadBack()
	_, err := c.CLI(c.Host("a"), "scrub", "--wait")
	t.Logf("the scrub found: %v", err)
	l.Eventually(time.Minute, "all is mended", func() error {
		if _, err := c.CLI(c.Host("a"), "repair", "run"); err != nil {
			return err
		}
		_, err := c.CLI(c.Host("a"), "scrub", "--wait")
		return err
	})
	noneFailed(t, load, lines)
}

// replace changes the directory of a stopped node's backend so that its content is lost,
// starts the node, and waits until the backend is filled. It is by itself if the directory is
// there: else its disk may only not be mounted.
func (c *Cluster) replace(cl *client.Client, name string, change func(dir string)) {
	c.lab.t.Helper()
	h := c.Host(name)
	c.nodes[h].Kill()
	dir := h.backend()
	change(dir)
	s, err := topology.Layout(c.lab.t.Context(), cl)
	if err != nil {
		c.lab.t.Fatal(err)
	}
	c.Restart(h)
	if _, err := os.Stat(dir); err != nil {
		of := slices.IndexFunc(s.Backends, func(b topology.LayoutBackend) bool { return b.Name == name })
		if _, err := c.CLI(h, "backend", "refill", s.Backends[of].ID.String(), "--yes"); err != nil {
			c.lab.t.Fatal(err)
		}
	}
	c.lab.Eventually(time.Minute, name+" is filled", func() error {
		now, err := topology.Layout(c.lab.t.Context(), cl)
		if err == nil && (now.Epoch == s.Epoch || len(now.Moves) > 0) {
			err = fmt.Errorf("epoch %d, %d moves", now.Epoch, len(now.Moves))
		}
		return err
	})
}

// backend is the directory of the one backend of a node.
func (h *Host) backend() string {
	h.lab.t.Helper()
	found, err := filepath.Glob(filepath.Join(h.dir, "node", "*", "backend.json"))
	if err != nil || len(found) != 1 {
		h.lab.t.Fatalf("backends of %s: %v, %v", h.name, found, err)
	}
	return filepath.Dir(found[0])
}

// rot flips single bits in the records of a backend's log.
func rot(t *testing.T, backend string) {
	t.Helper()
	// A new backend's first segment has no records, and compaction deletes that segment a few seconds after the start.
	files := slices.DeleteFunc(segments(t, backend), func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || info.Size() <= segment.HeaderSize
	})
	rotten := 100
	if Full() {
		rotten = 3000 // more than the store lists at a time
	}
	for range rotten {
		f, err := os.OpenFile(files[rand.IntN(len(files))], os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		info, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		b, at := []byte{0}, segment.HeaderSize+rand.Int64N(info.Size()-segment.HeaderSize)
		_, err = f.ReadAt(b, at)
		b[0] ^= 1 << rand.IntN(8)
		if _, failed := f.WriteAt(b, at); err != nil || failed != nil || f.Close() != nil {
			t.Fatal(err, failed)
		}
	}
}

// segments are the files of a backend's log.
func segments(t *testing.T, backend string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(backend, "segments", "*.seg"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no segments in %s: %v", backend, err)
	}
	return files
}
