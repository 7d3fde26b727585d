package scrubber

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci/internal/storage/segment"
)

// measure reads uncached blocks of measurePiece bytes at random log positions, until it reaches
// measureBytes or measureTime.
const (
	measurePiece = 1 << 20
	measureBytes = 32 << 20
	measureTime  = 250 * time.Millisecond
	measureLeast = 4 << 20 // fewer bytes give no reliable rate
)

// measure returns how many bytes a second the disk reads; 0: the log is too small.
func (s *Scrubber) measure() int64 {
	var whole []segment.Entry
	for _, e := range s.cfg.Source.Segments() {
		if e.State == segment.Live && e.Sealed >= 2*measurePiece {
			whole = append(whole, e)
		}
	}
	if len(whole) == 0 {
		return 0
	}
	buf := make([]byte, measurePiece)
	bytes, took := int64(0), time.Duration(0)
	for bytes < measureBytes && took < measureTime {
		e := whole[rand.IntN(len(whole))]
		f, err := s.acquire(e.Number)
		if err != nil {
			break
		}
		n, d, err := f.Time(uint32(rand.IntN(int(e.Sealed-measurePiece))), buf)
		f.Done()
		if err != nil || n == 0 {
			break
		}
		bytes, took = bytes+int64(n), took+d
	}
	if bytes < measureLeast && took < measureTime {
		return 0
	}
	return int64(float64(bytes) / max(took, time.Microsecond).Seconds())
}
