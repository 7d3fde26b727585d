package diskhealth

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
)

// A disk is failing when it reaches one of these limits within [Window].
const (
	// MaxBadFiles limits the files with I/O errors. One bad sector affects only one file, however often it is read.
	MaxBadFiles = 8
	// MaxDamagedSegments limits the segments in which reads have found wrong bytes.
	MaxDamagedSegments = 8
	// MaxOutages limits how often the backend is reopened after its disk has failed.
	MaxOutages = 3
)

const (
	// Window is how long a fault counts against a disk.
	Window = 7 * 24 * time.Hour
	// burst is the time after an I/O error in which further errors count as the same fault. A loose cable fails many files
	// within a second.
	burst = time.Minute
	// strikes is the number of consecutive checks that must agree that a disk has failed.
	strikes = 2
	// maxRetryFactor is the longest delay between two attempts to open a backend, in check intervals.
	maxRetryFactor = 512
)

// History holds the recent faults of one disk. It decides when the disk's backend is closed and reopened, and whether the
// disk is failing. The zero value is a disk without faults. All times come from one monotonic clock.
type History struct {
	badFiles    map[string]time.Duration // badFiles holds the time of each file's counted error.
	quietUntil  time.Duration            // quietUntil is the end of the present burst.
	damaged     map[uint64]time.Duration // damaged holds the time at which each segment was found damaged.
	outages     []time.Duration
	isInOutage  bool // isInOutage reports that the backend was closed because of errors, and has not been reopened.
	badChecks   int  // badChecks counts the consecutive checks that call for closing the backend.
	writeFaults int  // writeFaults counts the consecutive checks that could not write.
	attempts    int  // attempts counts the consecutive attempts to open the backend.
	retryAt     time.Duration
}

// IOError records that a call on a file has failed because of the device. Do not report a full disk.
func (h *History) IOError(now time.Duration, file string) {
	if now >= h.quietUntil && remember(&h.badFiles, file, now, MaxBadFiles) {
		h.quietUntil = now + burst
	}
}

// Damage records that a read has found wrong bytes in a segment. Do not report a record that was damaged when it arrived.
// Damage during a burst of I/O errors belongs to that burst, because every segment of a disconnected disk is unreadable.
func (h *History) Damage(now time.Duration, segment uint64) {
	if now >= h.quietUntil {
		remember(&h.damaged, segment, now, MaxDamagedSegments)
	}
}

// remember adds a fault unless its key is known, and reports whether it did. It keeps only the newest faults, up to the
// number in the limit argument.
func remember[K comparable](faults *map[K]time.Duration, key K, now time.Duration, limit int) bool {
	if *faults == nil {
		*faults = map[K]time.Duration{}
	}
	maps.DeleteFunc(*faults, func(_ K, at time.Duration) bool { return now-at >= Window })
	if _, isKnown := (*faults)[key]; isKnown {
		return false
	}
	(*faults)[key] = now
	for excess := len(*faults) - limit; excess > 0; excess-- {
		oldest := key
		for k, at := range *faults {
			if at < (*faults)[oldest] {
				oldest = k
			}
		}
		delete(*faults, oldest)
	}
	return true
}

func countRecent(times []time.Duration, now time.Duration) (n int) {
	for _, at := range times {
		if now-at < Window {
			n++
		}
	}
	return n
}

// Failing returns the reason to retire the disk, or "" if there is none.
func (h *History) Failing(now time.Duration) string {
	const days = int(Window / (24 * time.Hour))
	switch {
	case countRecent(h.outages, now) >= MaxOutages:
		return fmt.Sprintf("the disk has failed and recovered at least %d times in %d days", MaxOutages, days)
	case countRecent(slices.Collect(maps.Values(h.badFiles)), now) >= MaxBadFiles:
		return fmt.Sprintf("the disk has returned I/O errors for at least %d files in %d days", MaxBadFiles, days)
	case countRecent(slices.Collect(maps.Values(h.damaged)), now) >= MaxDamagedSegments:
		return fmt.Sprintf("damaged records were found in at least %d segments in %d days", MaxDamagedSegments, days)
	case h.writeFaults >= strikes:
		return "the disk can be read, but rejects all writes"
	}
	return ""
}

// Check is the result of testing the disk of an open backend.
type Check struct {
	IsGone     bool // IsGone reports that the backend's path does not lead to the backend's files.
	ReadFails  bool // ReadFails reports that a test read has failed because of the device.
	WriteFails bool // WriteFails reports that a test write has failed because of the device.
	IsStopped  bool // IsStopped reports that the backend has stopped writing because of an earlier device error.
}

// Checked records a check, and reports whether the backend must be closed.
//
// A disk that can still be read stays open although it rejects writes. It may hold the only copy of some data, and a
// backend cannot be opened again without writing. A stopped backend is closed only when its disk works, so that it can be
// reopened at once.
func (h *History) Checked(c Check) (mustClose bool) {
	isDead, canRestart := c.ReadFails && c.WriteFails, c.IsStopped && !c.ReadFails && !c.WriteFails
	h.badChecks = streak(h.badChecks, isDead || canRestart)
	h.writeFaults = streak(h.writeFaults, c.WriteFails && !c.ReadFails)
	if !c.IsGone && h.badChecks < strikes {
		return false
	}
	h.isInOutage = h.badChecks > 0
	h.badChecks, h.writeFaults = 0, 0
	return true
}

func streak(length int, continues bool) int {
	if continues {
		return length + 1
	}
	return 0
}

// TryOpen reports whether an attempt to open the backend is due, and if so records the attempt. The delay between
// consecutive attempts starts at the interval between checks, and doubles.
func (h *History) TryOpen(now, interval time.Duration) bool {
	if now < h.retryAt {
		return false
	}
	h.retryAt = now + backoff.Policy{First: interval, Max: maxRetryFactor * interval}.Delay(h.attempts)
	h.attempts++
	return true
}

// Absent records that the backend's files cannot be used at the moment. The next attempt to open them has no delay.
func (h *History) Absent() { h.attempts, h.retryAt = 0, 0 }

// Opened records that the backend is served.
func (h *History) Opened(now time.Duration) {
	if h.isInOutage {
		h.outages = append(h.outages[max(0, len(h.outages)-MaxOutages+1):], now)
	}
	h.isInOutage, h.attempts, h.retryAt = false, 0, 0
}
