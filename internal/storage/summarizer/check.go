package summarizer

import (
	"errors"
	"io/fs"
	"syscall"
	"time"

	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/segment"
)

const (
	// segmentCheckDelay is how long after startup the segments' headers and sizes are checked.
	segmentCheckDelay = time.Minute
	// The summaries are checked summaryCheckDelay after the segments, and then at the interval summaryCheckEvery.
	summaryCheckDelay = 24 * time.Hour
	summaryCheckEvery = 14 * 24 * time.Hour

	// seekBytes is the work that the scheduler counts for opening a file.
	seekBytes = 1 << 20
)

func (s *Summarizer) check() {
	if !pace.Sleep(segmentCheckDelay, s.opts.Closing) {
		return
	}
	s.eachSealed(func(number uint64) {
		s.checkHeader(number)
		s.CheckSize(s.manifest, number)
	})
	for delay := summaryCheckDelay; pace.Sleep(delay, s.opts.Closing); delay = summaryCheckEvery {
		if s.opts.IsEnabled {
			s.eachSealed(s.checkSummary)
		}
	}
}

// eachSealed calls fn for each sealed segment, in the turns of the device's scheduler.
func (s *Summarizer) eachSealed(fn func(number uint64)) {
	turns := s.opts.Device.NewTask(pace.Low, nil).Loop(s.opts.Closing)
	defer turns.Release()
	entries := s.manifest.Entries()
	for _, e := range entries[:len(entries)-1] {
		if !turns.Next(seekBytes) {
			return
		}
		fn(e.Number)
	}
}

// checkHeader reports a segment that belongs to another backend, or whose header is damaged and has no copy.
func (s *Summarizer) checkHeader(number uint64) {
	file, err := s.opts.Files.Acquire(number)
	var errno syscall.Errno
	switch {
	case err == nil:
		file.Done()
	case errors.As(err, &errno), errors.Is(err, fs.ErrNotExist), s.manifest.IsRemoved(number): // The scrub reports an unreadable file.
	default:
		s.opts.Log.Error("a segment cannot be opened; restore the file, or restart the node and run foci backend refill", "err", err)
		s.opts.Damage.Report(damage.Record{Segment: number, Seen: s.opts.Now()})
		s.opts.DistrustIndex()
		s.opts.Damaged()
	}
}

// CheckSize checks whether a segment is shorter than its sealed length. If so, it adds the missing part to the damage
// list and requests a repair. A missing file counts as empty. CheckSize may be called before Start.
func (s *Summarizer) CheckSize(m *segment.Manifest, number uint64) {
	size, err := s.opts.Files.Size(number)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return // The scrub reports an unreadable file.
	}
	// Compaction changes the manifest before the file, so the entry is read after the size.
	e, isListed := m.Entry(number)
	if !isListed || e.State != segment.Live || size >= int64(e.Sealed) {
		return
	}
	if s.opts.Damage.Report(damage.Record{Segment: number, Offset: uint32(size), End: e.Sealed, Seen: s.opts.Now()}) {
		s.opts.Log.Error("a segment is shorter than its recorded length; repair copies the lost records from other groups: see foci doctor",
			"segment", number, "size", size, "recorded", e.Sealed)
	}
	s.opts.Damaged()
}

// checkSummary makes the summarizer replace a summary that is missing or invalid.
func (s *Summarizer) checkSummary(number uint64) {
	file, err := s.opts.Files.Acquire(number)
	if err != nil {
		return // The segment has been removed, or the scrub will report the damage.
	}
	defer file.Done()
	if err := file.CheckSummary(); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.opts.Log.Warn("replacing the damaged summary of a segment", "segment", number, "err", err)
		}
		s.addPending(number)
	}
}
