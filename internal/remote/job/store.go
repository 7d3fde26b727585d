package job

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/destination"
)

// Store reads and changes the jobs of a cluster. It is safe for concurrent use. The nodes notice a change
// within about two seconds.
type Store struct {
	// Session must have administrator rights, as a node's own session has.
	Session *client.Session
}

// maxRecord limits a record that the store reads, in bytes.
const maxRecord = 64 << 20

// read returns the content of a record, or nil if the record does not exist.
func (s Store) read(ctx context.Context, n foci.Name) ([]byte, error) {
	r, err := s.Session.Get(ctx, n, client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxRecord))
}

// Available reports whether the process has a layout, without which it cannot read the jobs.
func (s Store) Available() bool { return peer.Of(s.Session.Client()).Layout() != nil }

// List returns all jobs, sorted by name.
func (s Store) List(ctx context.Context) ([]Job, error) {
	text, err := s.read(ctx, Definitions)
	if err != nil {
		return nil, err
	}
	return parseDefinitions(text)
}

// Get returns one job, or fails with NotFound.
func (s Store) Get(ctx context.Context, name string) (Job, error) {
	all, err := s.List(ctx)
	if err != nil {
		return Job{}, err
	}
	i, err := find(all, name)
	if err != nil {
		return Job{}, err
	}
	return all[i], nil
}

func find(all []Job, name string) (int, error) {
	if i := slices.IndexFunc(all, func(j Job) bool { return j.Name == name }); i >= 0 {
		return i, nil
	}
	return 0, &foci.Error{Kind: foci.NotFound, Where: "job " + foci.Clip(name), Msg: "there is no such job", Fix: "list the jobs", Command: "foci jobs"}
}

// errUnchanged ends an edit that has nothing to write.
var errUnchanged = errors.New("unchanged")

// edit changes the definitions atomically. It may call change several times.
func (s Store) edit(ctx context.Context, change func(all []Job) ([]Job, error)) error {
	_, err := s.Session.Update(ctx, Definitions, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
		before, err := parseDefinitions(old)
		if err != nil {
			return nil, err
		}
		all, err := change(slices.Clone(before))
		if err == nil {
			err = s.checkStarted(ctx, before, all)
		}
		if err != nil {
			return nil, err
		}
		if len(all) > MaxJobs {
			return nil, &foci.Error{Kind: foci.TooLarge, Msg: "the cluster has too many jobs", Fix: "list them with foci jobs, and remove some"}
		}
		slices.SortFunc(all, func(a, b Job) int { return strings.Compare(a.Name, b.Name) })
		return json.Marshal(definitions{all})
	})
	if errors.Is(err, errUnchanged) {
		return nil
	}
	return err
}

// Create defines a job, and returns the stored definition. The job's bucket must exist. The job covers every
// write that begins after Create has returned. Create fails with PreconditionFailed if the name is in use.
//
// The optional function check receives the other jobs, and can refuse the new job atomically.
func (s Store) Create(ctx context.Context, j Job, check func(others []Job) error) (Job, error) {
	s.Session = peer.With(s.Session, peer.Options{Ordinary: true})
	if err := s.prepare(ctx, &j); err != nil {
		return Job{}, err
	}
	err := s.edit(ctx, func(all []Job) ([]Job, error) {
		if _, err := find(all, j.Name); err == nil {
			return nil, &foci.Error{Kind: foci.PreconditionFailed, Where: "job " + j.Name, Msg: "the job already exists", Fix: "use another name"}
		}
		if check != nil {
			if err := check(all); err != nil {
				return nil, err
			}
		}
		return append(all, j), nil
	})
	return j, err
}

