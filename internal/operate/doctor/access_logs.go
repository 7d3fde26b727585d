package doctor

import (
	"fmt"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/s3/accesslog"
)

// CheckedLogs limits how many of the access logs that have not lost a line yet are examined. The limit keeps the
// periodic checks cheap.
const CheckedLogs = 100

// AccessLogs returns the findings for the results of [accesslog.Check].
func AccessLogs(problems []accesslog.Problem, more bool) (found []Finding) {
	for _, p := range problems {
		subject := named(OfBucket, p.Bucket)
		restart := func(flags string) remedy.Step {
			return do("restart the log with %v", run("foci bucket logging %s --user %s", p.Bucket, flags))
		}
		f, owner := New(AccessLogBroken, subject, "requests are not logged: "+display.Text(p.Ended)), word(p.Owner)
		switch {
		case p.Ended == "":
			f = f.qualified("lost lines")
			f.Why = "lines of the log were lost, last at " + p.Gap.Time.UTC().Format(time.RFC3339) + ": " + display.Text(p.Gap.Error)
			f.SetSteps(do("remove the cause; then wait for a day without losses, or %v", restart(owner)))
		case p.Cause == accesslog.Denied:
			f.SetSteps(do("choose a user who may list the bucket and write to bucket %s, and %v", p.TargetBucket, restart("USER")))
		case p.Cause == accesslog.NoTarget:
			f.SetSteps(do("if the target is missing, run %v; then %v", run("foci bucket create %s", p.TargetBucket), restart(owner)))
		case p.Cause == accesslog.Quota:
			lift := run("foci bucket set %s --quota-bytes 0 --quota-objects 0", p.TargetBucket)
			f.SetSteps(do("lift the quota with %v; then %v", lift, restart(owner)), lose("or delete old logs, and then %v", restart(owner)))
		default:
			f.SetSteps(restart("USER --target TARGET"))
		}
		f.addSteps(do("if the log is not needed, run %v", run("foci bucket logging %s --off", p.Bucket)))
		found = append(found, f)
	}
	if more {
		found = append(found, note(AccessLogBroken, Subject{Type: "further buckets"},
			fmt.Sprintf("only the settings of the first %d access logs are checked", CheckedLogs),
			do("no action is needed; any other log is reported when it loses a line")))
	}
	return found
}
