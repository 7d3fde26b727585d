package doctor

import (
	"fmt"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/s3/accesslog"
)

// AccessLog is the kind of finding for a bucket whose access log has ended or has lost lines.
const AccessLog Kind = "access log"

// CheckedLogs is the number of access logs that are examined before they have lost a line. The limit keeps the periodic
// checks cheap.
const CheckedLogs = 100

// AccessLogs returns the findings for the results of [accesslog.Check].
func AccessLogs(problems []accesslog.Problem, more bool) (found []Finding) {
	for _, p := range problems {
		f := Finding{Kind: AccessLog, Thing: "bucket " + p.Bucket, Why: "requests are not logged: " + display.Text(p.Ended)}
		restart := "restart the log with foci bucket logging " + p.Bucket + " --user "
		owner := shellWord(p.Owner)
		switch {
		case p.Ended == "":
			f.Thing += " (lost lines)"
			f.Why = "lines of the log were lost, last at " + p.Gap.Time.UTC().Format(time.RFC3339) + ": " + display.Text(p.Gap.Error)
			f.Remedy = "remove the cause; then wait for a day without losses, or " + restart + owner
		case p.Cause == accesslog.Denied:
			f.Remedy = "choose a user who may list the bucket and write to bucket " + p.TargetBucket + ", and " + restart + "USER"
		case p.Cause == accesslog.NoTarget:
			f.Remedy = "if the target is missing, run foci bucket create " + p.TargetBucket + "; then " + restart + owner
		case p.Cause == accesslog.Quota:
			f.Remedy = "delete old logs, or lift the quota with foci bucket set " + p.TargetBucket + " --quota-bytes 0 --quota-objects 0; then " + restart + owner
		default:
			f.Remedy = restart + "USER --target TARGET"
		}
		f.Remedy += "; if the log is not needed, run foci bucket logging " + p.Bucket + " --off"
		found = append(found, f)
	}
	if more {
		found = append(found, Finding{
			Kind: AccessLog, Thing: "further buckets", Note: true,
			Why:    fmt.Sprintf("only the first %d access logs are checked before they lose lines", CheckedLogs),
			Remedy: "no action is needed; any other log is reported when it loses a line",
		})
	}
	return found
}
