package volume

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Do runs one operation. It calls f until f returns something other than [mount.ErrWait], and
// returns that result. Between two attempts it waits for the machine to make progress.
//
// f runs under the volume's lock, so it must not block or call the volume. It is attempted once even
// if ctx has ended. If ctx ends while the operation waits, Do returns ctx.Err().
func (v *Volume) Do(ctx context.Context, f func(c *mount.Call) error) error {
	call, ran, err := v.attempt(nil, f)
	if ran == nil {
		return err
	}
	// ctx.Done allocates a channel on its first call, so it is called only if the operation has to wait.
	if err = v.wait(ctx.Done(), call, ran, f); err == ErrInterrupted {
		return ctx.Err()
	}
	return err
}

// DoCancel is like [Volume.Do], but returns [ErrInterrupted] if cancel is closed while the operation
// waits. The channel may be nil.
func (v *Volume) DoCancel(cancel <-chan struct{}, f func(c *mount.Call) error) error {
	call, ran, err := v.attempt(nil, f)
	if ran == nil {
		return err
	}
	return v.wait(cancel, call, ran, f)
}

// wait repeats an operation after each run of the machine.
func (v *Volume) wait(cancel <-chan struct{}, call *mount.Call, ran <-chan struct{}, f func(c *mount.Call) error) (err error) {
	for ran != nil {
		select {
		case <-ran:
			call, ran, err = v.attempt(call, f)
		case <-cancel:
			v.update(func(*mount.Machine) { call.End() })
			return ErrInterrupted
		}
	}
	return err
}

// attempt calls f once. A nil call begins a new operation. If the operation must wait, attempt
// returns its call and a channel that is closed after the next run. Otherwise the channel is nil,
// and the operation has ended.
func (v *Volume) attempt(call *mount.Call, f func(c *mount.Call) error) (_ *mount.Call, _ <-chan struct{}, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer v.contain(&err)
	if v.stopped {
		return nil, nil, context.Cause(v.ctx)
	}
	v.setTime()
	if call == nil {
		call = v.machine.Begin()
	}
	err = f(call)
	if v.machine.WantsSpace() {
		v.space.request()
	}
	if err == mount.ErrWait {
		if v.ran == nil {
			v.ran = make(chan struct{})
		}
		v.schedule()
		return call, v.ran, nil
	}
	call.End()
	v.schedule()
	if err == mount.ENOSPC || err == mount.EDQUOT { // Another mount may have freed space.
		v.space.request()
	}
	return nil, nil, err
}

// update calls f under the lock, unless the volume has stopped.
func (v *Volume) update(f func(m *mount.Machine)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer v.contain(nil)
	if !v.stopped {
		v.setTime()
		f(v.machine)
		v.schedule()
	}
}

// setTime passes the current time to the machine, and returns the monotonic part. v.mu must be held.
func (v *Volume) setTime() time.Duration {
	now := time.Now()
	mono := now.Sub(v.started)
	v.machine.SetTime(mount.Time{Mono: mono, Wall: now.UnixNano()})
	return mono
}

// schedule wakes the loop goroutine if the machine has work. v.mu must be held.
func (v *Volume) schedule() {
	if v.machine.NeedsRun() {
		wait.Signal(v.work)
	}
}

// loop runs the machine whenever it has work or its timer fires, and stops the machine when the volume stops.
func (v *Volume) loop() {
	var clientClosed <-chan struct{}
	if v.store.offline == nil {
		clientClosed = v.store.metadata.Client().Done()
	}
	for {
		select {
		case <-clientClosed: // No request can succeed any more, so calls must not wait.
			v.stop(errClientClosed)
		case <-v.work:
			v.run(func(m *mount.Machine) bool { return m.NeedsRun() })
		case <-v.timer.C:
			v.run(func(*mount.Machine) bool { v.wake = 0; return true })
		case <-v.ctx.Done():
			v.mu.Lock()
			defer v.mu.Unlock()
			v.stopped = true
			v.timer.Stop()
			v.stopMachine()
			v.machine, v.final = nil, v.machine.Stats() // A closed volume does not keep its cached pages.
			v.wakeCalls()
			return
		}
	}
}

// run calls the prepare function under the lock. If that function returns true, this method runs the machine, carries
// out its output, and lets the waiting calls try again.
func (v *Volume) run(prepare func(m *mount.Machine) bool) {
	for _, e := range v.runLocked(prepare) {
		level := slog.LevelInfo
		switch e.Kind {
		case mount.SessionLost, mount.ObjectDamaged, mount.FileSystemRemoved, mount.StallBegan:
			level = slog.LevelError
		case mount.SnapshotsExceedQuota, mount.OpenOnOtherHost, mount.LocksNotStored:
			level = slog.LevelWarn
		case mount.BatchPostponed, mount.UnlinkOvertook:
			level = slog.LevelDebug
		}
		v.log.Log(v.ctx, level, e.String())
	}
}

func (v *Volume) runLocked(prepare func(m *mount.Machine) bool) (events []mount.Event) {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer v.contain(nil)
	if v.stopped {
		return nil
	}
	now := v.setTime()
	if !prepare(v.machine) {
		return nil
	}
	out := v.machine.Run()
	v.wakeCalls()
	// Go's scheduler prefers the goroutine that became runnable last. Starting the requests after waking the
	// calls therefore lets a request run first.
	for _, r := range out.Requests {
		v.goroutines.Go(func() { v.perform(&r) })
	}
	// The timer is never postponed, because firing early only causes a run that does nothing.
	if out.Wake > 0 && (v.wake == 0 || out.Wake < v.wake) {
		v.wake = out.Wake
		v.timer.Reset(out.Wake - now)
	}
	v.schedule()
	return append(events, out.Events...)
}

// wakeCalls lets all waiting calls try again. v.mu must be held.
func (v *Volume) wakeCalls() {
	if v.ran != nil {
		close(v.ran)
		v.ran = nil
	}
}

// perform carries out one request and delivers its response.
func (v *Volume) perform(r *mount.Request) {
	v.pace(r)
	response := v.vouchForView(r, v.store.perform(v.ctx, r, v.checkSize))
	if response.Status == mount.NoSpace || response.Status == mount.OverQuota {
		v.space.request()
	}
	if response.Status == mount.OK {
		v.succeeded(r)
	}
	v.run(func(m *mount.Machine) bool {
		m.Deliver(r.ID, response)
		return true
	})
}

// succeeded updates the block cache and the space estimate after a request. It runs before the
// machine sees the response, because the machine then stops serving a stored block from its memory.
func (v *Volume) succeeded(r *mount.Request) {
	if r.Kind == mount.Put || r.Kind == mount.Remove || r.Kind == mount.Swap && strings.HasPrefix(r.Key, fsformat.JournalPrefix) {
		wait.Signal(v.space.changed) // Heartbeats do not count, so that an idle volume polls rarely.
	}
	if !strings.HasPrefix(r.Key, fsformat.BlockPrefix) {
		return
	}
	switch block, ok := fsformat.ParseBlockKey(r.Key); {
	case ok && r.Kind == mount.Put:
		v.blocks.add(block, r.Data)
		v.store.stored.Add(uint64(len(r.Data)))
	case ok && r.Kind == mount.Remove:
		v.blocks.remove(block)
	}
}
