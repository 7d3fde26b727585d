package fssim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// errInterrupted is the result of a call that its worker has interrupted.
var errInterrupted = errors.New("interrupted")

// worker is a process that makes calls on one host, one at a time.
type worker struct {
	*process
	host    *host
	patient bool      // patient reports that the worker's calls always have call.fresh set, and are never interrupted.
	handles []*handle // handles lists the files that the worker has open.
}

// call is one call of the machine, from Begin to End.
type call struct {
	*mount.Call
	*sim
	host   *host
	worker *worker
	format string
	args   []any

	handle    *handle       // handle is the open file that the call uses, if any.
	fresh     bool          // fresh reports that the call must see everything that completed before it began.
	strict    bool          // strict reports that the call has used Fresh, which also overrides MaxStale.
	cachedFor time.Duration // cachedFor is how long a kernel may use the result.
	journaled bool          // journaled reports that the call always adds to the journal if it succeeds.
	onlyLocks bool          // onlyLocks reports that the call changes only locks, which need not be durable.
	unlinks   item          // unlinks is the name that the call unlinks, if any.
	patience  time.Duration // patience is the time after which the call is interrupted, or 0.

	attempt  func() error
	begun    time.Duration
	first    int                // first is the index of the model's state when the call began.
	changes  int                // changes is the number of changes before the call began.
	session  fsformat.SessionID // session is the host's session in the latest attempt.
	finished bool
	err      error
}

func (c *call) String() string {
	return fmt.Sprintf("%v: %s (begun at %v)", c.host, fmt.Sprintf(c.format, c.args...), c.begun)
}

// call prepares a call. The arguments describe it in traces and failures.
func (w *worker) call(format string, args ...any) *call {
	c := &call{sim: w.sim, host: w.host, worker: w, format: format, args: args, fresh: w.patient || w.Chance(0.4)}
	if !w.patient && w.Chance(w.interruptRate) {
		c.patience = 1 + w.UpTo(oneOf(w.sim, 5*maxLatency, 50*maxLatency, w.super.TTL))
	}
	return c
}

// on sets the handle that the call uses.
func (c *call) on(h *handle) *call {
	c.handle = h
	return c
}

// do repeats the attempt function until it returns something other than [mount.ErrWait], or until the call is
// interrupted. The attempt must check its own result, because other calls can change the model as soon as the attempt
// returns.
func (c *call) do(attempt func() error) error {
	h := c.host
	c.attempt = attempt
	c.After(0, func() { h.whenAwake(c.begin) })
	c.worker.suspend()
	return c.err
}

func (c *call) begin() {
	h := c.host
	c.begun, c.first, c.changes = c.Now, c.history.last(), len(c.history.changes)
	c.counts.Calls++
	c.trace("%v begins, fresh: %v", c, c.fresh)
	h.setTime()
	c.Call = h.machine.Begin()
	c.strict = c.fresh
	if c.fresh {
		c.Fresh()
	}
	h.waiting = append(h.waiting, c)
	c.try()
	h.runIfNeeded()
	if !c.finished && c.patience > 0 {
		c.After(c.patience, func() { h.whenAwake(c.interrupt) })
	}
}

func (c *call) try() {
	c.host.setTime()
	if err := c.attempt(); err != mount.ErrWait {
		c.finish(err)
	}
}

func (c *call) interrupt() {
	if !c.finished {
		c.counts.Interrupted++
		c.host.setTime()
		c.finish(errInterrupted)
		c.host.runIfNeeded()
	}
}

func (c *call) finish(err error) {
	c.trace("%v ends: %v", c, err)
	c.finished, c.err = true, err
	c.End()
	c.host.waiting = slices.DeleteFunc(c.host.waiting, func(o *call) bool { return o == c })
	c.After(0, c.worker.resume)
}
