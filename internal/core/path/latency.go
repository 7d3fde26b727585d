package path

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Kind classifies a request by the work that it causes on a disk. Each kind has its own measurements, because a
// slow disk still serves lookups from its cache, and a disk with a low transfer rate still serves small reads quickly.
type Kind uint8

// The kinds of requests.
const (
	Lookup Kind = iota // reads only the index
	Small              // reads a record's metadata, or at most [wire.MaxInline] bytes of content
	Large              // reads more content
	kinds
)

// KindOf returns the kind of a request for the given number of content bytes.
func KindOf(bytes int) Kind {
	if bytes > wire.MaxInline {
		return Large
	}
	return Small
}

// Sample is the response time of one request.
type Sample struct {
	Replica
	Kind  Kind
	Bytes int // Bytes is the size of the content.
	Took  time.Duration
	// Unfinished reports that the request was canceled or timed out, so that Took is only a lower bound.
	Unfinished bool
}

const (
	// windowSize is the number of samples that a [window] keeps.
	windowSize = 12
	// evidence is the number of late samples that make a disk slow. After the same number of consecutive timely
	// samples, the disk no longer counts as slow.
	evidence = 3
	// sampleLife is how long a window stays valid after its latest sample.
	sampleLife = 5 * time.Minute
	// staleAfter is the number of samples from other disks after which a window may describe an earlier load.
	staleAfter = 2 * windowSize
	// maxDisks limits the measured disks of one node. Only a node whose backends were replaced many times reaches it.
	maxDisks = 256
	// overheadKiB is the amount of content whose transfer is assumed to take as long as the rest of a request. It lies
	// between the values for a network and for a hard disk.
	overheadKiB = 512
)

// withContent converts the duration of a request without content to the duration of a request for bytes of content.
func withContent(d time.Duration, bytes int) time.Duration {
	return d * time.Duration(overheadKiB+bytes>>10) / overheadKiB
}

// withoutContent is the inverse of [withContent]. It makes requests of different sizes comparable.
func withoutContent(d time.Duration, bytes int) time.Duration {
	return d * overheadKiB / time.Duration(overheadKiB+bytes>>10)
}

// window holds the latest response times for one kind of request, converted by [withoutContent].
type window struct {
	samples [windowSize]time.Duration // samples is ordered from newest to oldest.
	sorted  [windowSize]time.Duration // sorted holds the same samples in ascending order.
	service [evidence]time.Duration   // service holds the newest samples without the wait for the preceding response.
	count   int
	updated time.Duration // updated is the time of the newest sample.

	// The next fields describe the pool at the time of the newest sample.
	sequence  uint64
	poolUsual time.Duration
}

// pool holds the latest samples of all disks for one kind of request. These samples are used for a disk that has no
// fresh samples of its own.
type pool struct {
	window
	added uint64 // added counts the samples.
}

// isFresh reports whether a disk's window describes the present load. The window may be nil.
func (p *pool) isFresh(w *window, now time.Duration) bool {
	return w.isValid(now) && p.added-w.sequence <= staleAfter
}

// record adds a sample to the pool and to a disk's window. It first empties the window if the window dates from a
// period in which all disks were slow. Compared with those old samples, another slow disk would look normal.
func (p *pool) record(w *window, d, service, now time.Duration) {
	if w.isValid(now) && !p.isFresh(w, now) && slowFactor*d < w.usual() && w.usual() <= slowFactor*w.poolUsual {
		w.count = 0
	}
	w.add(d, now)
	copy(w.service[1:], w.service[:])
	w.service[0] = service
	p.add(d, now)
	p.added++
	w.sequence, w.poolUsual = p.added, p.usual()
}

