package fusefs

import (
	"errors"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/calltrace"
	"github.com/foci-store/foci/internal/filesys/fusecall"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// request is one request of the kernel.
type request struct {
	fs     *fileSystem
	op     string
	cancel <-chan struct{} // cancel is closed when the caller receives a signal or the mount is aborted.
	caller caller
	ino    mount.Ino // ino is the inode or directory that the request addresses.
	start  time.Time
	trace  *calltrace.Call
	// interruptible reports that any signal ends the request, and not only a signal that ends the process.
	interruptible bool
	admitted      bool // admitted is true if the admit method has begun to check that ino is in the mounted subdirectory, or if no check is needed.
	describes     bool // describes is true if the request is an open for which opensListedEntry is true.
}

func (fs *fileSystem) begin(op string, cancel <-chan struct{}, h *fuse.InHeader) request {
	r := request{fs: fs, op: op, cancel: cancel, caller: caller(h.Caller), ino: fs.inoOf(h.NodeId)}
	r.trace = fs.calls.Begin(calltrace.Request{Op: op, PID: h.Pid, Ino: uint64(r.ino), Paths: fs})
	if fs.observe != nil {
		r.start = time.Now()
	}
	return r
}

// end returns the status for the request's result.
func (r *request) end(err error) fuse.Status {
	errno := volume.Errno(err)
	if errno == syscall.ESTALE {
		r.fs.retries.expect(r.caller.Pid, r.ino, r.op == opOpen || r.op == opOpenDir || r.op == opCreate)
	}
	r.trace.End(errno)
	if r.fs.observe != nil {
		r.fs.observe(r.op, time.Since(r.start), errno)
	}
	return fuse.Status(errno)
}

// do attempts f until it no longer has to wait, or until the request is interrupted. The first call fails with ESTALE if
// the request's inode has left the mounted subdirectory.
func (r *request) do(f func(c *mount.Call) error) error {
	if !r.admitted {
		r.admitted = true
		if err := r.admit(r.ino); err != nil {
			return err
		}
	}
	return r.wait(func(cancel <-chan struct{}) error { return r.attempt(cancel, f) })
}

// commit is like do for a change that must be durable when the request ends; see [mount.Durable].
func (r *request) commit(change func(c *mount.Call) error) error { return r.do(mount.Durable(change)) }

// wait calls the run function, which must be repeatable. The kernel reports every signal as an interrupt, even a
// harmless one, so the function is called again after an interrupt. That second call is aborted only if the request is
// interruptible or its caller has abandoned it.
func (r *request) wait(run func(cancel <-chan struct{}) error) error {
	err := run(r.cancel)
	if !interrupted(err) {
		return err
	}
	abort := make(chan struct{})
	if r.interruptible {
		// The delay lets a request finish if it only needs a response from a healthy cluster.
		defer time.AfterFunc(fusecall.SignalPoll, func() { close(abort) }).Stop()
		return run(abort)
	}
	server, thread, done := r.fs.server, r.caller.Pid, make(chan struct{})
	defer close(done)
	go func() {
		if fusecall.AwaitAbandoned(server, thread, done) {
			close(abort)
		}
	}()
	return run(abort)
}

func interrupted(err error) bool { return err != nil && volume.Errno(err) == syscall.EINTR }

func mustWait(err error) bool { return errors.Is(err, mount.ErrWait) }

// await waits until done is closed. A nil channel counts as closed.
func await(done, cancel <-chan struct{}) error {
	if done == nil {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-cancel:
		return volume.ErrInterrupted
	}
}
