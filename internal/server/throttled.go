package server

import (
	"maps"
	"sync"

	"github.com/foci-store/foci/internal/node/metrics"
)

// throttleCounts counts the S3 requests that rate limits have refused. The zero value is ready for use.
type throttleCounts struct {
	mu     sync.Mutex
	counts map[metrics.S3Limit]uint64
}

func (t *throttleCounts) add(kind, unit string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[metrics.S3Limit]uint64{}
	}
	t.counts[metrics.S3Limit{Kind: kind, Unit: unit}]++
}

// S3Throttled implements metrics.S3ThrottleSource.
func (m *instrumentedNode) S3Throttled() map[metrics.S3Limit]uint64 {
	m.throttled.mu.Lock()
	defer m.throttled.mu.Unlock()
	return maps.Clone(m.throttled.counts)
}
