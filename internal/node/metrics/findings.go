package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// FindingSource is a Source that can run the checks of foci status.
type FindingSource interface {
	// Findings counts the cluster's findings by kind. It returns nil on a node that leaves the checks to other nodes.
	Findings(context.Context) (map[string]int, error)
}

const (
	findingsTimeout  = 30 * time.Second
	findingsInterval = 20 * time.Second
)

var findings = gauge("findings", "Findings of foci status in the whole cluster, without the notes. Only the keepers report this metric. "+
	"The kind outage is 1 while some reads or writes fail, and the kind unchecked counts the checks that did not finish. Other kinds are absent while they have no finding.", "kind")

func (c collector) findings(out chan<- prometheus.Metric) {
	source, ok := c.source.(FindingSource)
	if !ok {
		return
	}
	counts, _, _ := c.findingReader.read(source.Findings)
	for kind, n := range counts {
		findings.emit(out, float64(n), kind)
	}
}
