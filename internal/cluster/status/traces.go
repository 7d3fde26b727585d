package status

import (
	"fmt"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
)

// maxSteps is the total number of steps that a process keeps across all traces.
const maxSteps = 4096

// Traces holds the last steps that a process has recorded. The zero value is ready for use.
type Traces struct {
	mu   sync.Mutex
	ring []report.TraceStep // guarded by mu
	next int                // guarded by mu; the oldest step, once the ring is full
}

// Note records a step.
func (t *Traces) Note(id foci.TraceID, format string, args ...any) {
	s := report.TraceStep{Trace: id, At: time.Now(), What: fmt.Sprintf(format, args...)}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.ring) < maxSteps {
		t.ring = append(t.ring, s)
		return
	}
	t.ring[t.next] = s
	t.next = (t.next + 1) % maxSteps
}

// Of returns the recorded steps of one trace, oldest first.
func (t *Traces) Of(id foci.TraceID) []report.TraceStep {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found []report.TraceStep
	for i := range t.ring {
		if s := &t.ring[(t.next+i)%len(t.ring)]; s.Trace.Same(id) {
			found = append(found, *s)
		}
	}
	return found
}
