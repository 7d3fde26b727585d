package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/base/audit"
)

// auditSource is a Source that may have an audit log.
type auditSource interface{ Audit() *audit.Log }

var (
	auditWritten = counter("audit_written_total", "Lines that were written to the audit log. The file is changes, denied, shares or sessions.", "file")
	auditWaiting = gauge("audit_waiting", "Lines of the audit log that wait in memory for the disk.", "file")
	auditDropped = counter("audit_dropped_total", "Lines of the audit log that were dropped because the disk was full, hung or too slow.", "file")
)

func (c collector) audit(out chan<- prometheus.Metric) {
	var changes, denied, shares, sessions audit.Counts
	if s, ok := c.source.(auditSource); ok {
		changes, denied, shares = s.Audit().Counts()
		sessions = s.Audit().SessionCounts()
	}
	for file, n := range map[string]audit.Counts{"changes": changes, "denied": denied, "shares": shares, "sessions": sessions} {
		auditWritten.emit(out, float64(n.Written), file)
		auditWaiting.emit(out, float64(n.Waiting), file)
		auditDropped.emit(out, float64(n.Dropped), file)
	}
}

// AuditTo records the requests that lack the token in an audit log. Call it before [Serve].
func (t *Token) AuditTo(log *audit.Log) { t.audit = log }
