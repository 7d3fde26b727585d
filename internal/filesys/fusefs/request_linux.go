package fusefs

import (
	"errors"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// signalPoll is how often an interrupted request checks its caller's signals.
	signalPoll = 50 * time.Millisecond
	// usualPatience is how long a request continues after a signal that the caller handles. Few programs
	// expect EINTR from a file system, and most waits are much shorter.
	usualPatience = time.Second
)

// request is one request of the kernel.
type request struct {
	fs     *fileSystem
	op     string
	cancel <-chan struct{} // cancel is closed when the caller receives a signal or the mount is aborted.
	caller caller
	ino    mount.Ino // ino is the inode or directory that the request addresses.
	start  time.Time
	// patience is how long the request continues after a signal that does not kill the caller. With zero,
	// even a routine signal ends the request.
	patience time.Duration
}

func (fs *fileSystem) begin(op string, cancel <-chan struct{}, h *fuse.InHeader) request {
	r := request{fs: fs, op: op, cancel: cancel, caller: caller(h.Caller), ino: mount.Ino(h.NodeId), patience: usualPatience}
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
	if r.fs.observe != nil {
		r.fs.observe(r.op, time.Since(r.start), errno)
	}
	return fuse.Status(errno)
}

// do attempts f until it no longer has to wait, or until the request is interrupted.
func (r *request) do(f func(c *mount.Call) error) error {
	return r.wait(func(cancel <-chan struct{}) error { return r.fs.volume.DoCancel(cancel, f) })
}

// wait calls run, which must be repeatable. The kernel reports every signal as an interrupt, so wait calls
// run again after an interrupt. That second call is aborted only if the signal is fatal or the request's
// patience runs out.
func (r *request) wait(run func(cancel <-chan struct{}) error) error {
	err := run(r.cancel)
	if !interrupted(err) {
		return err
	}
	abort, done := make(chan struct{}), make(chan struct{})
	defer close(done)
	go watchSignals(r.caller, r.patience, abort, done)
	return run(abort)
}

// watchSignals closes abort when a request should fail with EINTR. It returns when done is closed.
func watchSignals(c caller, patience time.Duration, abort chan<- struct{}, done <-chan struct{}) {
	ticker := time.NewTicker(signalPoll)
	defer ticker.Stop()
	for waited := time.Duration(0); ; {
		select {
		case <-done:
			return
		case <-ticker.C:
		}
		pending := c.pendingSignal()
		if pending != routineSignal {
			waited += signalPoll
		}
		if pending == fatalSignal || waited >= patience {
			close(abort)
			return
		}
	}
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
