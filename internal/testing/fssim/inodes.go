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
