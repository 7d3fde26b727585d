package topology

import (
	"time"

	"github.com/foci-store/foci"
)

// These constants are the assumed transfer rates of one backend, per second, when there is no
// running move to measure.
const (
	assumedBytesPerSecond   = 32 << 20
	assumedObjectsPerSecond = 2000
)

// EstimateDuration estimates the duration of a plan from the backend that receives the most data. If moves are
// running, it uses the rate of the fastest.
func EstimateDuration(l *LayoutStatus, p *LayoutPlan) time.Duration {
	objects, bytes := map[foci.BackendID]float64{}, map[foci.BackendID]float64{}
	for _, t := range p.Transfers {
		objects[t.To] += float64(t.Objects)
		bytes[t.To] += float64(t.Bytes)
	}
	rate := 0.0
	for _, m := range l.Moves {
		if age := time.Since(m.Began); !m.Began.IsZero() && age > time.Second {
			rate = max(rate, float64(m.Objects)/age.Seconds())
		}
	}
	longest := 1.0
	if p.Impact != nil && p.Impact.Planned != nil {
		for _, c := range p.Impact.Copies {
			longest = max(longest, float64(c.Bytes)/assumedBytesPerSecond)
		}
	}
	for to := range objects {
		if rate > 0 {
			longest = max(longest, objects[to]/rate)
		} else {
			longest = max(longest, objects[to]/assumedObjectsPerSecond, bytes[to]/assumedBytesPerSecond)
		}
	}
	return time.Duration(longest) * time.Second
}
