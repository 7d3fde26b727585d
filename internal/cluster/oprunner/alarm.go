package oprunner

import (
	"time"

	"github.com/foci-store/foci/internal/base/lockorder"
)

// alarm is the single timer of a [lane]. It calls onAlarm at the earliest of the times
// passed to scheduleBy.
type alarm struct {
	now     func() time.Duration
	onAlarm func()

	mu lockorder.Mutex[lockorder.Leaf]

	// Guarded by mu.
	timer  *time.Timer
	at     time.Duration // 0 = not set
	closed bool
}

func newAlarm(now func() time.Duration, onAlarm func()) *alarm {
	return &alarm{now: now, onAlarm: onAlarm}
}

// scheduleBy schedules the alarm to ring no later than t.
func (a *alarm) scheduleBy(t time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed || a.at != 0 && a.at <= t {
		return
	}
	a.at = t
	d := max(t-a.now(), 0)
	if a.timer == nil {
		a.timer = time.AfterFunc(d, a.fire)
		return
	}
	a.timer.Reset(d)
}

func (a *alarm) fire() {
	a.mu.Lock()
	a.at = 0
	closed := a.closed
	a.mu.Unlock()
	if !closed {
		a.onAlarm()
	}
}

func (a *alarm) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	if a.timer != nil {
		a.timer.Stop()
	}
}
