// Package version implements the clock rules: how a new transaction chooses its version, and which versions a replica
// accepts. A received version never advances a process's clock, so a version from a bad clock affects only its own key.
// The package has no state, goroutines or locks.
package version

import (
	"slices"

	"github.com/foci-store/foci"
)

// Next returns the version for a new transaction. The result is always newer than the seen
// argument, which is the object's newest version known to a quorum. Subject to that, its time is
// the caller's clock (the localClock argument), capped at the median of the replicas' clocks so that one
// fast clock cannot push a key into the future. The nonce must be fresh for every transaction and
// must not be 0.
//
// Next fails with TooLarge if the seen version already has the largest possible time.
func Next(seen foci.Version, localClock int64, clocks []int64, nonce uint64) (foci.Version, error) {
	t := max(seen.Time+1, min(localClock, median(clocks, localClock)))
	if t >= foci.MaxTime {
		return foci.Version{}, foci.Errorf(foci.TooLarge, "no version can follow %v: its timestamp is the maximum", seen)
	}
	return foci.Version{Time: max(t, 1), Nonce: nonce}, nil
}

// Above returns a version just above the seen version, for a transaction that must not hide
// concurrent writes. Concurrent writes use Next, which normally picks a later time. If the object's
// versions are ahead of the clocks, Above and Next pick the same time. Above therefore uses a
// smaller nonce, which almost always makes its version the older one. The nonce argument is as for
// Next.
//
// Above fails with TooLarge in the same cases as Next.
func Above(seen foci.Version, nonce uint64) (foci.Version, error) {
	return Next(seen, 0, nil, nonce>>16|1)
}

// Evidence is the information, besides its own clock, that a replica uses to
// validate a version's time.
type Evidence struct {
	// Held is the newest time that an owner of the object is known to have stored durably, either in a
	// version of the object or in the watermark of the object's range.
	Held int64
	// Unproved reports that the sender is neither authenticated nor a member.
	Unproved bool
}

// Accept returns nil if a replica whose clock reads now may store a version with time t. A time beyond now +
// [foci.MaxClockAhead] needs evidence that an owner holds t-1 or later. Legitimate requests always have such evidence:
// a write uses the newest time it saw plus one, and a repair copies a record that an owner holds. Without evidence,
// Accept fails with ClockAhead.
func Accept(t int64, e Evidence, now int64) error {
	switch {
	case t < 0 || t >= foci.MaxTime:
		return foci.Errorf(foci.Invalid, "time %d of the version is out of range", t)
	case t <= now+int64(foci.MaxClockAhead):
		return nil
	case Unprovable(t, e, now):
		return foci.Errorf(foci.ClockAhead, "the version is %d s ahead of this replica's clock, and the limit for a client without a credential is %d s: synchronize the clocks, or give the client a credential",
			(t-now)/1e9, int64(foci.MaxUnprovedAhead.Seconds()))
	case Explains(e.Held, t):
		return nil
	default:
		return foci.Errorf(foci.ClockAhead, "the version is %d s ahead of this replica's clock, and the limit is %d s unless an owner holds a version that high: synchronize the clocks",
			(t-now)/1e9, int64(foci.MaxClockAhead.Seconds()))
	}
}

// Explains reports whether a timestamp that an owner has stored is sufficient
// evidence for a version with time t.
func Explains(storedTime, t int64) bool { return storedTime >= t-1 }

// Unprovable reports whether no evidence can make a replica accept t.
func Unprovable(t int64, e Evidence, now int64) bool {
	return e.Unproved && t > now+int64(foci.MaxUnprovedAhead)
}

// median returns the upper median of clocks, or the caller's own clock if the list is empty. It
// expects a short list.
func median(clocks []int64, localClock int64) int64 {
	if len(clocks) == 0 {
		return localClock
	}
	var few [foci.MaxGroups]int64
	sorted := append(few[:0], clocks...)
	slices.Sort(sorted)
	return sorted[len(sorted)/2]
}