// AddRestored adds the missing jobs from a result of [Restored]. It returns the names that already belong to other jobs.
func (s Store) AddRestored(ctx context.Context, restored []byte) (skipped []string, err error) {
	jobs, err := parseDefinitions(restored)
	if err != nil {
		return nil, err
	}
	err = s.edit(ctx, func(all []Job) ([]Job, error) {
		skipped = nil
		for _, j := range jobs {
			if i, err := find(all, j.Name); err != nil {
				all = append(all, j)
			} else if all[i].ID != j.ID {
				skipped = append(skipped, j.Name)
			}
		}
		return all, nil
	})
	return skipped, err
}

// prepare validates a new job, and sets the fields that belong to the store.
func (s Store) prepare(ctx context.Context, j *Job) (err error) {
	if err := j.Validate(); err != nil {
		return err
	}
	j.Start, j.CompareAsked, j.Restored = Start{}, time.Time{}, false
	j.Start, err = s.nextStart(ctx, j)
	j.ID, j.Created = strings.ToLower(rand.Text()), j.Start.Time
	return err
}

// nextStart binds a job to the present bucket, and starts its feed.
func (s Store) nextStart(ctx context.Context, j *Job) (Start, error) {
	start := Start{Number: j.Start.Number + 1, Time: time.Now().UTC()}
	t := j.Kind.Traits()
	if !t.Bucket {
		return start, nil
	}
	if _, err := s.Session.StatBucket(ctx, j.Bucket); err != nil { // StatBucket also refreshes an outdated layout.
		return start, err
	}
	if !t.Periodic {
		feed, err := s.Session.Changes(ctx, j.Bucket, j.FeedOptions(""))
		if err != nil {
			return start, err
		}
		start.Cursor = feed.Cursor()
	}
	for {
		var err error
		if start.Marker, err = s.Marker(ctx, j.Bucket); err != nil || !start.Marker.IsZero() {
			return start, err
		}
		_, err = s.Session.Put(ctx, reserved.Name(reserved.Marker, j.Bucket), strings.NewReader(""), 0, client.PutOptions{IfAbsent: true})
		if err != nil && foci.KindOf(err) != foci.PreconditionFailed {
			return start, err
		}
	}
}

// Marker returns the version with which a bucket's marker was written, or zero if the bucket has no marker. It does not
// use Stat, whose version also changes when a compare-and-set only confirms the marker.
func (s Store) Marker(ctx context.Context, bucket string) (foci.Version, error) {
	o, err := s.Session.StatChange(ctx, reserved.Bucket, client.Change{Key: reserved.Marker + bucket})
	if err != nil || !o.Exists {
		return foci.Version{}, err
	}
	return o.Newest, nil
}

// BucketRemoved reports whether the job's bucket has been removed since the job's start. A bucket with the
// same name may exist again.
func (s Store) BucketRemoved(ctx context.Context, j *Job) (bool, error) {
	if !j.Kind.Traits().Bucket {
		return false, nil
	}
	marker, err := s.Marker(ctx, j.Bucket)
	return err == nil && marker != j.Start.Marker, err
}

// Update changes a job's destination, owner, interval, settings or pause. The job keeps its position and its
// failing keys. A mirror compares its bucket again if the destination or a setting other than the bandwidth
// changes. Update may call change several times.
func (s Store) Update(ctx context.Context, name string, change func(j *Job) error) (updated Job, err error) {
	err = s.edit(ctx, func(all []Job) ([]Job, error) {
		i, err := find(all, name)
		if err != nil {
			return nil, err
		}
		old := all[i]
		updated = old
		if err := change(&updated); err != nil {
			return nil, err
		}
		if !updated.sameSource(&old) || updated.Name != old.Name || updated.ID != old.ID {
			return nil, &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "the name and the source of a job cannot change", Fix: "remove the job and create a new job"}
		}
		if updated.Destination != old.Destination {
			updated.DestinationCreated = time.Time{}
		}
		if updated.Kind == Mirror && (updated.Destination != old.Destination || !sameCopies(updated.Spec, old.Spec)) {
			updated.askCompare()
		}
		all[i] = updated
		return all, updated.Validate()
	})
	return updated, err
}