func (w *window) add(d, now time.Duration) {
	if !w.isValid(now) {
		*w = window{}
	}
	sorted := w.sorted[:w.count]
	if w.count == windowSize {
		oldest := slices.Index(sorted, w.samples[windowSize-1])
		sorted = slices.Delete(sorted, oldest, oldest+1)
	}
	at, _ := slices.BinarySearch(sorted, d)
	w.count = len(slices.Insert(sorted, at, d))
	copy(w.samples[1:], w.samples[:])
	w.samples[0], w.updated = d, now
}

// isValid reports whether the window has current samples. The window may be nil.
func (w *window) isValid(now time.Duration) bool {
	return w != nil && w.count > 0 && now-w.updated <= sampleLife
}

// usual returns a response time that about nine in ten requests meet. It ignores one outlier.
func (w *window) usual() time.Duration {
	if w.count < windowSize/2 {
		return w.sorted[w.count-1]
	}
	return w.sorted[w.count-2]
}

func (w *window) median() time.Duration { return w.sorted[(w.count-1)/2] }

// serviceTime estimates the response time without the wait behind this process's other requests.
func (w *window) serviceTime() time.Duration {
	sorted := w.service
	slices.Sort(sorted[:])
	return sorted[evidence/2]
}

// late returns the highest response time t such that at least [evidence] samples took t or longer. At least one of
// those samples must be among the latest [evidence] samples. late returns 0 if the window has too few samples.
func (w *window) late() time.Duration {
	if w.count < evidence {
		return 0
	}
	return min(w.sorted[w.count-evidence], slices.Max(w.samples[:evidence]))
}

// disk holds the measurements of one backend.
type disk struct {
	windows  [kinds]window
	workedAt time.Duration // workedAt is when the disk last completed a request that had to wait.
	probeAt  time.Duration // probeAt is the earliest time for the next probe.
}

// window returns the measurements of one kind. It returns nil if d is nil.
func (d *disk) window(k Kind) *window {
	if d == nil {
		return nil
	}
	return &d.windows[k]
}

// disk returns the measurements of a replica's backend, and creates them if needed.
func (m *Machine) disk(r Replica) *disk {
	p := m.peer(r.Node)
	d := p.disks[r.Backend]
	if d == nil {
		if p.disks == nil || len(p.disks) >= maxDisks {
			p.disks = map[foci.BackendID]*disk{}
		}
		d = new(disk)
		p.disks[r.Backend] = d
	}
	return d
}

// Observe records the response time of a request.
//
// The requests that a slow disk serves are usually canceled, because a hedge has succeeded first. A canceled request is
// recorded as twice the time that it waited, and never as less than the disk's median. The request is ignored if the
// wait was so short that the request may itself have been a hedge. It is also ignored if the disk is already known to
// be much slower than the wait shows.
func (m *Machine) Observe(s Sample, now time.Duration) {
	d := m.disk(s.Replica)
	w, took := d.window(s.Kind), withoutContent(s.Took, s.Bytes)
	pool := &m.pool[s.Kind]
	switch {
	case !s.Unfinished:
		m.budget.earn(s.Bytes)
		if s.Took >= minHedge {
			d.workedAt = now
		}
	case s.Took < minHedge, pool.isValid(now) && took <= pool.median():
		return
	case w.isValid(now) && 2*took <= w.median():
		if w.count > evidence {
			return
		}
		took = w.median()
	default:
		took *= 2
	}
	service := took
	// Only a completed request measures the service time. Cancellations arrive close together, and would make a hung disk look fast.
	if w.isValid(now) && !s.Unfinished {
		service = min(took, withoutContent(now-w.updated, s.Bytes))
	}
	pool.record(w, took, service, now)
}

// IsBusy reports whether a replica's disk has recently completed a request that had to wait. Such a disk is not hung.
// A quick response proves nothing, because it may come from the cache.
func (m *Machine) IsBusy(r Replica, within, now time.Duration) bool {
	p := m.peers[r.Node]
	if p == nil {
		return false
	}
	d := p.disks[r.Backend]
	return d != nil && d.workedAt != 0 && now-d.workedAt <= within
}
