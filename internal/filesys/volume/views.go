package volume

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// maxViews is how many views stay open. Views that are in use may exceed the limit.
	maxViews = 8
	// maxViewBytes limits the total size of the views' cached pages. Views that are in use may exceed this limit too.
	// Two views with full caches must fit, because comparing two snapshots uses both in turn.
	maxViewBytes = 200 << 20
	// viewIdle is how long an unused view stays open.
	viewIdle = time.Minute
)

// view is a volume that shows a snapshot on behalf of another volume.
type view struct {
	*Volume
	users  int
	usedAt time.Time
	bytes  int64 // bytes is the size of the cached pages at usedAt.
}

// viewPool holds the open views of a volume. The zero value is empty.
type viewPool struct {
	closing sync.WaitGroup // closing counts the closed views that still have goroutines.

	mu    wait.Mutex
	open  []*view     // open holds the views, sorted by the time at which each view's last use began.
	timer *time.Timer // timer closes idle views. It is nil while no view is open.
}

// View calls f with a read-only volume that shows a snapshot. The view shares the block cache and the request
// counters of v. If the snapshot has been removed, calls on the view return its content or fail with ESTALE.
//
// f must not close the view. Once f has returned, the view may be closed at any time, together with its handles.
func (v *Volume) View(snapshot fsformat.Generation, f func(view *Volume) error) error {
	w, err := v.views.acquire(v, snapshot)
	if err != nil {
		return err
	}
	defer v.views.release(w)
	return f(w.Volume)
}

func (p *viewPool) acquire(v *Volume, snapshot fsformat.Generation) (w *view, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := context.Cause(v.ctx); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(p.open, func(w *view) bool { return w.snapshot == snapshot }); i >= 0 {
		w = p.open[i]
		p.open = slices.Delete(p.open, i, i+1)
	} else if v.removed() {
		return nil, mount.ESTALE // A new view could read the pages of a file system that has replaced this one in the bucket.
	} else {
		w = &view{Volume: launch(v.store, v.blocks, mount.Config{
			Super: v.super, Origin: v.store.origin, ReadOnly: true, Snapshot: snapshot, Nonce: rand.Uint64(), AttrTimeout: DefaultAttrTimeout,
		})}
		w.root = v.root
	}
	w.users++
	p.open = append(p.open, w)
	return w, nil
}

// removed reports whether the volume has noticed the removal of its file system or snapshot.
func (v *Volume) removed() (removed bool) {
	_ = v.DoCancel(nil, func(c *mount.Call) error { // The call does not wait, and fails only after Close.
		removed = c.Ready() == mount.ESTALE
		return nil
	})
	return removed
}

func (p *viewPool) release(w *view) {
	bytes := w.Stats().Mount.CacheBytes
	p.mu.Lock()
	defer p.mu.Unlock()
	w.users--
	w.usedAt, w.bytes = time.Now(), bytes
	p.trim(w.usedAt)
}

// trim closes the views that are idle or exceed the limits. p.mu must be held.
func (p *viewPool) trim(now time.Time) {
	count, bytes := len(p.open), int64(0)
	for _, w := range p.open {
		bytes += w.bytes
	}
	p.open = slices.DeleteFunc(p.open, func(w *view) bool {
		if w.users > 0 || count <= maxViews && bytes <= maxViewBytes && now.Sub(w.usedAt) < viewIdle {
			return false
		}
		count, bytes = count-1, bytes-w.bytes
		w.stop(ErrClosed)
		p.closing.Go(w.goroutines.Wait) // Wait in the background, because a queued fetch fails only when its turn comes.
		return true
	})
	if p.timer == nil && len(p.open) > 0 {
		p.timer = time.AfterFunc(viewIdle/2, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.timer = nil
			p.trim(time.Now())
		})
	}
}

// close closes all views and waits for their goroutines. The pool's volume must have stopped.
func (p *viewPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.open {
		w.stop(ErrClosed)
		p.closing.Go(w.goroutines.Wait)
	}
	if p.open = nil; p.timer != nil {
		p.timer.Stop()
	}
	p.closing.Wait()
}

// Snapshots returns the named snapshots that are newer than the volume's root directory, oldest first.
func (v *Volume) Snapshots(ctx context.Context) ([]fsformat.Snapshot, error) {
	catalog, err := v.Catalog(ctx)
	list := catalog.Visible()
	if err != nil || v.root == fsformat.Root {
		return list, err
	}
	// This is a binary search for the first snapshot that has the directory.
	first, end := 0, len(list)
	for first < end {
		i := (first + end) / 2
		switch found, err := v.hasRoot(ctx, list[i].Generation); {
		case err == mount.ESTALE:
			list, end = slices.Delete(list, i, i+1), end-1
		case err != nil:
			return nil, err
		case found:
			end = i
		default:
			first = i + 1
		}
	}
	return list[first:], nil
}

// hasRoot reports whether a snapshot has the inode of the volume's root directory. A removed directory keeps its
// inode while any snapshot contains the directory. hasRoot fails with ESTALE if the snapshot has been removed.
func (v *Volume) hasRoot(ctx context.Context, snapshot fsformat.Generation) (found bool, err error) {
	err = v.View(snapshot, func(view *Volume) error {
		return view.Do(ctx, func(c *mount.Call) error {
			_, err := c.GetAttr(v.root)
			if err == mount.ESTALE {
				return view.confirmSnapshot(c)
			}
			// One damaged page must not make the whole list unavailable.
			if found = err == nil || err == mount.EIO; found {
				return nil
			}
			return err
		})
	})
	return found, err
}
