package backups

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// Admin defines schedules. Its session needs administrator rights.
type Admin struct{ job.Store }

// Add checks the repository and creates a schedule, whose first backup begins at once.
func (a Admin) Add(ctx context.Context, name string, interval time.Duration, spec backupplan.Spec) (job.Job, error) {
	at, err := s3repo.Parse(spec.Repository)
	if err != nil {
		return job.Job{}, err
	}
	spec.Repository = at.String()
	j := job.Job{Name: name, Kind: job.Backup, Destination: at.Destination, Interval: interval}
	if err := a.setSpec(ctx, &j, &spec); err != nil {
		return j, err
	}
	store, err := connect(ctx, destination.NewStore(a.Session), &j, &spec)
	if err != nil {
		return j, err
	}
	defer store.S3.Close()
	if err := a.probe(ctx, store, at); err != nil {
		return j, err
	}
	return a.Create(ctx, j, nil)
}

// setSpec validates a schedule and stores its settings in the job.
func (a Admin) setSpec(ctx context.Context, j *job.Job, spec *backupplan.Spec) (err error) {
	spec.Buckets = slices.Compact(slices.Sorted(slices.Values(spec.Buckets)))
	if j.Spec, err = json.Marshal(spec); err != nil {
		return err
	}
	if err := cmp.Or(spec.Validate(), j.Validate(), spec.CheckAt(j.Interval)); err != nil {
		return err
	}
	return backup.CheckSelection(ctx, a.Session, spec.Buckets)
}

// probe tries each kind of request that a schedule needs. It also refuses a repository in this cluster. Such a repository
// would be lost with the cluster, and each backup would include the repository itself.
func (a Admin) probe(ctx context.Context, store repo.Store, at s3repo.Location) (err error) {
	const dir = "probes"
	name := dir + "/" + rand.Text()
	content := []byte("foci backups schedule add has written this file as a test. It can be deleted.\n")
	if err := store.Put(ctx, name, content); err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, store.Delete(ctx, name)) }()
	switch _, err := a.Session.Stat(ctx, foci.Name{Bucket: at.Bucket, Key: at.Prefix + name}); {
	case err == nil:
		return &foci.Error{Kind: foci.Invalid, Where: store.String(), Msg: "the repository is in this cluster, so it would be lost with the cluster", Fix: "choose a destination that leads to another store"}
	case foci.KindOf(err) != foci.NotFound && foci.KindOf(err) != foci.Invalid: // Another store may allow other names.
		return fmt.Errorf("cannot check that the repository is outside this cluster: %w", err)
	}
	read, err := store.Get(ctx, name, 0, int64(len(content)))
	if err != nil {
		return err
	}
	isListed := false
	err = store.List(ctx, dir, func(listed string, _ int64) error {
		isListed = isListed || listed == name
		return nil
	})
	if err == nil && (!isListed || !bytes.Equal(read, content)) {
		return &foci.Error{Kind: foci.Invalid, Where: store.String(), Msg: "the store does not return a file that was just written", Fix: "use a store that is strongly consistent"}
	}
	return err
}

// Change changes the settings or the interval of a schedule. It may call change several times. The repository must stay the same.
func (a Admin) Change(ctx context.Context, name string, change func(*backupplan.Spec, *time.Duration)) (job.Job, error) {
	return a.Update(ctx, name, func(j *job.Job) error {
		spec, err := backupplan.SpecOf(j)
		if err != nil {
			return err
		}
		change(&spec, &j.Interval)
		return a.setSpec(ctx, j, &spec)
	})
}

// Acknowledge ends the report of the losses that a schedule has found so far. It returns their description, which is empty
// if there are no losses.
func (a Admin) Acknowledge(ctx context.Context, name string) (losses string, err error) {
	s, err := a.Status(ctx, name)
	if err != nil {
		return "", err
	}
	losses = backupplan.ReportOf(&s, time.Now()).Problems[backupplan.Damaged]
	memo := backupplan.ParseMemo(s.State.Memo)
	switch {
	case losses == "":
		return "", nil
	case memo.Inventory == nil:
		return "", &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "the schedule has not run since the upgrade", Fix: "run foci backups schedule run first"}
	}
	_, err = a.Update(ctx, name, func(j *job.Job) error {
		j.Acknowledged = memo.DamageFound
		return nil
	})
	return losses, err
}
