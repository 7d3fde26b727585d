package operation

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// ProgressTimeout ends an operation that stores a long payload when too few of its replicas make progress. The timeout
// restarts whenever enough replicas have either acknowledged the payload or made progress (see
// [txn.Machine.LastProgress]). The Need field says how many are enough. A slow or queued write therefore does not time
// out. A write that lacks a quorum times out even if the remaining replicas make progress.
//
// The zero value is no timeout.
type ProgressTimeout struct {
	Length time.Duration
	Ends   time.Duration // Ends is when the operation is given up, unless it makes progress.
	Need   int           // Need is the number of replicas that must store the payload.
}

// LongPayload is the length in bytes above which the transfer progress of a payload is tracked.
const LongPayload = maxShortBody

const (
	// checksPerTimeout is the number of progress checks in one timeout period.
	checksPerTimeout = 8

	// quickRefusal is how long an attempt must have been open for its bytes to count as progress. The first bytes prove
	// nothing, because they are sent even to a replica that refuses every attempt.
	quickRefusal = 250 * time.Millisecond
)

// transfers reports whether the request stores a long payload.
func (l *request) transfers() bool { return l.mutation && l.long }

// end returns when the operation ends if it makes no further progress.
func (o *Operation) end() time.Duration {
	if o.Timeout.Length == 0 {
		return o.Deadline
	}
	return min(o.Deadline, o.Timeout.Ends)
}

// nextWake returns when to wake an operation that has no result yet, or 0 for never.
func (o *Operation) nextWake(now time.Duration) time.Duration {
	if o.Timeout.Length == 0 {
		return o.quorumWake
	}
	check := min(o.Timeout.Ends, now+max(o.Timeout.Length/checksPerTimeout, 1))
	if o.quorumWake == 0 {
		return check
	}
	return min(o.quorumWake, check)
}

// acknowledged counts a replica that has stored the long payload. Once the number of such replicas reaches the Need
// field, the timeout restarts to give later phases their full time.
func (o *Operation) acknowledged(now time.Duration) {
	if o.acks++; o.acks == o.Timeout.Need {
		o.Timeout.restart(now)
	}
}

func (t *ProgressTimeout) restart(at time.Duration) { t.Ends = max(t.Ends, at+t.Length) }

// checkProgress restarts the timeout of a woken operation, or ends the operation if it has timed out. It returns false
// if the caller must also wake the quorum machine.
func (m *Machine) checkProgress(o *Operation) bool {
	times := make([]time.Duration, 0, foci.MaxGroups)
	for _, l := range o.requests {
		switch at := m.txns.LastProgress(l.id); {
		case !l.transfers() || at == 0:
		case l.spread: // This one request writes to all replicas.
			o.Timeout.restart(at)
		default:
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
	case o.quorumWake == 0 || m.now < o.quorumWake:
		m.wakes.set(o, o.nextWake(m.now))
	default:
		return false
	}
	return true
}
