package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// Open is the [runner.Open] of backup schedules. Each round connects by itself, so that every failure counts as an attempt.
func (m Machine) Open(_ context.Context, env runner.Env) (runner.Worker, error) {
	spec, _ := backupplan.SpecOf(&env.Job) // Sync reports invalid settings.
	return worker{m, env, spec}, nil
}

type worker struct {
	machine Machine
	env     runner.Env
	spec    backupplan.Spec
}

func (worker) Close() error { return nil }

// Pause implements [runner.Timed].
func (w worker) Pause(began time.Time) time.Duration { return w.spec.Pause(began, w.env.Job.Interval) }

// Sync runs one round, and returns the time at which its backup began.
func (w worker) Sync(ctx context.Context) (began time.Time, err error) {
	spec, err := backupplan.SpecOf(&w.env.Job)
	if err != nil {
		return time.Time{}, err
	}
	p, err := w.open(ctx, &spec)
	if err == nil {
		defer p.Close()
		began, err = runRound(ctx, w.env, spec, p)
	}
	if errors.Is(err, place.ErrVanished) {
		_ = w.changeMemo(ctx, func(m *backupplan.Memo) { m.Vanished = true }) // The job's status shows the error in any case.
	}
	return began, err
}

func (w worker) changeMemo(ctx context.Context, change func(*backupplan.Memo)) error {
	m := backupplan.MemoOf(&w.env.Job, w.env.Memo())
	change(&m)
	return saveMemo(ctx, w.env, &m)
}

// saveMemo fails if another node has taken over the job.
func saveMemo(ctx context.Context, env runner.Env, m *backupplan.Memo) error {
	m.Inventory.Trim()
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return env.SaveMemo(ctx, text)
}

// open opens or creates the schedule's repository, and makes it known to the cluster.
func (w worker) open(ctx context.Context, spec *backupplan.Spec) (*place.Place, error) {
	s := w.env.Client.Session(client.SessionOptions{})
	t, err := scheduleTarget(ctx, destination.OnNode(s, w.env.Keys), place.Access{Client: w.env.Client, FS: w.machine.FS}, &w.env.Job, spec)
	if err != nil {
		return nil, err
	}
	known, err := backupplan.ReadKnown(ctx, s)
	if err != nil {
		return nil, err
	}
	before := known.Find(&t.item)
	t.expect(before)
	isExpected := before != nil && before.Exists()
	isForgotten := slices.ContainsFunc(known, func(r backupplan.Repository) bool { return r.Forgotten && r.Location == t.item.Location })
	if before == nil && !isForgotten { // The list lacks the repository after an upgrade, a restore or a change of the machine.
		isExpected = backupplan.ParseMemo(w.env.Memo()).Backup != "" || t.item.Local && w.env.Job.Start.Number > 1
		// Manual runs record the host's name, which may differ from the machine's name in the cluster.
		if other := known.FindOnAnyHost(&t.item); other != nil && (other.Manual != nil || other.Inherited) {
			isExpected = true
		}
	}
	if t.item.Local {
		err = w.machine.checkDirectory(t.at.Dir)
		switch {
		case err == nil && !isExpected:
			err = w.machine.checkParent(t.at.Dir)
		case err != nil && isExpected && w.machine.lacksRepository(t.at.Dir): // The empty mount point may lie on a data disk.
			err = t.vanished()
		}
		if err != nil {
			return nil, err
		}
	}
	p, isNew, err := t.open(ctx, isExpected)
	if err != nil {
		return nil, err
	}
	if before == nil || !before.Exists() || before.Inherited {
		err = t.remember(ctx, s)
	}
	if err == nil {
		err = w.changeMemo(ctx, func(m *backupplan.Memo) {
			if isNew {
				*m = backupplan.Memo{}
			}
			m.Kind, m.Vanished, m.Unsafe = t.item.Kind, false, t.unsafeReason(ctx, m.Unsafe)
		})
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// scheduleTarget returns the repository of a schedule, and binds a new job to its destination.
func scheduleTarget(ctx context.Context, all *destination.Store, a place.Access, j *job.Job, spec *backupplan.Spec) (*target, error) {
	at, err := ParseRepository(spec.Repository)
	if err != nil {
		return nil, err
	}
	a.Patience = patience
	if spec.Plain {
		a.Want = cryptrepo.Plain
	}
	if at.Dir != "" {
		return newTarget(at, a, spec.Machine, nil), nil
	}
	d, err := all.Open(ctx, at.S3.Destination, destination.S3)
	if err == nil {
		err = j.Bind(&d.Destination)
	}
	if err != nil {
		return nil, err
	}
	return newTarget(at, a, "", d), nil
}

func runRound(ctx context.Context, env runner.Env, spec backupplan.Spec, p *place.Place) (time.Time, error) {
	r := &round{
		client: env.Client, log: env.Log, place: p, store: &watchedStore{Store: p.Store}, memo: backupplan.MemoOf(&env.Job, env.Memo()),
		plan:    backup.Plan{Buckets: spec.Buckets, Schedule: backupplan.Owner(&env.Job)},
		options: backup.Options{Parallel: cmp.Or(spec.Parallel, backupplan.DefaultParallel)},
		runs:    spec.Runs(env.Job.Interval), keep: spec.Keep,
		save: func(ctx context.Context, m *backupplan.Memo) error { return saveMemo(ctx, env, m) },
	}
	r.plan.SealsKeys = r.memo.Kind == string(cryptrepo.Encrypted)
	defer r.store.watch(ctx, env.Report)()
	if err := r.run(ctx); err != nil {
		return time.Time{}, err
	}
	return r.memo.Began, nil
}
