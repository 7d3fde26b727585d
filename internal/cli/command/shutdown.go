package command

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/foci-store/foci"
)

// These constants limit how long the process may keep running after a signal or after --timeout.
// When the time is up, the process exits even if work is still in progress.
const (
	ExitGrace  = 700 * time.Millisecond // for ordinary commands, which must exit within a second
	CloseGrace = 300 * time.Millisecond // the part of ExitGrace for closing connections gracefully
	ServeGrace = 10 * time.Second       // for serve to finish its requests and close its backends
	UpGrace    = 20 * time.Second       // for up to stop its nodes, and kill those that do not exit
)

// shutdown ensures that a command returns soon after its context is done, even if the command is
// stuck in a system call.
type shutdown struct {
	abandon chan error // abandon holds the first reason to stop waiting for the command.

	KeepSignals atomic.Bool // KeepSignals reports that the command handles a second signal itself.

	mu    sync.Mutex    // guards the fields below
	grace time.Duration // grace is the grace period after a signal. Zero means ExitGrace.
}

// SetGrace gives the command more time after a signal.
func (e *shutdown) SetGrace(grace time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.grace = grace
}

// gracePeriod returns how long the command may continue after a signal.
func (e *shutdown) gracePeriod() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.grace == 0 {
		return ExitGrace
	}
	return e.grace
}

// abandonAfter abandons the command if it is still running a grace period after ctx is done. The
// grace callback returns the length of that period. Calling stop before ctx is done disarms the
// timer.
func (e *shutdown) abandonAfter(ctx context.Context, grace func() time.Duration) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		time.AfterFunc(grace(), func() {
			select {
			case e.abandon <- foci.Errorf(foci.Canceled, "the command was stopped: %w", context.Cause(ctx)):
			default: // An earlier reason takes precedence.
			}
		})
	})
}

// await runs do and returns its error. If the command is abandoned first, await returns the reason
// and leaves do running, because the process is about to exit.
func (e *shutdown) await(ctx context.Context, do func() error) error {
	defer e.abandonAfter(ctx, e.gracePeriod)()
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case err := <-done:
		return err
	case err := <-e.abandon:
		return err
	}
}

// CloseClient closes c. Once ctx is done, it waits at most CloseGrace for Close to return.
func CloseClient(ctx context.Context, c io.Closer) error {
	closed := make(chan error, 1)
	go func() { closed <- c.Close() }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-closed:
		return err
	case <-time.After(CloseGrace):
		return nil // the process exits, which closes the connections too
	}
}

// errTimeout is the cancellation cause when --timeout expires.
var errTimeout error = timeoutExpired{}

type timeoutExpired struct{}

func (timeoutExpired) Error() string { return "--timeout expired" }

// Is makes the error match context.DeadlineExceeded, which the client checks for.
func (timeoutExpired) Is(target error) bool { return target == context.DeadlineExceeded }

// SignalCause is the cancellation cause of a command's context after a signal.
type SignalCause syscall.Signal

func (i SignalCause) Error() string { return syscall.Signal(i).String() + " signal received" }
