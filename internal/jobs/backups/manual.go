package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/base/mounts"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
)

// recordTimeout limits each access to the known repositories. The backup must proceed even if the cluster refuses writes.
const recordTimeout = 15 * time.Second

// Manual is one run of foci backups create. It has the steps of a schedule's round, but removes nothing.
type Manual struct {
	Location place.Location
	// Access must have a client.
	Access place.Access
	// Host is the name of this machine.
	Host    string
	Plan    backup.Plan
	Options backup.Options
	// VerifyRuns is the number of runs that together verify the repository. Zero selects [backupplan.Manual.VerifyRuns].
	VerifyRuns int
	// Unattended reports that nobody may be watching the command, so its error could go unnoticed. The cluster then
	// also reports a run that fails before it has a repository.
	Unattended bool
}

// manualRun is the state of [Manual.Run].
type manualRun struct {
	Manual
	session  *client.Session
	target   *target
	state    *backupplan.Manual
	warnings []string
	// isKnown reports that the cluster knows the repository, or the repository's series.
	isKnown bool
}

// Run adds a backup, and records the result in the cluster. Its errors are those of [backup.SaveTo].
func (m Manual) Run(ctx context.Context) (backup.Report, error) {
	run := &manualRun{Manual: m, session: m.Access.Client.Session(client.SessionOptions{Timeout: recordTimeout})}
	var report backup.Report
	err := run.resolve(ctx)
	if err == nil {
		report, err = run.run(ctx)
	} else if m.Location.Dir == "" {
		run.beginWithoutStore(ctx)
	}
	switch {
	case run.state == nil || ctx.Err() != nil:
	case err == nil || run.isKnown || m.Unattended:
		if err != nil && !errors.Is(err, backup.ErrIncomplete) {
			run.state.Failure, run.state.Vanished = clip(err.Error()), errors.Is(err, place.ErrVanished)
		}
		run.record(ctx)
	}
	report.Warnings = append(report.Warnings, slices.Compact(run.warnings)...)
	return report, err
}

func (m *manualRun) resolve(ctx context.Context) (err error) {
	var d *destination.Opened
	if m.Location.Dir != "" {
		m.Location.Dir, err = filepath.Abs(m.Location.Dir)
	} else {
		d, err = destination.NewStore(m.Access.Client.Session(client.SessionOptions{})).Open(ctx, m.Location.S3.Destination, destination.S3)
	}
	if err == nil {
		m.target = newTarget(m.Location, m.Access, m.Host, d)
	}
	return err
}

// beginWithoutStore sets the state for a run whose destination cannot be opened, so that the status reports the failure.
func (m *manualRun) beginWithoutStore(ctx context.Context) {
	known, err := backupplan.ReadKnown(ctx, m.session)
	if err != nil {
		return // Recording this run without the earlier state would make the cluster forget the repository.
	}
	m.target = &target{item: backupplan.Repository{Location: m.Location.String()}}
	item := &m.target.item
	for _, r := range known {
		if r.Location == item.Location {
			item.Host = r.Host
		}
	}
	m.begin(known.Find(item), known.Predecessor(item))
}

func (m *manualRun) record(ctx context.Context) {
	m.state.Trim()
	m.target.item.Manual = m.state
	if err := m.target.remember(ctx, m.session); err != nil {
		m.warnings = append(m.warnings, "foci status and the alerts do not know about this backup, because the cluster cannot record it: "+err.Error())
	}
}

