package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
)

// accessLogSource is a Source whose S3 gateway delivers access logs.
type accessLogSource interface {
	// AccessLogLines returns the number of lines in each state. The lost lines are indexed by their cause.
	AccessLogLines() (delivered, waiting int64, lost map[string]int64)
}

var (
	accessLogDelivered = counter("s3_access_log_delivered_total", "Lines of S3 access logs that were stored in their target buckets.")
	accessLogWaiting   = gauge("s3_access_log_waiting", "Lines of S3 access logs that wait in memory for their delivery.")
	accessLogLost      = counter("s3_access_log_lost_total", "Lines of S3 access logs that were lost. The cause is denied, no_target, quota, overflow, failed or unknown_setting.", "cause")
)

func (c collector) accessLogs(out chan<- prometheus.Metric) {
	s, ok := c.source.(accessLogSource)
	if !ok {
		return
	}
	delivered, waiting, lost := s.AccessLogLines()
	accessLogDelivered.emit(out, float64(delivered))
	accessLogWaiting.emit(out, float64(waiting))
	for cause, n := range lost {
		accessLogLost.emit(out, float64(n), cause)
	}
}
