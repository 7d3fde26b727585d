package server

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/doctor"
)

// findingsWait limits each of the two rounds of requests in a check.
const findingsWait = 10 * time.Second

// Findings implements metrics.FindingSource. Only the keepers check, because a check sends requests to every node.
func (m *instrumentedNode) Findings(ctx context.Context) (map[string]int, error) {
	if l := m.Layout(); l == nil || !slices.Contains(l.KeeperIDs(), m.ID()) {
		return nil, nil
	}
	o, err := doctor.Observe(ctx, client.Hosted(m.Peer()), doctor.Options{Wait: findingsWait})
	if err != nil {
		return map[string]int{"unchecked": 1}, nil // Without a metric value, no alert would report the failed check.
	}
	d := o.Diagnose()
	counts := map[string]int{string(doctor.Outage): 0, "unchecked": len(d.Skipped)}
	for _, f := range d.Findings {
		counts[string(f.Kind)]++
	}
	if o.Summarize(&d).Health == doctor.HealthCritical {
		counts[string(doctor.Outage)] = 1
	}
	return counts, nil
}
