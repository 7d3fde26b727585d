package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// maxText limits a text in the memo, in bytes.
const maxText = 500

// round is one run of a schedule or of foci backups create; see the package comment.
type round struct {
	client  *client.Client
	log     *slog.Logger
	place   *place.Place
	store   *watchedStore // store wraps place.Store.
	plan    backup.Plan   // plan.Schedule is empty in a manual run, which removes nothing.
	options backup.Options
	runs    int // runs is the number of rounds that together verify the repository.
	keep    schedule.Retention
	// save makes the memo durable. It fails if another node has taken over the schedule.
	save func(context.Context, *backupplan.Memo) error

	memo backupplan.Memo
	// saved describes the newest backup of the round. If that backup lacks items, the incomplete field is
	// [backup.ErrIncomplete].
	saved      backup.Report
	incomplete error
}

func (r *round) isManual() bool { return r.plan.Schedule == "" }

func (r *round) run(ctx context.Context) error {
	began := time.Now()
	err := r.backUp(ctx)
	if err != nil && r.store.wasFull.Load() && r.discardUnfinished(ctx, began) {
		err = r.backUp(ctx)
	}
	if err != nil {
		if ctx.Err() == nil && foci.KindOf(err) != foci.Canceled && !r.isManual() {
			r.pruneAfterFailure(ctx)
		}
		return err
	}
	verifyErr := r.verify(ctx)
	pruneErr := r.prune(ctx, !r.memo.Unverified)
	if errors.Is(pruneErr, repo.ErrMayNotDelete) {
		pruneErr = nil // A key pair without that right is a deliberate protection, so the status only notes it.
	}
	r.memo.MayNotDelete = r.store.mayNotDelete.Load()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(verifyErr, place.ErrVanished) || errors.Is(pruneErr, place.ErrVanished):
		return cmp.Or(verifyErr, pruneErr)
	case r.isManual() && cmp.Or(verifyErr, pruneErr) != nil:
		r.memo.Error = clip("the repository cannot be verified: " + cmp.Or(verifyErr, pruneErr).Error())
	case verifyErr != nil:
		r.memo.Error = clip("the repository cannot be verified, so no backup expires: " + verifyErr.Error())
	case pruneErr != nil:
		r.memo.Error = clip("the expired backups cannot be removed: " + pruneErr.Error())
	default:
		r.memo.Error = ""
	}
	return r.saveMemo(ctx)
}

func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "") }

func (r *round) saveMemo(ctx context.Context) error { return r.save(ctx, &r.memo) }

// backUp adds a backup. An incomplete backup is not an error, because another attempt would most likely lack the same data.
func (r *round) backUp(ctx context.Context) error {
	// A backup of a partly restored cluster would become the newest backup, which the next restore takes by default.
	if err := restoring.Refuse(ctx, r.client.Session(client.SessionOptions{})); err != nil {
		return err
	}
	o := r.options
	o.Progress = cmp.Or(o.Progress, new(backup.Progress))
	r.store.begin("backing up", o.Progress)
	saved, err := backup.SaveTo(ctx, r.client, r.store, r.plan, o)
	if err != nil && !errors.Is(err, backup.ErrIncomplete) {
		return err
	}
	for _, text := range slices.Concat(saved.Warnings, saved.Failures) {
		r.log.Warn("a scheduled backup has a problem", "backup", saved.Backup, "problem", text)
	}
	r.log.Info("made a scheduled backup", "backup", saved.Backup, "objects", saved.Live, "added", saved.Written)
	r.saved, r.incomplete = saved, err
	r.track(saved.Backup, backupplan.Sound)
	m := &r.memo
	m.Backup, m.Began, m.Omitted, m.Unverified = saved.Backup, saved.Began, "", true
	if saved.Incomplete || err != nil {
		m.Omitted = clip(cmp.Or(strings.Join(saved.Failures, "; "), strings.Join(saved.Omitted, "; "), "some data was left out"))
	} else {
		m.Complete = saved.Began
	}
	if err := r.saveMemo(ctx); err != nil {
		return err
	}
	return r.lock(ctx)
}

// lock extends the object locks of the newest backup's files. It only saves a failure of the store in the memo, because the
// backup is usable.
func (r *round) lock(ctx context.Context) error {
	r.store.begin("extending the locks", nil)
	m := &r.memo
	lock, err := r.place.Lock(ctx, m.Backup, m.Lock, func() { r.store.calls.Add(1) })
	if err == nil && lock == m.Lock && m.Unlocked == "" { // The location has no locks.
		return nil
	}
	wasLocked := m.Lock.Backup != ""
	m.Lock, m.Unlocked = lock, ""
	switch {
	case err != nil:
		m.Unlocked = clip("the locks on the newest backup's files cannot be extended: " + err.Error())
	case wasLocked && lock.Backup == "":
		m.Unlocked = backupplan.DefaultRemoved
	}
	return cmp.Or(context.Cause(ctx), r.saveMemo(ctx))
}

