package oprunner

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestAlarm rings at the earliest time asked for, and not once it is closed.
func TestAlarm(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		now := func() time.Duration { return time.Since(began) }
		rings := make(chan time.Duration, 10)
		var a *alarm
		a = newAlarm(now, func() {
			rings <- now()
			a.scheduleBy(time.Hour) // set from within
		})
		a.scheduleBy(time.Hour)
		a.scheduleBy(20 * time.Millisecond)
		a.scheduleBy(30 * time.Millisecond) // later than asked already
		if at := <-rings; at != 20*time.Millisecond {
			t.Errorf("rang at %v", at)
		}
		a.scheduleBy(now() - time.Second) // the past
		<-rings
		a.close()
		a.scheduleBy(0)
		a.fire() // as when the timer had run out a moment before
		select {
		case at := <-rings:
			t.Errorf("rang at %v, after it was closed", at)
		default:
		}
	})
}
