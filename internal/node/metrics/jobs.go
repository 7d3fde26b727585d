package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/remote/job"
)

// JobSource is a Source that can read the status of the cluster's jobs. Every node reports all jobs, so that a job's
// series continue while no node runs the job.
type JobSource interface {
	Jobs(context.Context) ([]job.Status, error)
}

const jobsTimeout = 2 * time.Second

// The label is not called "job", because Prometheus uses that name for the scrape configuration.
var (
	jobsReadable = gauge("jobs_readable", "1 if this node could read the status of the cluster's mirrors and notification rules. While it is 0, the other job metrics are absent.")
	jobInfo      = gauge("job_info", "Always 1. The labels describe a mirror or a notification rule. Every node reports all jobs of the cluster.", "name", "kind", "bucket", "destination")
	jobLag       = gauge("job_lag_seconds", "Age of the oldest change that may not have arrived at a job's destination. It also grows while the job is paused or no node runs it.", "name")
	jobInterval  = gauge("job_interval_seconds", "Time between two rounds of a file system mirror, which is part of its normal lag. 0 for other jobs.", "name")
	jobRunning   = gauge("job_running", "1 while some node runs a job.", "name")
	jobPaused    = gauge("job_paused", "1 while a job is paused.", "name")
	jobStuck     = gauge("job_stuck", "1 if a job has been failing or without progress for five minutes, or without a node for one minute.", "name")
	jobPending   = gauge("job_pending_keys", "Keys that a job has read and not yet delivered. The rest of a long backlog is not counted.", "name")
	jobFailing   = gauge("job_failing_keys", "Keys that a job's destination refuses. foci jobs show lists the reasons.", "name")
	jobDelivered = counter("job_deliveries_total", "Deliveries that a job's destination has acknowledged. A delivery covers one key, or one round of a file system.", "name")
	jobErrors    = counter("job_errors_total", "Deliveries of a job that have failed.", "name")
	jobGaps      = counter("job_gaps_total", "Gaps in a job's change feed. A gap causes a comparison for a mirror, and a gap event for a notification rule.", "name")
)

func (c collector) jobs(out chan<- prometheus.Metric) {
	source, ok := c.source.(JobSource)
	if !ok {
		return
	}
	all, age, readable := c.jobReader.read(source.Jobs)
	jobsReadable.emit(out, number(readable))
	c.backups(out, all)
	for i := range all {
		s := &all[i]
		jobInfo.emit(out, 1, s.Name, string(s.Kind), s.Bucket, s.Destination)
		jobLag.emit(out, (s.Lag + age).Seconds(), s.Name)
		jobInterval.emit(out, s.Job.Interval.Seconds(), s.Name)
		jobRunning.emit(out, number(s.Node != ""), s.Name)
		jobPaused.emit(out, number(s.Health == job.Paused), s.Name)
		jobStuck.emit(out, number(s.Health == job.Stuck), s.Name)
		jobPending.emit(out, float64(s.Pending), s.Name)
		jobFailing.emit(out, float64(s.Failing), s.Name)
		jobDelivered.emit(out, float64(s.Delivered), s.Name)
		jobErrors.emit(out, float64(s.Errors), s.Name)
		jobGaps.emit(out, float64(s.Gaps), s.Name)
	}
}
