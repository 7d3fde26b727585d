package operation

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// ProgressTimeout ends an operation that stores a long payload when too few of its replicas
// make progress. It starts over whenever Need replicas have each acknowledged the payload or
// made progress, as [txn.Machine.LastProgress] defines it. So it does not end a slow or queued
// write, and it ends a write without a quorum however busy the remaining replicas are.
//
// The zero value is no timeout.
type ProgressTimeout struct {
	Length time.Duration
	Ends   time.Duration // Ends is when the operation is given up, unless it makes progress.
	Need   int           // Need is the number of replicas that must store the payload.
}

// LongPayload is the length in bytes above which the progress of a payload is observed.
const LongPayload = short

const (
	// checksPerTimeout is how often progress is examined in the length of a timeout.
	checksPerTimeout = 8

	// quickRefusal is how long an attempt must have been open for its bytes to count as
	// progress. A replica that refuses every attempt takes the first bytes of each.
	quickRefusal = 250 * time.Millisecond
)

// transfers reports whether the leg stores a long payload.
func (l *leg) transfers() bool { return l.mutation && l.long }

// end returns when the operation ends if it makes no further progress.
func (o *Operation) end() time.Duration {
	if o.Timeout.Length == 0 {
		return o.Deadline
	}
	return min(o.Deadline, o.Timeout.Ends)
}

// nextWake returns when an operation that is not answered must be woken; 0 = never.
func (o *Operation) nextWake(now time.Duration) time.Duration {
	if o.Timeout.Length == 0 {
		return o.wanted
	}
	check := min(o.Timeout.Ends, now+max(o.Timeout.Length/checksPerTimeout, 1))
	if o.wanted == 0 {
		return check
	}
	return min(o.wanted, check)
}

// acknowledged counts a replica that has stored the long payload. With enough of them the
// timeout starts over, for the phases that may follow.
func (o *Operation) acknowledged(now time.Duration) {
	if o.acks++; o.acks == o.Timeout.Need {
		o.Timeout.restart(now)
	}
}

func (t *ProgressTimeout) restart(at time.Duration) { t.Ends = max(t.Ends, at+t.Length) }

// checkProgress restarts the timeout of a woken operation, or gives the operation up. It
// reports whether the wake is dealt with, so that the quorum machine need not be woken.
func (m *Machine) checkProgress(o *Operation) bool {
	times := make([]time.Duration, 0, foci.MaxGroups)
	for _, l := range o.legs {
		if at := m.txns.LastProgress(l.id); l.transfers() && at > 0 {
			times = append(times, at)
		}
	}
	slices.Sort(times)
	if missing := o.Timeout.Need - o.acks; missing > 0 && missing <= len(times) {
		o.Timeout.restart(times[len(times)-missing])
	}
	switch {
	case m.now >= o.Timeout.Ends:
		m.giveUp(o)
	case o.wanted == 0 || m.now < o.wanted:
		m.wakes.set(o, o.nextWake(m.now))
	default:
		return false
	}
	return true
}
