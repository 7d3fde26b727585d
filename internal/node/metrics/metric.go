package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/base/latency"
)

// metric is a Prometheus metric family.
type metric struct {
	name   string
	help   string
	kind   prometheus.ValueType
	labels []string
	desc   *prometheus.Desc
}

// all lists a node's metric families, and ofMounts lists a mount's families. Both follow the order of the
// documentation.
var all, ofMounts []*metric

func family(kind prometheus.ValueType, name, help string, labels ...string) *metric {
	m := &metric{name: "foci_" + name, help: help, kind: kind, labels: labels}
	m.desc = prometheus.NewDesc(m.name, help, labels, nil)
	if strings.HasPrefix(name, "mount_") {
		ofMounts = append(ofMounts, m)
	} else {
		all = append(all, m)
	}
	return m
}

func gauge(name, help string, labels ...string) *metric {
	return family(prometheus.GaugeValue, name, help, labels...)
}

func counter(name, help string, labels ...string) *metric {
	return family(prometheus.CounterValue, name, help, labels...)
}

// histogram declares a family of durations recorded by package latency.
func histogram(name, help string, labels ...string) *metric {
	return family(prometheus.UntypedValue, name, help, labels...)
}

// emitCounts sends a histogram.
func (m *metric) emitCounts(out chan<- prometheus.Metric, c *latency.Counts, labels ...string) {
	below, n := make(map[float64]uint64, len(latency.Bounds)), uint64(0)
	for i, bound := range latency.Bounds {
		if i < len(c.Buckets) { // The zero Counts has no buckets.
			n += c.Buckets[i]
		}
		below[bound.Seconds()] = n
	}
	out <- prometheus.MustNewConstHistogram(m.desc, c.Total(), c.Sum.Seconds(), below, labels...)
}

// emit sends one value.
func (m *metric) emit(out chan<- prometheus.Metric, v float64, labels ...string) {
	out <- prometheus.MustNewConstMetric(m.desc, m.kind, v, labels...)
}
