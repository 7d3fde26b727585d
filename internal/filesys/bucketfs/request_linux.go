package bucketfs

import (
	"context"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/calltrace"
	"github.com/foci-store/foci/internal/filesys/fusecall"
)

// retryBackoff sets the delay between the attempts of a request while the cluster is unavailable.
var retryBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// serve runs one operation with a context that ends when the calling thread abandons the operation.
func (fs *fileSystem) serve(op string, interrupt <-chan struct{}, thread uint32, do func(context.Context) error) fuse.Status {
	start, call := time.Now(), fs.opts.Calls.Begin(calltrace.Request{Op: op, PID: thread})
	ctx, cancel := context.WithCancel(fs.ctx)
	defer cancel()
	// Start watching for signals only after a delay, so that a fast operation needs no extra goroutine.
	defer time.AfterFunc(fusecall.SignalPoll, func() {
		call.WaitsFor(mount.Wait{Kind: mount.WaitCluster})
		select {
		case <-interrupt:
			if fusecall.AwaitAbandoned(fs.server, thread, ctx.Done()) {
				cancel()
			}
		case <-ctx.Done():
		}
	}).Stop()
	err := do(ctx)
	errno := errnoOf(err)
	switch {
	case err != nil && ctx.Err() != nil:
		errno = syscall.EINTR
	case errno == syscall.EIO:
		fs.opts.Logger.Error("an operation failed with EIO", "op", op, "err", err)
	}
	call.End(errno)
	if fs.opts.Observe != nil {
		fs.opts.Observe(op, time.Since(start), errno)
	}
	return fuse.Status(errno)
}

// errnoOf returns the errno that a program receives for err.
func errnoOf(err error) syscall.Errno {
	if errno, ok := err.(syscall.Errno); ok || err == nil { // Do not unwrap: a wrapped errno comes from a socket.
		return errno
	}
	switch foci.KindOf(err) {
	case foci.NotFound:
		return syscall.ENOENT
	case foci.Gone:
		return syscall.ESTALE
	case foci.Denied:
		return syscall.EACCES
	}
	return syscall.EIO
}

// retry repeats a request for as long as the cluster is unavailable, or until ctx ends.
func (fs *fileSystem) retry(ctx context.Context, request func() error) error {
	for attempt := 0; ; attempt++ {
		err := request()
		if ctx.Err() != nil {
			return err
		}
		if !foci.IsTemporary(err) {
			if fs.unavailable.CompareAndSwap(true, false) {
				fs.opts.Logger.Info("the cluster responds again")
			}
			return err
		}
		fs.retries.Add(1)
		if fs.unavailable.CompareAndSwap(false, true) {
			fs.opts.Logger.Warn("the cluster is unavailable, so operations wait", "err", err)
		}
		if !wait.For(ctx, retryBackoff.Delay(attempt)) {
			return err
		}
	}
}
