package scrubber

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci/internal/storage/segment"
)

// measure reads uncached blocks of measureBlock bytes at random log positions, until it reaches
// measureBytes or measureTime.
const (
	measureBlock    = 1 << 20
	measureBytes    = 32 << 20
	measureTime     = 250 * time.Millisecond
	minMeasureBytes = 4 << 20 // fewer bytes give no reliable rate
)

// measure returns how many bytes a second the disk reads; 0: the log is too small.
func (s *Scrubber) measure() int64 {
	var candidates []segment.Entry
	for _, e := range s.cfg.Source.Segments() {
		if e.State == segment.Live && e.Sealed >= 2*measureBlock {
			candidates = append(candidates, e)
		}
	}
	if len(candidates) == 0 {
		return 0
	}
	buf := make([]byte, measureBlock)
	bytes, took := int64(0), time.Duration(0)
	for bytes < measureBytes && took < measureTime {
		e := candidates[rand.IntN(len(candidates))]
		f, err := s.acquire(e.Number)
		if err != nil {
			break
		}
		n, d, err := f.Time(uint32(rand.IntN(int(e.Sealed-measureBlock))), buf)
		f.Done()
		if err != nil || n == 0 {
			break
		}
		bytes, took = bytes+int64(n), took+d
	}
	if bytes < minMeasureBytes && took < measureTime {
		return 0
	}
	return int64(float64(bytes) / max(took, time.Microsecond).Seconds())
}
