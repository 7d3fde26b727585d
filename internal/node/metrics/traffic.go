package metrics

import "github.com/prometheus/client_golang/prometheus"

// Traffic holds the counters of one user or bucket.
type Traffic struct {
	Name                       string
	Requests                   map[string]int64 // Requests is indexed by the kind of the request.
	ClientErrors, ServerErrors int64
	Received, Sent             int64
}

// trafficSource is a Source that can count the traffic of each user and bucket.
type trafficSource interface {
	Traffic(ofUser, ofBucket func(Traffic))
}

// trafficFamilies holds the metrics of users, or the metrics of buckets.
type trafficFamilies struct{ requests, errors, received, sent *metric }

var userTraffic, bucketTraffic = newTrafficFamilies("user"), newTrafficFamilies("bucket")

func newTrafficFamilies(label string) trafficFamilies {
	name, of := "s3_"+label, " of a "+label+", if `traffic_metrics` is set."
	return trafficFamilies{
		counter(name+"_requests_total", "Requests"+of+" The kind is get, head, put, list, delete or other.", label, "kind"),
		counter(name+"_errors_total", "Failed requests"+of+" The status is 4xx or 5xx.", label, "status"),
		counter(name+"_received_bytes_total", "Bytes in the request bodies"+of, label),
		counter(name+"_sent_bytes_total", "Bytes in the response bodies"+of, label),
	}
}

func (f trafficFamilies) emit(out chan<- prometheus.Metric, t Traffic) {
	for kind, n := range t.Requests {
		f.requests.emit(out, float64(n), t.Name, kind)
	}
	f.errors.emit(out, float64(t.ClientErrors), t.Name, "4xx")
	f.errors.emit(out, float64(t.ServerErrors), t.Name, "5xx")
	f.received.emit(out, float64(t.Received), t.Name)
	f.sent.emit(out, float64(t.Sent), t.Name)
}

func (c collector) traffic(out chan<- prometheus.Metric) {
	if s, ok := c.source.(trafficSource); ok {
		s.Traffic(func(t Traffic) { userTraffic.emit(out, t) }, func(t Traffic) { bucketTraffic.emit(out, t) })
	}
}
