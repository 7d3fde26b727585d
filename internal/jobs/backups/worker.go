package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/s3/restoring"
)

// maxText limits a text in the memo, in bytes.
const maxText = 500

// Open is the [runner.Open] of backup schedules. Each round connects by itself, so that every failure counts as an attempt.
func Open(_ context.Context, env runner.Env) (runner.Worker, error) {
	spec, _ := backupplan.SpecOf(&env.Job) // Sync reports invalid settings.
	return worker{env, spec}, nil
}

type worker struct {
	env  runner.Env
	spec backupplan.Spec
}

func (worker) Close() error { return nil }

// Pause implements [runner.Timed].
func (w worker) Pause(began time.Time) time.Duration { return w.spec.Pause(began, w.env.Job.Interval) }

// Sync runs one round, and returns the time at which its backup began.
func (w worker) Sync(ctx context.Context) (time.Time, error) {
	spec, err := backupplan.SpecOf(&w.env.Job)
	if err != nil {
		return time.Time{}, err
	}
	all := destination.OnNode(w.env.Client.Session(client.SessionOptions{}), w.env.Keys)
	store, err := connect(ctx, all, &w.env.Job, &spec)
	if err != nil {
		return time.Time{}, err
	}
	defer store.S3.Close()
	return runRound(ctx, w.env, spec, store)
}

// round is one run of a schedule; see the package comment.
type round struct {
	env   runner.Env
	spec  backupplan.Spec
	store *watchedStore
	memo  backupplan.Memo
}

func runRound(ctx context.Context, env runner.Env, spec backupplan.Spec, store repo.Store) (time.Time, error) {
	r := &round{env: env, spec: spec, store: &watchedStore{Store: store}, memo: backupplan.MemoOf(&env.Job, env.Memo())}
	r.spec.Parallel = cmp.Or(spec.Parallel, backupplan.DefaultParallel)
	defer r.store.watch(ctx, env.Report)()
	if err := r.backUp(ctx); err != nil {
		if ctx.Err() == nil && foci.KindOf(err) != foci.Canceled {
			r.pruneAfterFailure(ctx)
		}
		return time.Time{}, err
	}
	verifyErr := r.verify(ctx)
	pruneErr := r.prune(ctx, !r.memo.Unverified)
	switch {
	case ctx.Err() != nil:
		return time.Time{}, context.Cause(ctx)
	case verifyErr != nil:
		r.memo.Error = clip("the repository cannot be verified, so no backup expires: " + verifyErr.Error())
	case pruneErr != nil:
		r.memo.Error = clip("the expired backups cannot be removed: " + pruneErr.Error())
	default:
		r.memo.Error = ""
	}
	return r.memo.Began, r.saveMemo(ctx)
}

func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "") }

// saveMemo fails if another node has taken over the job.
func (r *round) saveMemo(ctx context.Context) error {
	r.memo.Inventory.Trim()
	text, err := json.Marshal(r.memo)
	if err != nil {
		return err
	}
	return r.env.SaveMemo(ctx, text)
}

// backUp adds a backup. An incomplete backup is not an error, because another attempt would most likely lack the same data.
func (r *round) backUp(ctx context.Context) error {
	// A backup of a partly restored cluster would become the newest backup, which the next restore takes by default.
	if err := restoring.Refuse(ctx, r.env.Client.Session(client.SessionOptions{})); err != nil {
		return err
	}
	progress := new(backup.Progress)
	r.store.begin("backing up", progress)
	plan := backup.Plan{Buckets: r.spec.Buckets, Schedule: backupplan.Owner(&r.env.Job)}
	saved, err := backup.SaveTo(ctx, r.env.Client, r.store, plan, backup.Options{Parallel: r.spec.Parallel, Progress: progress})
	if err != nil && !errors.Is(err, backup.ErrIncomplete) {
		return err
	}
	for _, text := range slices.Concat(saved.Warnings, saved.Failures) {
		r.env.Log.Warn("a scheduled backup has a problem", "backup", saved.Backup, "problem", text)
	}
	r.env.Log.Info("made a scheduled backup", "backup", saved.Backup, "objects", saved.Live, "added", saved.Written)
	r.track(saved.Backup, backupplan.Sound)
	m := &r.memo
	m.Backup, m.Began, m.Omitted, m.Unverified = saved.Backup, saved.Began, "", true
	if saved.Incomplete || err != nil {
		m.Omitted = clip(cmp.Or(strings.Join(saved.Failures, "; "), strings.Join(saved.Omitted, "; "), "some data was left out"))
	} else {
		m.Complete = saved.Began
	}
	return r.saveMemo(ctx)
}

