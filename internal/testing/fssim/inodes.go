package fssim

import (
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// checkInodes compares the inode count with the model. No other mount may be running.
func (w *worker) checkInodes() {
	if tally, _ := fsformat.DecodeTally(w.store.object(fsformat.TallyKey).data); !tally.Counted && !w.super.Format2 {
		return
	}
	var got, want int64
	w.freezeStep("read the inode count", func(c *mount.Call) (err error) {
		got, err = c.Inodes(time.Hour)
		return err
	}, nil)
	model := w.history.current()
	for _, i := range model.Numbers() {
		if model.Inode(i).Nlink > 0 {
			want++
		}
	}
	if got != want {
		w.fail("the inode count is %d, but the model has %d inodes", got, want)
	}
}

// thinSmallFiles unlinks one of several small files under a new lease, and then uses the remaining files. With a small
// cache, the content of their page is evicted between the two steps.
func (w *worker) thinSmallFiles() {
	var files []*handle
	for _, name := range []string{"x", "y", "z"} {
		if i := w.create(item{fsformat.Root, name}, mount.NewNode{Mode: fsformat.ModeRegular}); i != 0 {
			if h := w.openLink(link{Dir: fsformat.Root, Name: name, Ino: i}, false); h != nil {
				w.writeAt(h, 0, []byte(name))
				files = append(files, h)
			}
		}
	}
	w.sleep(min(2*w.config.IdleRelease, w.super.TTL/4))
	w.unlinkName(item{fsformat.Root, "x"})
	w.mkdir()
	w.mkdir()
	for _, h := range files {
		w.rest()
		w.readAt(h, 0, 2)
		w.flush(h)
		w.release(h)
	}
}
