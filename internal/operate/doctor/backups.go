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
			remedy = "find out what deletes or changes files at the store, such as a lifecycle rule; see foci backups ls " + shellWord(r.Repository) +
				" for the remaining backups; if you can put the files back, do so and check them with foci backups schedule run " + name +
				"; otherwise accept the loss with foci backups schedule acknowledge " + name + "; until then, a vanished backup keeps the schedule from freeing space"
		case state == backupplan.Incomplete:
			remedy = "restore, overwrite or delete the object that is named, repair the file system that is named, or select only the other buckets; " + retry
		case s.Health == job.Paused:
			remedy = "continue with foci backups schedule resume " + name
		case s.Node == "":
			remedy = noNodeRemedy
		case state == backupplan.Failing && backupplan.ParseMemo(s.State.Memo).Damaged > 0:
			remedy = "if a backup's list of files cannot be read, remove that backup with foci backups rm " + shellWord(r.Repository) + " ID; " + retry
		}
		found = append(found, Finding{
			Kind: Backup, Thing: "schedule " + s.Name + " (" + string(state) + ")",
			Why:    display.Text(reason),
			Remedy: remedy, MayNameObjects: state != backupplan.Late,
		})
	}
	return found
}