// verify verifies the next share, and replaces the newest backup if that backup is damaged.
func (r *round) verify(ctx context.Context) error {
	r.store.begin("verifying the repository", nil)
	all, err := repo.List(ctx, r.store)
	if err != nil {
		return err
	}
	share := repo.ShareAt(r.memo.Position, r.spec.Runs(r.env.Job.Interval))
	found, err := r.verifyShare(ctx, all, share)
	if err != nil {
		return err
	}
	if len(found.Damaged) > 0 {
		if all, err = repo.List(ctx, r.store); err != nil {
			return err
		}
	}
	r.countDamage(all)
	if !r.hasSoundBackup(all) {
		r.memo.DamageFound = time.Now().UTC()
		if err := r.backUp(ctx); err != nil {
			return fmt.Errorf("the newest backup is damaged, and its replacement has failed: %w", err)
		}
	}
	r.memo.Position, r.memo.Unverified = share.Next(), false
	return nil
}

// verifyShare verifies a share. Further damage is reported even if an operator has acknowledged the earlier damage.
func (r *round) verifyShare(ctx context.Context, all []repo.Backup, share repo.Share) (repo.Verified, error) {
	found, err := repo.VerifyShare(ctx, r.store, all, share, r.spec.Parallel)
	if found.Marked > 0 {
		r.env.Log.Warn("a repository of backups has damaged files", "repository", r.store.String(), "files", len(found.Damaged), "first", found.Damaged[0])
		for _, id := range r.memo.Inventory.With(backupplan.Acknowledged) {
			r.track(id, backupplan.Broken)
		}
	}
	return found, err
}

// hasSoundBackup reports whether the newest backup is listed without damage.
func (r *round) hasSoundBackup(all []repo.Backup) bool {
	return slices.ContainsFunc(all, func(b repo.Backup) bool { return b.ID == r.memo.Backup && b.IsSound() })
}

// countDamage notes the schedule's damaged backups in the memo.
func (r *round) countDamage(all []repo.Backup) {
	n, owner := 0, backupplan.Owner(&r.env.Job)
	for _, b := range all {
		if b.Complete && b.Marked && b.Manifest.Schedule == owner {
			n++
		}
	}
	if n > r.memo.Damaged {
		r.memo.DamageFound = time.Now().UTC()
	}
	r.memo.Damaged = n
}

// pruneAfterFailure first looks for missing files, so that a backup that has lost a file cannot displace a good backup. It
// ignores errors, because the backup's error matters more, and the next round prunes again.
func (r *round) pruneAfterFailure(ctx context.Context) {
	all, err := repo.List(ctx, r.store)
	if err != nil {
		return
	}
	_, err = r.verifyShare(ctx, all, repo.Share{})
	_ = r.prune(ctx, err == nil && !r.memo.Unverified)
}

// prune takes the inventory, removes the expired backups and frees their space. Only drafts expire unless verified is set.
func (r *round) prune(ctx context.Context, verified bool) error {
	r.store.begin("removing expired backups", nil)
	all, err := repo.List(ctx, r.store)
	if err != nil {
		return err
	}
	if err := r.takeInventory(ctx, all); err != nil {
		return err
	}
	keep := r.spec.Keep
	if !verified {
		keep = schedule.Retention{}
	}
	expired := repo.Expired(all, backupplan.Owner(&r.env.Job), keep)
	for _, id := range expired {
		r.untrack(id)
	}
	// The memo is saved first, so that an expired backup does not count as vanished after a crash. The save also stops a
	// node that has lost the job, and may have an outdated retention.
	if err := r.saveMemo(ctx); err != nil {
		return err
	}
	var failed error
	for _, id := range expired {
		// Removing a draft writes a mark, which a full destination refuses until the collection below has freed space.
		if failed = repo.Remove(ctx, r.store, id); failed != nil {
			break
		}
		r.env.Log.Info("removed an expired backup", "backup", id)
		all = slices.DeleteFunc(all, func(b repo.Backup) bool { return b.ID == id })
	}
	r.countDamage(all)
	if len(r.memo.Inventory.With(backupplan.Vanished)) > 0 {
		return failed // The operator may put a lost manifest back, so its files must stay.
	}
	_, err = repo.Collect(ctx, r.store)
	return cmp.Or(failed, err)
}
