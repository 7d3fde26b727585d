package doctor

import (
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/remote/job"
)

var noNodeRemedy = do("check that the cluster accepts writes, and look for the job's name in the logs of the nodes")

// Jobs returns the findings for the cluster's jobs, including its backup schedules. A reason can quote a key or a destination's
// response, so the reason is escaped.
func Jobs(all []job.Status) (found []Finding) {
	for i := range all {
		s := &all[i]
		subject, why := named(string(s.Kind), s.Name), display.Text(s.Reason)+"; the lag is "+s.Lag.Round(time.Second).String()
		switch {
		case s.Job.Restored:
			found = append(found, New(JobRestored, subject, why, restoredRemedy(s)...))
		case s.Kind == job.Backup:
			found = append(found, backupFindings(s, time.Now())...)
		case s.Health != job.Stuck:
			found = append(found, lapsedJob(s)...)
		default:
			f := New(JobStuck, subject, why, do("see %v and fix the cause; the job retries by itself", see("foci jobs show %s", word(s.Name))))
			if s.Node == "" {
				f.SetSteps(noNodeRemedy)
			}
			f.MayNameObjects = true
			found = append(found, f)
		}
	}
	return found
}

func restoredRemedy(s *job.Status) remedy.Steps {
	name := word(s.Name)
	remove := do("or run %v", run("foci jobs rm %s", name))
	if s.Kind == job.Mirror && !s.Job.Failback.Complete {
		return remedy.Steps{
			do("the destination may have the only copy of newer data; once the original cluster is gone, run %v, fetch that data with %v, and continue with %v",
				DeclareGone, run("foci mirror failback %s", name), run("foci mirror resume %s", name)),
			remove,
		}
	}
	return remedy.Steps{
		do("once the original cluster is gone for good, run %v", DeclareGone),
		do("if the job stays paused, run %v", run("foci jobs resume %s", name)),
		remove,
	}
}