func sameJSON(a, b json.RawMessage) bool {
	x, _ := json.Marshal(a) // Marshal compacts the text. Validate reports invalid JSON.
	y, _ := json.Marshal(b)
	return string(x) == string(y)
}

// askCompare raises CompareAsked, even if this process's clock is behind that of an earlier request.
func (j *Job) askCompare() {
	now := time.Now().UTC()
	if !now.After(j.CompareAsked) {
		now = j.CompareAsked.Add(time.Nanosecond)
	}
	j.CompareAsked = now
}

// Compare makes a mirror compare its whole bucket with the destination and retry its failing keys. It makes a
// notification rule retry its failing keys, and a periodic job run a round. The request counts as lag
// until the work is done, so [Store.AwaitDelivered] waits for it.
func (s Store) Compare(ctx context.Context, name string) error {
	_, err := s.Update(ctx, name, func(j *Job) error { j.askCompare(); return nil })
	return err
}

// Pause stops a job and keeps its position. Use [Store.AwaitStopped] to wait until the job has stopped.
func (s Store) Pause(ctx context.Context, name string) error {
	_, err := s.Update(ctx, name, func(j *Job) error { j.Paused = true; return nil })
	return err
}

// Resume continues a job. A job that was restored from a backup, or whose bucket was removed, starts again with
// the present bucket: a mirror compares the whole bucket, and a notification rule sends a gap event. A job whose destination
// was removed and defined again continues with the new destination.
//
// Resume does not look at the destination. To resume a mirror for an administrator, use package mirror.
func (s Store) Resume(ctx context.Context, name string) error {
	return s.ResumeIf(ctx, name, func(*Job) error { return nil })
}

// ResumeIf is like [Store.Resume], but first passes the job's present definition to the check function. If that
// function fails, ResumeIf changes nothing.
func (s Store) ResumeIf(ctx context.Context, name string, check func(*Job) error) error {
	old, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	start := old.Start
	removed, err := s.BucketRemoved(ctx, &old)
	if removed || old.Restored {
		start, err = s.nextStart(ctx, &old)
	}
	if err != nil {
		return err
	}
	var d *destination.Destination
	if old.NeedsDestination() {
		d, err = destination.NewStore(s.Session).Get(ctx, old.Destination)
		if err != nil && foci.KindOf(err) != foci.NotFound { // The job's status reports a missing destination.
			return err
		}
	}
	_, err = s.Update(ctx, name, func(j *Job) error {
		if err := check(j); err != nil {
			return err
		}
		if d != nil && j.Destination == d.Name {
			j.DestinationCreated = d.Created
		}
		if j.ID == old.ID && j.Start.Number < start.Number {
			j.Start, j.Restored, j.Arrived = start, false, time.Time{}
		}
		if j.Failback.Active { // Compare the bucket, because a failback can skip changes, and the feed does not report those.
			j.Failback.Active, j.Failback.Complete = false, false
			j.askCompare()
		}
		j.Paused, j.Resumed = j.Restored, time.Now().UTC()
		return nil
	})
	return err
}

// Remove removes a job with its undelivered changes, and returns the removed definition. It changes nothing at
// the destination. The nodes remove the job's other records later.
func (s Store) Remove(ctx context.Context, name string) (removed Job, err error) {
	err = s.edit(ctx, func(all []Job) ([]Job, error) {
		i, err := find(all, name)
		if err != nil {
			return nil, err
		}
		removed = all[i]
		return slices.Delete(all, i, i+1), nil
	})
	return removed, err
}

// Retire removes a job unless the job has been replaced or started again.
func (s Store) Retire(ctx context.Context, j *Job) error {
	return s.edit(ctx, func(all []Job) ([]Job, error) {
		i := slices.IndexFunc(all, func(o Job) bool { return o.ID == j.ID && o.Start.Number == j.Start.Number })
		if i < 0 {
			return nil, errUnchanged
		}
		return slices.Delete(all, i, i+1), nil
	})
}
