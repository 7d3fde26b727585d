package diskhealth

import (
	"slices"
	"time"
)

const (
	// ServicePeriod is the time between two calls of [Service.Roll].
	ServicePeriod = time.Minute
	// servicePeriods is the number of consecutive periods in which a disk must be slow to be reported as slow.
	servicePeriods = 5
	// A period uses only its latest periodSamples samples, and is ignored if it has fewer than minSamples.
	periodSamples = 63
	minSamples    = 3
	// maxCacheHit is the longest call that is assumed to have been served by the page cache.
	maxCacheHit = time.Millisecond
)

// Service measures the time that a disk needs for one call, without the time that the call waits behind other calls.
// The result therefore depends little on the load. The zero value is ready for use.
type Service struct {
	lastEnd time.Duration // lastEnd is when the latest call that used the disk returned.
	samples [periodSamples]time.Duration
	count   int                           // count is the number of samples in this period.
	medians [servicePeriods]time.Duration // medians holds the latest periods, newest first. Zero means unknown.
	best    time.Duration
}

// Add records a call that has returned at the time now.
func (s *Service) Add(c Call, now time.Duration) {
	if c.Op != Sync && now-c.Began < maxCacheHit {
		return
	}
	overlaps := c.Began < s.lastEnd
	took := now - max(c.Began, s.lastEnd)
	s.lastEnd = now
	if overlaps && took < maxCacheHit { // The two calls have probably waited for the same disk operation.
		return
	}
	s.samples[s.count%periodSamples] = max(took, 1)
	s.count++
}

// Roll ends a period. A period with too few samples is ignored, because a very slow disk completes few calls.
func (s *Service) Roll() {
	if s.count < minSamples {
		return
	}
	samples := s.samples[:min(s.count, periodSamples)]
	slices.Sort(samples)
	copy(s.medians[1:], s.medians[:])
	s.medians[0], s.count = samples[len(samples)/2], 0
	if highest := slices.Max(s.medians[:]); s.Time() > 0 && (s.best == 0 || highest < s.best) {
		s.best = highest
	}
}

// Time returns the lowest median service time among the last five periods, or 0 before the fifth period.
func (s *Service) Time() time.Duration { return slices.Min(s.medians[:]) }

// Best returns the lowest service time that the disk has sustained for five consecutive periods, or 0 before the fifth
// period.
func (s *Service) Best() time.Duration { return s.best }