func (m *manualRun) run(ctx context.Context) (backup.Report, error) {
	known, readErr := backupplan.ReadKnown(ctx, m.session)
	item := &m.target.item
	before, predecessor := known.FindOnAnyHost(item), known.Predecessor(item)
	mount := item.Mount
	m.begin(before, predecessor)
	isExpected := before != nil && before.Exists()
	if !isExpected && predecessor != nil && isUnmounted(predecessor.Mount, mount) {
		m.state.Memo, *item = predecessor.Manual.Memo, *predecessor // The next run must compare with the same mount point.
		return backup.Report{}, m.target.vanished()
	}
	if err := backup.CheckPlan(ctx, m.Access.Client, m.Plan, m.Options); err != nil {
		m.isKnown = false // A mistyped bucket says nothing about the repository.
		return backup.Report{}, err
	}
	m.target.expect(before)
	// If the list of known repositories is unreadable, create no repository, because the location may be the mount
	// point of a missing disk.
	p, isNew, err := m.target.open(ctx, isExpected || readErr != nil)
	if errors.Is(err, place.ErrVanished) && readErr != nil {
		return backup.Report{}, fmt.Errorf("cannot check whether %s has had a repository: %w", item.Location, readErr)
	}
	if err != nil {
		return backup.Report{}, err
	}
	defer p.Close()
	m.isKnown, item.Forgotten, item.Inherited, item.Mount = true, false, false, mount
	if isNew || !isExpected {
		m.record(ctx) // The cluster must know the repository even if this process is killed.
	}
	m.state.Unsafe = m.target.unsafeReason(ctx, m.state.Unsafe)
	if m.state.Unsafe != "" {
		m.warnings = append(m.warnings, m.state.Unsafe+"; copy the repository elsewhere, or back up to a separate disk")
	}
	m.Plan.SealsKeys = p.Repository.Kind == cryptrepo.Encrypted
	return m.runRound(ctx, p, before != nil && before.Forgotten)
}

// begin sets the state from the earlier runs. Each argument may be nil.
func (m *manualRun) begin(before, predecessor *backupplan.Repository) {
	m.state = new(backupplan.Manual)
	switch {
	case before != nil && before.Manual != nil:
		*m.state = *before.Manual
		m.state.Inventory = maps.Clone(m.state.Inventory)
	case predecessor != nil:
		earlier := predecessor.Manual
		m.state.Days, m.state.Began, m.state.Complete = earlier.Days, earlier.Began, earlier.Complete
	}
	if before != nil {
		item := &m.target.item
		item.Kind, item.Forgotten, item.Mount, item.Inherited = before.Kind, before.Forgotten, before.Mount, before.Inherited
	}
	m.isKnown = before != nil && before.Exists() || predecessor != nil
	m.state.Buckets, m.state.Failure, m.state.Vanished = m.Plan.Buckets, "", false
	m.state.Note(time.Now().UTC())
}

// isUnmounted compares a path's earlier mount point (before) with its present one (now). It reports whether the path has
// fallen back to a file system above the earlier mount point.
func isUnmounted(before, now string) bool { return now != before && mounts.Contains(now, before) }

func (m *manualRun) runRound(ctx context.Context, p *place.Place, acceptLosses bool) (backup.Report, error) {
	if err := m.noticeSwappedDisk(ctx, p.Store); err != nil {
		return backup.Report{}, err
	}
	r := &round{
		client: m.Access.Client, log: slog.New(slog.DiscardHandler), place: p, store: &watchedStore{Store: p.Store},
		plan: m.Plan, options: m.Options, runs: cmp.Or(m.VerifyRuns, m.state.VerifyRuns(time.Now())), memo: m.state.Memo,
		save: func(context.Context, *backupplan.Memo) error { return nil },
	}
	err := r.run(ctx)
	m.state.Memo = r.memo
	if acceptLosses {
		m.state.Inventory.Acknowledge()
	}
	if losses := m.state.Inventory.Losses(); losses != "" && err == nil {
		m.warnings = append(m.warnings, "earlier backups have losses: "+losses+"; run foci doctor")
	}
	if err == nil && r.memo.Unlocked != "" {
		m.warnings = append(m.warnings, r.memo.Unlocked)
	}
	if err == nil && r.memo.Error != "" {
		err = foci.Errorf(foci.Internal, "backup %s is finished, but %s", r.saved.Backup, r.memo.Error)
	}
	return r.saved, cmp.Or(err, r.incomplete)
}

// noticeSwappedDisk starts a new inventory if a directory has only backups that the inventory lacks. The owner is then
// rotating several disks at one mount point, so the backups on the other disks have not vanished.
func (m *manualRun) noticeSwappedDisk(ctx context.Context, store repo.Store) error {
	if !m.target.item.Local || len(m.state.Inventory) == 0 {
		return nil
	}
	ids, err := repo.IDs(ctx, store)
	if len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return m.state.Inventory[id] != "" }) {
		m.state.Inventory = nil
	}
	return err
}
