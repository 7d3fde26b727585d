package backups

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/recovery"
)

// Admin defines schedules. Its session needs administrator rights.
type Admin struct{ job.Store }

// openTimeout is how long [Admin.Add] waits for a machine to open its directory.
const openTimeout = time.Minute

// ParseRepository parses the repository of a schedule, and returns its canonical form.
func ParseRepository(text string) (place.Location, error) {
	at, err := place.Parse(text)
	switch {
	case err != nil || at.S3.Destination != "":
	case strings.HasPrefix(at.Dir, "/"): // The machine may have another operating system than the caller.
		at.Dir = path.Clean(at.Dir)
	case filepath.IsAbs(at.Dir):
		at.Dir = filepath.Clean(at.Dir)
	default:
		err = foci.Errorf(foci.Invalid, "repository %q: want the absolute path of a directory on a machine of the cluster, or %sDESTINATION/BUCKET[/PREFIX]", foci.Clip(text), s3repo.Scheme)
	}
	return at, err
}

// Add checks the repository and creates a schedule, whose first backup begins at once.
func (a Admin) Add(ctx context.Context, name string, interval time.Duration, spec backupplan.Spec) (job.Job, error) {
	at, err := ParseRepository(spec.Repository)
	if err != nil {
		return job.Job{}, err
	}
	spec.Repository = at.String()
	j := job.Job{Name: name, Kind: job.Backup, Destination: at.S3.Destination, Interval: interval}
	if err := a.setSpec(ctx, &j, &spec); err != nil {
		return j, err
	}
	if at.Dir != "" {
		return a.addLocal(ctx, j)
	}
	t, err := scheduleTarget(ctx, destination.NewStore(a.Session), place.Access{Client: a.Session.Client()}, &j, &spec)
	if err == nil {
		err = a.checkStore(ctx, t)
	}
	if err != nil {
		return j, err
	}
	return a.Create(ctx, j, nil)
}

// addLocal creates a schedule, and removes it again unless its machine can open the repository. No other machine can
// check that directory.
func (a Admin) addLocal(ctx context.Context, j job.Job) (job.Job, error) {
	j, err := a.Create(ctx, j, nil)
	if err != nil {
		return j, err
	}
	waiting, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	_, err = a.Await(waiting, j.Name, func(s *job.Status) (bool, error) {
		isOpen := backupplan.ParseMemo(s.State.Memo).Kind != ""
		if !isOpen && s.State.Attempts.Failed {
			return false, &foci.Error{Kind: foci.Invalid, Where: "machine " + j.Machine, Msg: display.Text(s.State.Attempts.Error)}
		}
		return isOpen, nil
	})
	if err == nil {
		return j, nil
	}
	if ctx.Err() == nil && waiting.Err() != nil {
		err = &foci.Error{Kind: foci.Unreachable, Where: "machine " + j.Machine, Msg: "the machine has not opened the directory in time", Fix: "check with foci status that the machine is up, and that its backup disk responds"}
	}
	undoing, cancel := context.WithTimeout(context.WithoutCancel(ctx), openTimeout)
	defer cancel()
	return j, errors.Join(err, a.Retire(undoing, &j))
}

// checkStore fails if the first run would fail to open or create its repository in an S3 store.
func (a Admin) checkStore(ctx context.Context, t *target) error {
	d, err := t.access.Destination(ctx, t.at.S3.Destination)
	if err != nil {
		return err
	}
	store, err := s3repo.Open(d, t.at.S3, patience)
	if err != nil {
		return err
	}
	defer store.S3.Close()
	if err := a.probe(ctx, store, t.at.S3); err != nil {
		return err
	}
	known, err := backupplan.ReadKnown(ctx, a.Session)
	if err != nil {
		return err
	}
	before := known.Find(&t.item)
	t.expect(before)
	p, err := place.OpenForBackup(ctx, t.at, t.access)
	switch {
	case err == nil:
		p.Close()
	case !errors.Is(err, place.ErrNoRepository):
		return err
	case before != nil && before.Exists():
		return t.vanished()
	case t.access.Want != cryptrepo.Plain:
		return recovery.Require(a.Session.Client())
	}
	return nil
}

// Machines returns the sorted names of the machines that can hold the directory of a schedule.
func (a Admin) Machines() (names []string) {
	if l := peer.Of(a.Session.Client()).Layout(); l != nil {
		for i := range l.Nodes {
			names = append(names, l.Nodes[i].Name)
		}
	}
	slices.Sort(names)
	return names
}

// ChooseMachine validates [backupplan.Spec.Machine]. For a directory, an empty name selects the only machine.
func (a Admin) ChooseMachine(spec *backupplan.Spec) error {
	all := a.Machines()
	fix := "name one of these machines: " + strings.Join(all, ", ")
	switch isLocal := !strings.HasPrefix(spec.Repository, s3repo.Scheme); {
	case !isLocal && spec.Machine != "":
		return &foci.Error{Kind: foci.Invalid, Where: spec.Repository, Msg: "a schedule for an S3 store cannot name a machine, because any machine can run it", Fix: "omit the machine"}
	case !isLocal || slices.Contains(all, spec.Machine):
	case spec.Machine != "":
		return &foci.Error{Kind: foci.Invalid, Where: "machine " + foci.Clip(spec.Machine), Msg: "the cluster has no such machine", Fix: fix}
	case len(all) == 1:
		spec.Machine = all[0]
	default:
		return &foci.Error{Kind: foci.Invalid, Where: spec.Repository, Msg: "the cluster has several machines, and the schedule does not say which of them has the directory", Fix: fix}
	}
	return nil
}

// setSpec validates a schedule and stores its settings in the job.
func (a Admin) setSpec(ctx context.Context, j *job.Job, spec *backupplan.Spec) (err error) {
	spec.Buckets = slices.Compact(slices.Sorted(slices.Values(spec.Buckets)))
	if spec.Machine == "" || spec.Machine != j.Machine { // The machine of a restored schedule may be gone.
		if err := a.ChooseMachine(spec); err != nil {
			return err
		}
	}
	j.Machine = spec.Machine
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
	name := dir + "/" + rand.Text() + ".txt" // A key pair's policy may allow only names with a dot, which no folder has.
	content := []byte("foci backups schedule add has written this file as a test. It can be deleted.\n")
	if err := store.Put(ctx, name, content); err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, repo.Tidy(ctx, store, name)) }()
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

// Acknowledge stops the status from reporting the losses that a schedule has found so far. It returns their
// description, which is empty if there are no losses.
func (a Admin) Acknowledge(ctx context.Context, name string) (losses string, err error) {
	s, err := a.Status(ctx, name)
	if err != nil {
		return "", err
	}
	losses = backupplan.ReportOf(&s, time.Now()).Problems[backupplan.Damaged]
	memo := backupplan.ParseMemo(s.State.Memo)
	switch {
	case memo.Vanished:
		return "", &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "the whole repository has vanished", Fix: "put it back, or begin a new repository with foci backups forget LOCATION"}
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
