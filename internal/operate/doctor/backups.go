package doctor

import (
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

// Backup is the kind of finding for a schedule whose backups are late, incomplete, damaged or failing.
const Backup Kind = "backup"

// backupFindings returns one finding for each problem of a schedule. The subject names the problem, so that a new
// problem is a new finding.
func backupFindings(s *job.Status, now time.Time) (found []Finding) {
	r, name := backupplan.ReportOf(s, now), shellWord(s.Name)
	retry := "see foci jobs show " + name + " and fix the cause; then try again with foci backups schedule run " + name
	for _, state := range []backupplan.State{backupplan.Late, backupplan.Incomplete, backupplan.Damaged, backupplan.Failing} {
		reason, remedy := r.Problems[state], retry
		switch {
		case reason == "":
			continue
		case state == backupplan.Damaged:
			remedy = "check the store; see foci backups ls " + shellWord(r.Repository) + " for the damaged backups; later backups do not use the damaged files"
		case state == backupplan.Incomplete:
			remedy = "restore, overwrite or delete the object that is named, repair the file system that is named, or select only the other buckets; " + retry
		case s.Health == job.Paused:
			remedy = "continue with foci backups schedule resume " + name
		case s.Node == "":
			remedy = noNodeRemedy
		}
		found = append(found, Finding{
			Kind: Backup, Thing: "schedule " + s.Name + " (" + string(state) + ")",
			Why:    display.Text(reason),
			Remedy: remedy,
		})
	}
	return found
}
