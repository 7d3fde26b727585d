package mirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// Admin adds, changes and verifies mirrors. Its methods contact the destination from the calling process.
type Admin struct {
	Client       *client.Client // Client needs administrator rights.
	Destinations *destination.Store
}

func (a Admin) jobs() job.Store { return job.Store{Session: a.Client.Session(client.SessionOptions{})} }

// Definition describes a new mirror.
type Definition struct {
	Name, Bucket, Destination string
	// Interval is the time between two snapshots of a file system. Zero means [DefaultInterval].
	Interval time.Duration
	Paused   bool
	Spec     Spec // Add sets the fields ID, Created and Inherit.
}

// DefaultInterval is the default time between two snapshots of a mirrored file system.
const DefaultInterval = time.Minute

// Add prepares the destination and creates a mirror. The notes are for the administrator.
func (a Admin) Add(ctx context.Context, d Definition) (j job.Job, notes []string, err error) {
	jobs := a.jobs()
	bucket, err := jobs.Session.StatBucket(ctx, d.Bucket)
	if err != nil {
		return j, nil, err
	}
	if e := bucket.Export; e != nil {
		return j, nil, withFix(foci.Errorf(foci.Invalid, "bucket %s is an export, which has no objects to mirror", d.Bucket), "mirror the file system "+e.FileSystem)
	}
	if err := a.CheckRestrictions(&d.Spec, bucket.FileSystem); err != nil {
		return j, nil, err
	}
	d.Spec.ID, d.Spec.Created = newID(), time.Now().UTC()
	d.Spec.Inherit = d.Spec.Adopt && !bucket.FileSystem
	// The feed includes locks even without object lock, because the bucket can get it later.
	j = job.Job{Name: d.Name, Kind: job.Mirror, Bucket: d.Bucket, Locks: true, Destination: d.Destination, Interval: d.Interval, Paused: d.Paused}
	if bucket.FileSystem {
		j.Kind, j.Locks, j.Interval = job.FileSystemMirror, false, cmp.Or(d.Interval, DefaultInterval)
	}
	if j.Spec, err = d.Spec.encode(); err != nil {
		return j, nil, err
	}
	check := func(others []job.Job) error { return checkOthers(&j, &d.Spec, others) }
	others, err := jobs.List(ctx)
	if err = cmp.Or(err, j.Validate(), check(others)); err != nil {
		return j, nil, err
	}
	c, err := a.connectToWrite(ctx, &j)
	if err != nil {
		return j, nil, err
	}
	defer c.Close()
	if notes, err = c.Prepare(ctx); err == nil {
		j, err = jobs.Create(ctx, j, check)
	}
	return j, notes, err
}

// connectToWrite opens the destination of a mirror for [Target.Prepare], which a trial restore must not call.
func (a Admin) connectToWrite(ctx context.Context, j *job.Job) (*connection, error) {
	if err := a.jobs().CheckMayRun(ctx, j); err != nil {
		return nil, err
	}
	return connect(ctx, a.Client, a.Destinations, j, nil)
}

// newID returns a value for [Spec.ID].
func newID() string {
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// checkOthers refuses a mirror whose name or destination bucket is taken.
func checkOthers(j *job.Job, spec *Spec, others []job.Job) error {
	for _, other := range others {
		if other.Name == j.Name {
			return &foci.Error{Kind: foci.PreconditionFailed, Where: "mirror " + j.Name, Msg: "the mirror already exists", Fix: "choose another name", Command: "--name"}
		}
		if s, err := SpecOf(&other); err == nil && other.Destination == j.Destination && s.Bucket == spec.Bucket {
			err := foci.Errorf(foci.Conflict, "mirror %s already writes to %s/%s", other.Name, j.Destination, spec.Bucket)
			return withFix(err, "choose another bucket at the destination")
		}
	}
	return nil
}

// Change changes the options of a mirror. The mirror then compares its whole bucket again, unless only the bandwidth
// has changed. Change may call the change callback several times. The callback may also change the interval.
func (a Admin) Change(ctx context.Context, name string, change func(*Spec, *time.Duration)) (job.Job, error) {
	return a.jobs().Update(ctx, name, func(j *job.Job) error {
		spec, err := SpecOf(j)
		if err != nil {
			return err
		}
		former := spec.Prefix
		change(&spec, &j.Interval)
		if err := a.CheckRestrictions(&spec, j.Kind == job.FileSystemMirror); err != nil {
			return err
		}
		if err := CheckPrefixChange(j, spec.Prefix); err != nil {
			return err
		}
		forgetOtherKeys(j, &spec, former)
		j.Spec, err = spec.encode()
		return err
	})
}

// Remove stops a mirror and removes it. It changes nothing at the destination.
func (a Admin) Remove(ctx context.Context, name string) (job.Job, error) {
	jobs := a.jobs()
	j, err := jobs.Get(ctx, name)
	if err != nil {
		return j, err
	}
	spec, err := SpecOf(&j)
	if err == nil { // The mirror must not write after Remove has returned.
		err = jobs.Pause(ctx, name)
	}
	if err == nil {
		_, err = jobs.AwaitStopped(ctx, name)
	}
	if err == nil {
		_, err = jobs.Remove(ctx, name)
	}
	if err == nil {
		err = RemoveLedger(ctx, jobs.Session, spec)
	}
	return j, err
}

// Verify compares a mirror's source with its destination, and changes nothing. It calls report for one
// difference at a time, in no particular order, and returns the number of keys. A file system has no keys.
func (a Admin) Verify(ctx context.Context, name string, content bool, report func(Difference)) (keys int, err error) {
	j, err := a.jobs().Get(ctx, name)
	if err != nil {
		return 0, err
	}
	c, err := connect(ctx, a.Client, a.Destinations, &j, nil)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if c.fs != nil {
		if err := c.Check(ctx); err != nil {
			return 0, err
		}
		return 0, c.fs.Verify(ctx, content, report)
	}
	if err := explainMissing(c.Check(ctx), c.spec.Bucket); err != nil {
		return 0, err
	}
	return verify(ctx, c.src, c.target, content, report)
}
