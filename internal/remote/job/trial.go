package job

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/table"
)

// A restored cluster is a *trial* until its owner declares that the original cluster is gone. The original may still
// run, and a trial must not harm it:
//
//  1. No restored job runs, and no other job starts with a destination that the original may use. The store checks this
//     rule at each change of the definitions, so the rule holds for every interface.
//  2. No node renews a credential of the original's key, because the original would refuse the renewed file.

// TrialRecord exists while the cluster is a trial. Backups leave out its bucket, so each restore starts its own trial.
var TrialRecord = foci.Name{Bucket: Bucket, Key: "trial"}

// Trial is the content of [TrialRecord].
type Trial struct {
	// Saved is when the restored backup began. Restored is when the restore ended.
	Saved    time.Time `json:"saved"`
	Restored time.Time `json:"restored"`
	// OldCredentials reports that the nodes accept the credentials of the original's key.
	OldCredentials bool `json:"old_credentials,omitempty"`
}

// fixTrial is the remedy for an action that a trial refuses.
const fixTrial = "once the original cluster is gone for good, run foci confirm-restore --original-gone"

func (s Store) trials() table.Table[Trial] {
	t := table.New[Trial](s.Session, Bucket, "")
	t.IgnoreDamage, t.RetryUnknown = true, true // A damaged record still marks a trial, and can be removed.
	return t
}

// Trial returns the cluster's trial, or nil if the cluster is no trial.
func (s Store) Trial(ctx context.Context) (*Trial, error) {
	t, version, err := s.trials().Get(ctx, TrialRecord.Key)
	if version.IsZero() {
		return nil, err
	}
	return &t, err
}

// BeginTrial makes the cluster a trial. Call it before the restored jobs are stored.
func (s Store) BeginTrial(ctx context.Context, t Trial) error {
	return s.trials().Update(ctx, TrialRecord.Key, func(stored *Trial, _ foci.Version) (table.Action, error) {
		*stored = t
		return table.Put, nil
	})
}

// NoteOldCredentials sets [Trial.OldCredentials]. It does nothing unless the cluster is a trial.
func (s Store) NoteOldCredentials(ctx context.Context, areAccepted bool) error {
	return s.trials().Update(ctx, TrialRecord.Key, func(t *Trial, version foci.Version) (table.Action, error) {
		if version.IsZero() || t.OldCredentials == areAccepted {
			return table.Keep, nil
		}
		t.OldCredentials = areAccepted
		return table.Put, nil
	})
}

// EndTrial records the declaration that the original cluster is gone. It resumes no job.
func (s Store) EndTrial(ctx context.Context) error { return s.trials().Delete(ctx, TrialRecord.Key) }

// CheckTakeover returns nil if the cluster may renew the credentials of the original's key.
func (s Store) CheckTakeover(ctx context.Context) error {
	if t, err := s.Trial(ctx); t == nil {
		return err
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Fix: fixTrial,
		Msg: "this cluster is a trial restore, and the original cluster would refuse a renewed credential",
	}
}

// CheckMayRun fails with PreconditionFailed if the cluster is a trial, and the job could write to a destination of the
// original cluster.
func (s Store) CheckMayRun(ctx context.Context, j *Job) error {
	if !j.Restored && !j.NeedsDestination() {
		return nil
	}
	t, err := s.Trial(ctx)
	if t == nil {
		return err
	}
	refusal := &foci.Error{
		Kind: foci.PreconditionFailed, Where: "job " + j.Name, Fix: fixTrial,
		Msg: "this cluster is a trial restore, and the original cluster may still run the same job",
	}
	if j.Restored {
		return refusal
	}
	d, err := destination.NewStore(s.Session).Get(ctx, j.Destination)
	if err != nil || !t.Restored.IsZero() && d.Created.After(t.Restored) {
		return err
	}
	refusal.Msg = "this cluster is a trial restore, and the original cluster may still use destination " + d.Name
	refusal.Fix = "add another destination for the trial; or, " + fixTrial
	return refusal
}

// checkStarted calls [Store.CheckMayRun] for each job that a change of the definitions starts, or points at another
// destination.
func (s Store) checkStarted(ctx context.Context, before, after []Job) error {
	for _, j := range after {
		i := slices.IndexFunc(before, func(old Job) bool { return old.ID == j.ID })
		if j.Paused || i >= 0 && !before[i].Paused && before[i].Destination == j.Destination {
			continue
		}
		j.Restored = i >= 0 && before[i].Restored // Resuming clears the flag.
		if err := s.CheckMayRun(ctx, &j); err != nil {
			return err
		}
	}
	return nil
}