// discardUnfinished frees a full target by removing the cluster's unfinished backups, and reports whether another
// attempt is worthwhile. A run continues the newest unfinished backup. After a failed full backup, every run would
// therefore try to complete that backup, although the changes since the last complete backup would fit.
//
// The function does nothing if the only unfinished backup is that of this round, which began at the given time. A
// schedule also keeps its first backup, because each of its retries would otherwise fill the whole target again.
func (r *round) discardUnfinished(ctx context.Context, began time.Time) bool {
	all, err := repo.List(ctx, r.store)
	if err != nil || !r.isManual() && r.memo.Backup == "" {
		return false
	}
	if r.takeInventory(ctx, all) != nil || r.hasVanishedBackups() {
		return false
	}
	unfinished := slices.DeleteFunc(all, func(b repo.Backup) bool {
		return b.Complete || b.Manifest == nil || !backup.IsFrom(r.client, b.Manifest)
	})
	if !slices.ContainsFunc(unfinished, func(b repo.Backup) bool { return b.Manifest.Began.Before(began) }) {
		return false
	}
	freed, _ := repo.Discard(ctx, r.store, unfinished) // The next attempt reports a store that is still unusable.
	r.log.Warn("removed the unfinished backups from a full repository", "backups", len(unfinished), "freed", freed.Bytes)
	return freed.Bytes > 0
}

// hasVanishedBackups reports whether no file may be freed. The operator may put a lost manifest back, so its files must stay.
func (r *round) hasVanishedBackups() bool { return len(r.memo.Inventory.With(backupplan.Vanished)) > 0 }

// verify verifies the next share, and replaces the newest backup if that backup is damaged.
func (r *round) verify(ctx context.Context) error {
	r.store.begin("verifying the repository", nil)
	all, err := repo.List(ctx, r.store)
	if err != nil {
		return err
	}
	share := repo.ShareAt(r.memo.Position, r.runs)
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
		r.plan.Full = false // The damage markers keep the new backup from reusing the damaged files.
		if err := r.backUp(ctx); err != nil {
			return fmt.Errorf("the newest backup is damaged, and its replacement has failed: %w", err)
		}
	}
	r.memo.Position, r.memo.Unverified = share.Next(), false
	return nil
}

// verifyShare verifies a share. Further damage is reported even if an operator has acknowledged the earlier damage.
func (r *round) verifyShare(ctx context.Context, all []repo.Backup, share repo.Share) (repo.Verified, error) {
	found, err := repo.VerifyShare(ctx, r.store, all, share, max(r.options.Parallel, 1))
	if found.Marked > 0 {
		r.log.Warn("a repository of backups has damaged files", "repository", r.store.String(), "files", len(found.Damaged), "first", found.Damaged[0])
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
	n, owner := 0, r.plan.Schedule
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

// prune takes the inventory, removes the expired backups and frees their space. If the verified argument is false, only
// drafts expire.
func (r *round) prune(ctx context.Context, verified bool) error {
	r.store.begin("removing expired backups", nil)
	all, err := repo.List(ctx, r.store)
	if err != nil {
		return err
	}
	if err := r.takeInventory(ctx, all); err != nil {
		return err
	}
	if r.isManual() || r.store.mayNotDelete.Load() { // The store has refused to delete the new backup's draft.
		r.countDamage(all)
		return nil
	}
	keep := r.keep
	if !verified {
		keep = schedule.Retention{}
	}
	expired := repo.Expired(all, r.plan.Schedule, keep)
	if len(expired) > 0 {
		leased, err := repo.Leased(ctx, r.store)
		if err != nil {
			return err
		}
		expired = slices.DeleteFunc(expired, func(id string) bool { return leased[id] })
	}
	tracked := maps.Clone(r.memo.Inventory)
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
		// Removing a draft writes a marker, which a full destination refuses until the collection below has freed space.
		if failed = repo.Remove(ctx, r.store, id); failed != nil {
			break
		}
		r.log.Info("removed an expired backup", "backup", id)
		all = slices.DeleteFunc(all, func(b repo.Backup) bool { return b.ID == id })
	}
	r.countDamage(all)
	if errors.Is(failed, repo.ErrMayNotDelete) {
		for _, b := range all {
			if c, ok := tracked[b.ID]; ok {
				r.memo.Inventory[b.ID] = c // The backup has not expired after all.
			}
		}
		return cmp.Or(r.saveMemo(ctx), failed)
	}
	if r.hasVanishedBackups() {
		return failed
	}
	_, err = repo.Collect(ctx, r.store)
	return cmp.Or(failed, err)
}
