package doctor

import (
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

var backupCodes = map[backupplan.State]Code{
	backupplan.Gone: BackupVanished, backupplan.Late: BackupLate, backupplan.Incomplete: BackupIncomplete,
	backupplan.Damaged: BackupDamaged, backupplan.Failing: BackupFailing, backupplan.Unlocked: BackupUnlocked,
	backupplan.Unsafe: BackupUnsafe,
}

func backupFinding(subject Subject, r *backupplan.Report, state backupplan.State, steps remedy.Steps) Finding {
	why := display.Text(r.Problems[state])
	if state == backupplan.Failing {
		why = "the last run has failed: " + why
	}
	f := New(backupCodes[state], subject, why, steps...)
	if state == backupplan.Unsafe { // The owner may copy the repository elsewhere.
		f.Risks = []Risk{riskUnsafeBackup.of(r.Name)}
	}
	return f.qualified(string(state))
}

// backupFindings returns one finding for each problem of a schedule.
func backupFindings(s *job.Status, now time.Time) (found []Finding) {
	r, subject := backupplan.ReportOf(s, now), named("schedule", s.Name)
	for _, state := range backupplan.ProblemStates {
		if r.Problems[state] != "" {
			f := backupFinding(subject, &r, state, scheduleRemedy(s, &r, state))
			f.MayNameObjects = state != backupplan.Late && state != backupplan.Gone && state != backupplan.Unsafe
			found = append(found, f)
		}
	}
	found = append(found, neverRemovedNote(&r, subject)...)
	name := word(s.Name)
	replace := do("run %v and %v, with a new location, and with the schedule's former options except --plain",
		run("foci backups schedule rm %s", name), run("foci backups schedule add %s LOCATION", name))
	return append(found, plainNote(&r, subject, replace)...)
}

func scheduleRemedy(s *job.Status, r *backupplan.Report, state backupplan.State) remedy.Steps {
	name := word(s.Name)
	runNow := run("foci backups schedule run %s", name)
	retry := do("see %v and fix the cause; then try again with %v", see("foci jobs show %s", name), runNow)
	switch {
	case state == backupplan.Gone:
		return vanishedRemedy(r)
	case state == backupplan.Damaged:
		return remedy.Steps{
			do("find out what deletes or changes files at the store, such as a lifecycle rule; see %v for the remaining backups", see("foci backups ls %s", word(r.Repository))),
			do("if you can put the files back, do so and check them with %v", runNow),
			lose("otherwise accept the loss with %v; until then, a vanished backup keeps the schedule from freeing space", run("foci backups schedule acknowledge %s", name)),
		}
	case state == backupplan.Unsafe:
		return remedy.Only("run %v and %v, with a location on a separate disk or in an S3 store",
			run("foci backups schedule rm %s", name), run("foci backups schedule add %s LOCATION", name))
	case state == backupplan.Incomplete:
		return append(incompleteRemedy(do("try again with %v", runNow)), do("or select only the other buckets"))
	case state == backupplan.Unlocked:
		return remedy.Steps{do("%s; then run %v", lockRemedy(r), runNow)}
	case s.Health == job.Paused:
		return remedy.Only("continue with %v", run("foci backups schedule resume %s", name))
	case s.Node == "" && r.Machine != "":
		return remedy.Steps{
			do("start machine %s", display.Text(r.Machine)),
			do("or move its backup disk to another machine, and run %v", run("foci backups schedule set %s --machine NAME", name)),
		}
	case s.Node == "":
		return remedy.Steps{noNodeRemedy}
	case state == backupplan.Failing && backupplan.ParseMemo(s.State.Memo).Damaged > 0:
		return remedy.Steps{lose("if a backup's list of files cannot be read, remove that backup with %v", run("foci backups rm %s ID", word(r.Repository))), retry}
	}
	return remedy.Steps{retry}
}

// incompleteRemedy returns the remedy for a backup that lacks data. Giving up an object is the last step, because the
// object may become readable again when a disk or a master key returns.
func incompleteRemedy(repeat remedy.Step) remedy.Steps {
	return remedy.Steps{
		do("fix the cause, such as a missing disk, a missing master key or a damaged file system; then %v", repeat),
		lose("if the finding names a lost object, restore, overwrite or delete the object; then %v", repeat),
	}
}

func forget(r *backupplan.Report) remedy.Command {
	return remedy.Command(backupplan.ForgetCommand(r.Repository))
}

func vanishedRemedy(r *backupplan.Report) remedy.Steps {
	first := "find out what has emptied " + display.Text(r.Repository) + ", put its files back"
	if r.Machine != "" {
		first = "mount the disk that has " + display.Text(r.Place())
	}
	repair := do("%s, and repeat the backup", first)
	if r.Machine == "" {
		repair = do("%s, and repeat the backup; in a bucket with versioning, foci backups ls shows how to read the earlier state", first)
	}
	return remedy.Steps{repair, lose("if the repository is gone for good, run %v", forget(r))}
}

// lockRemedy says how to end the state [backupplan.Unlocked].
func lockRemedy(r *backupplan.Report) string {
	if r.Problems[backupplan.Unlocked] == backupplan.DefaultRemoved {
		return "at the store, set the bucket's default retention again, unless you have removed it on purpose"
	}
	return "at the store, give the key pair the rights s3:GetBucketObjectLockConfiguration, s3:GetObjectRetention and s3:PutObjectRetention"
}

// neverRemovedNote returns a note if the store of a repository refuses deletions.
func neverRemovedNote(r *backupplan.Report, subject Subject) []Finding {
	if !r.MayNotDelete {
		return nil
	}
	step := do("to free space, remove old backups from time to time with foci backups rm and a key pair that may delete, or give this key pair the right s3:DeleteObject")
	return []Finding{note(BackupNeverRemoved, subject, backupplan.NeverRemoved, step).qualified("never pruned")}
}

// plainNote returns a note if a repository is not encrypted.
func plainNote(r *backupplan.Report, subject Subject, then remedy.Step) []Finding {
	if !r.IsPlain() {
		return nil
	}
	why := "anybody who can read " + display.Text(r.Repository) + " can read the backups, and a restore also needs your copy of the cluster key"
	step := do("to encrypt future backups, see %v for the steps that confirm the recovery key, and then %v", see("foci recovery-key show"), then)
	return []Finding{note(BackupPlain, subject, why, step).qualified("not encrypted")}
}

// RecoveryKey returns a note if the cluster's recovery key is not post-quantum. The argument may be nil.
func RecoveryKey(r *layout.Recovery) []Finding {
	if r == nil || recoverykey.IsPostQuantum(r.Recipient) {
		return nil
	}
	const why = "the key uses X25519, so a future quantum computer could open the backups with the public half, which every client can read"
	step := do("on a node, run %v, save the new key, and run %v; the old key still opens the existing repositories, so then back up to a new location",
		run("foci recovery-key create --replace"), run("foci recovery-key confirm"))
	return []Finding{note(RecoveryKeyClassic, Subject{Type: "recovery key"}, why, step)}
}

// ManualBackups returns the findings for the repositories to which foci backups create writes.
func ManualBackups(known backupplan.Known, now time.Time) (found []Finding) {
	for _, r := range known.Reports(now) {
		location, subject := word(r.Repository), named("repository", display.Text(r.Name))
		retire := do("if you no longer use the repository, run %v", forget(&r))
		remedies := map[backupplan.State]remedy.Steps{
			backupplan.Gone:       vanishedRemedy(&r),
			backupplan.Late:       {do("check the cron line or timer that makes the backups"), retire},
			backupplan.Incomplete: incompleteRemedy(do("repeat the backup")),
			backupplan.Damaged: {
				lose("check the disk or the store, and see %v for the remaining backups; remove the damaged backups with %v, and repeat the backup",
					see("foci backups ls %s", location), run("foci backups rm %s ID", location)),
				lose("or accept the loss with %v", forget(&r)),
			},
			backupplan.Unsafe:   {do("back up to a separate disk or an S3 store with %v, and run %v", run("foci backups create LOCATION"), forget(&r))},
			backupplan.Unlocked: {do("%s; then repeat the backup", lockRemedy(&r))},
			backupplan.Failing:  {do("fix the cause, and repeat the backup"), retire},
		}
		for _, state := range backupplan.ProblemStates {
			if r.Problems[state] != "" {
				f := backupFinding(subject, &r, state, remedies[state])
				f.MayNameObjects = state != backupplan.Gone && state != backupplan.Unsafe
				found = append(found, f)
			}
		}
		found = append(found, neverRemovedNote(&r, subject)...)
		found = append(found, plainNote(&r, subject, do("back up to a new location with %v, and run %v", run("foci backups create LOCATION"), forget(&r)))...)
	}
	return found
}
