package metrics

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

var (
	backupAge        = gauge("backup_age_seconds", "Time since the newest complete backup of a schedule began, or since the schedule began if it has none. Every node reports all schedules. The manual backups of a repository count as a schedule that has the repository's name.", "name")
	backupLate       = gauge("backup_late", "1 if a schedule's newest backup is older than one and a half intervals and at least a minute overdue, even if the schedule is paused or no node runs it.", "name")
	backupIncomplete = gauge("backup_incomplete", "1 if a schedule's newest backup lacks data, such as a damaged file system.", "name")
	backupDamaged    = gauge("backup_damaged", "1 if backups of a schedule are damaged, or if they or their repository have vanished, until an operator repairs, removes or acknowledges them.", "name")
	backupFailing    = gauge("backup_failing", "1 if a schedule's last run has failed, or could not verify the repository, extend its object locks or remove expired backups.", "name")
)

// RepositorySource is a [JobSource] that can also read the repositories of the manual backups.
type RepositorySource interface {
	Repositories(context.Context) (backupplan.Known, error)
}

func (c collector) backups(out chan<- prometheus.Metric, jobs []job.Status) {
	var known backupplan.Known
	if source, ok := c.source.(RepositorySource); ok {
		known, _, _ = c.repositoryReader.read(source.Repositories) // The metric jobs_readable reports a failure of the same bucket.
	}
	emitBackups(out, jobs, known, time.Now())
}

func emitBackups(out chan<- prometheus.Metric, jobs []job.Status, known backupplan.Known, now time.Time) {
	for _, r := range slices.Concat(backupplan.Reports(jobs, now), known.Reports(now)) {
		backupAge.emit(out, r.Age.Seconds(), r.Name)
		backupLate.emit(out, number(r.Problems[backupplan.Late] != ""), r.Name)
		backupIncomplete.emit(out, number(r.Problems[backupplan.Incomplete] != ""), r.Name)
		backupDamaged.emit(out, number(r.Problems[backupplan.Damaged] != "" || r.State == backupplan.Gone), r.Name)
		backupFailing.emit(out, number(r.Problems[backupplan.Failing] != "" || r.Problems[backupplan.Unlocked] != ""), r.Name)
	}
}
