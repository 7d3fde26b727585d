package store

import "time"

// busyPeriod is how long a backend counts as busy after its last foreground write or read.
const busyPeriod = 10 * time.Millisecond

// foregroundLoad detects the requests of clients. It is not safe for concurrent use.
type foregroundLoad struct {
	countReads func() uint64
	reads      uint64    // reads is the result of countReads at the last check.
	idleAt     time.Time // idleAt is when the backend counts as idle if no more requests arrive.
}

// newForegroundLoad returns a detector for a backend whose reads are counted by countReads.
func newForegroundLoad(countReads func() uint64) *foregroundLoad {
	return &foregroundLoad{countReads: countReads}
}

// IsBusy reports whether the backend has recently had foreground writes or reads. hasWrites reports whether foreground
// writes are queued at this moment.
func (l *foregroundLoad) IsBusy(hasWrites bool) bool {
	now, reads := time.Now(), l.countReads()
	if reads != l.reads || hasWrites {
		l.reads, l.idleAt = reads, now.Add(busyPeriod)
	}
	return now.Before(l.idleAt)
}
