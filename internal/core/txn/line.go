package txn

import (
	"slices"
	"time"
)

// Line schedules the chunks of all uploads in a process. It limits how many chunks are in
// flight, and gives a free slot to the upload with the earliest [Place.Since]. Uploads
// therefore finish one after another, and an interrupted batch leaves few orphaned chunks.
//
// The line holds chunks back only while other chunks are being stored. When no chunk has been stored for
// [LinePatience], every waiting chunk is sent and is bounded only by its own timeout. Chunks that cannot reach a quorum
// therefore delay the other chunks only briefly.
//
// A Line does no I/O and has no clock. The caller calls Join before it sends a chunk, Leave when
// the chunk has ended or stops waiting, and Tick at the time that Due returns. The zero value is an
// empty line.
type Line struct {
	limit   int
	running int
	round   uint64        // round counts how often Tick has exempted the running chunks from the limit.
	moved   time.Duration // moved is when a chunk was last stored, or the line was last empty.
	waiting []*Place      // waiting is sorted by Since.
}

// LinePatience is how long a [Line] holds chunks back while none is stored.
const LinePatience = 5 * time.Second

// Place is one chunk in a [Line].
type Place struct {
	Since time.Duration // Since is when the chunk's upload last joined the end of the line. Chunks with an earlier time are sent first.
	Ref   any           // Ref is for the caller's use.

	round   uint64
	counted bool
}

// Join reports whether a chunk may be sent immediately. If not, a later call of Leave or Tick returns the chunk. The
// limit argument is the number of chunks that may run at a time.
func (l *Line) Join(now time.Duration, p *Place, limit int) bool {
	l.limit = limit
	if l.running == 0 {
		l.moved = now
	}
	if len(l.waiting) == 0 && l.running < limit {
		l.run(p)
		return true
	}
	at := len(l.waiting)
	for at > 0 && l.waiting[at-1].Since > p.Since {
		at--
	}
	l.waiting = slices.Insert(l.waiting, at, p)
	return false
}

// Leave removes a chunk, and returns the chunks that may be sent in its place.
func (l *Line) Leave(now time.Duration, p *Place, stored bool) (next []*Place) {
	if stored {
		l.moved = now
	}
	if p.counted && p.round == l.round {
		l.running--
	} else if at := slices.Index(l.waiting, p); at >= 0 {
		l.waiting = slices.Delete(l.waiting, at, at+1)
	}
	p.counted = false
	for len(l.waiting) > 0 && l.running < l.limit {
		l.run(l.waiting[0])
		next = append(next, l.waiting[0])
		l.waiting = slices.Delete(l.waiting, 0, 1)
	}
	return next
}

// Due returns when Tick must be called. The result applies only while chunks are waiting.
func (l *Line) Due() time.Duration { return l.moved + LinePatience }

// Tick returns all waiting chunks if none has been stored for LinePatience. After that, neither the
// returned chunks nor the chunks that were already running count against the limit.
func (l *Line) Tick(now time.Duration) (next []*Place) {
	if now < l.Due() {
		return nil
	}
	next, l.waiting = l.waiting, nil
	l.running, l.moved = 0, now
	l.round++
	return next
}

func (l *Line) run(p *Place) {
	l.running++
	p.round, p.counted = l.round, true
}
