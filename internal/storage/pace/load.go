package pace

import "time"

// busyPeriod is how long a backend counts as busy after its last foreground write or read.
const busyPeriod = 10 * time.Millisecond

// Load detects the requests of clients. It is not safe for concurrent use.
type Load struct {
	countReads func() uint64
	reads      uint64    // reads is the result of countReads at the last check.
	idleAt     time.Time // idleAt is when the backend counts as idle if no more requests arrive.
}

// NewLoad returns a detector for a backend whose reads are counted by countReads.
func NewLoad(countReads func() uint64) *Load {
	return &Load{countReads: countReads}
}

// IsBusy reports whether the backend has recently had foreground writes or reads. hasWrites reports whether foreground
// writes are queued at this moment.
func (l *Load) IsBusy(hasWrites bool) bool {
	now, reads := time.Now(), l.countReads()
	if reads != l.reads || hasWrites {
		l.reads, l.idleAt = reads, now.Add(busyPeriod)
	}
	return now.Before(l.idleAt)
}
