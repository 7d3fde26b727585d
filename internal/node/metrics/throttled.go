package metrics

import "github.com/prometheus/client_golang/prometheus"

// S3ThrottleSource is a Source for a process that applies rate limits to S3 clients.
type S3ThrottleSource interface {
	S3Throttled() map[S3Limit]uint64
}

// S3Limit identifies a class of rate limits.
type S3Limit struct {
	Kind string // Kind is "user", "role" or "bucket".
	Unit string // Unit is "requests" or "bytes".
}

var s3Throttled = counter("s3_throttled_total", "S3 requests that a rate limit has refused. The kind is user, role or bucket, and the unit is requests or bytes.", "kind", "unit")

func (c collector) throttled(out chan<- prometheus.Metric) {
	if s, ok := c.source.(S3ThrottleSource); ok {
		for limit, n := range s.S3Throttled() {
			s3Throttled.emit(out, float64(n), limit.Kind, limit.Unit)
		}
	}
}
