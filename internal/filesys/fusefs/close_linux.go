package fusefs

import (
	"errors"
	"slices"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fusecall"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// noWait is a cancel channel with which a call makes only one attempt.
var noWait = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// queueClose adds a step to the file's queue of closes. The step may run once the previous channel is closed, and must
// close the done channel when it has finished. The work of a close can continue after its request has ended. Without
// this order, that work could drop a lock that was taken later.
func (t *nodeTable) queueClose(f *openFile) (previous <-chan struct{}, done chan struct{}) {
	previous, done = f.closed, make(chan struct{})
	f.closed = done
	select {
	case <-previous:
		return nil, done
	default:
		return previous, done
	}
}

// flushing records that a process closes a descriptor, and queues that step.
func (t *nodeTable) flushing(h *handle, owner uint64) (previous <-chan struct{}, done chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.owners = slices.DeleteFunc(h.owners, func(o uint64) bool { return o == owner })
	if h.flocked || len(h.owners) > 0 {
		if h.released == nil {
			h.released = make(chan struct{})
		}
		h.file.unlocking, h.file.unlockingAt = h, time.Now()
	}
	return t.queueClose(h.file)
}

// Flush handles every close(2). It stores the file, drops the byte-range locks of the process and reports a lost
// write; see [mount.Call.Flush].
func (fs *fileSystem) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	if fs.volume.IsSnapshot() {
		return fuse.ENOSYS // The kernel then stops sending this request.
	}
	r := fs.begin("flush", cancel, &in.InHeader)
	h, owner := fs.handles.get(in.Fh), in.LockOwner
	fs.nodes.used(h)
	if h.writes {
		// The kernel may have written back this process's memory-mapped pages through another handle. If the volume is
		// closed, the flush below reports the error.
		_ = fs.volume.DoCancel(nil, func(c *mount.Call) error { return c.MarkClose(h.Handle) })
	}
	previous, done := fs.nodes.flushing(h, owner)
	flush := func(c *mount.Call) error { return c.Flush(h.Handle, owner) }
	abandoned, stop := r.watchCloser()
	err := await(previous, abandoned)
	if err == nil {
		err = r.attempt(abandoned, flush)
	}
	stop()
	if interrupted(err) {
		fs.finish(previous, flush, func() { close(done) })
	} else {
		close(done)
	}
	return r.end(err)
}

// watchCloser returns a channel that is closed when the closing process has stopped waiting. It replaces request.wait,
// which depends on interrupts. A killed process closes its files without an interrupt, so with request.wait it could
// not exit while the cluster has no quorum. A process that exits normally waits, since its parent may rely on the
// output. Call stop when the close has ended.
func (r *request) watchCloser() (abandoned <-chan struct{}, stop func()) {
	server, thread, interrupt := r.fs.server, r.caller.Pid, r.cancel
	abort, done := make(chan struct{}), make(chan struct{})
	timer := time.AfterFunc(fusecall.SignalPoll, func() {
		if fusecall.Killed(thread) || await(interrupt, done) == nil && fusecall.AwaitAbandoned(server, thread, done) {
			close(abort)
		}
	})
	return abort, func() {
		timer.Stop()
		close(done)
	}
}

// Release handles the last close of a file, which drops its flock and open file description locks. The kernel
// does not wait for it.
func (fs *fileSystem) Release(cancel <-chan struct{}, in *fuse.ReleaseIn) {
	r := fs.begin("release", cancel, &in.InHeader)
	fs.release(fs.handles.remove(in.Fh))
	r.end(nil)
}

func (fs *fileSystem) ReleaseDir(in *fuse.ReleaseIn) {
	r := fs.begin("releasedir", nil, &in.InHeader)
	fs.release(fs.handles.remove(in.Fh))
	r.end(nil)
}

func (fs *fileSystem) release(h *handle) {
	t := fs.nodes
	t.used(h)
	t.mu.Lock()
	released := h.released
	previous, done := t.queueClose(h.file)
	t.mu.Unlock()
	fs.finish(previous, func(c *mount.Call) error { return c.Release(h.Handle) }, func() {
		t.released(h)
		close(done)
		if released != nil {
			close(released)
		}
	})
}

// finish runs the step function once the previous channel is closed, and then calls the after function. It never gives
// up, and continues in the background if it has to wait.
func (fs *fileSystem) finish(previous <-chan struct{}, step func(c *mount.Call) error, after func()) {
	end := func(err error) {
		if err != nil && !errors.Is(err, volume.ErrClosed) {
			fs.logger.Error("closing a file failed", "error", err)
		}
		after()
	}
	if previous == nil {
		if err := fs.volume.DoCancel(noWait, step); !interrupted(err) {
			end(err)
			return
		}
	}
	go func() {
		if previous != nil {
			<-previous
		}
		end(fs.volume.DoCancel(nil, step))
	}()
}
