package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A restore saves as much of a damaged object as it safely can. The object is read twice: first to find the damage, and
// then to store the usable records. These invariants hold:
//
//  1. Content is restored completely or not at all.
//  2. Older content never takes the place of lost content. If its current content is lost, an unversioned object is not
//     restored, and a versioned object gets a delete marker above its remaining versions.
//  3. The report lists every object that has lost a record.

// isDamage reports whether an error describes damage to the backup that a restore can pass over.
func isDamage(err error) bool {
	var noKey *archive.KeyError
	var stop *stopError
	return foci.KindOf(err) == foci.Corrupt && !errors.As(err, &noKey) && !errors.As(err, &stop)
}

// lostObject is a [savedObject] without any readable record.
type lostObject struct {
	name foci.Name
	err  error
}

func (o lostObject) Records() []int                                    { return []int{0} }
func (o lostObject) Read(context.Context, int) (*record.Record, error) { return nil, o.err }
func (o lostObject) ChunksOf(*record.Record) ([]int, error)            { return nil, o.err }
func (o lostObject) Name(context.Context) (foci.Name, error)           { return o.name, nil }

// salvaged is a [savedObject] that has only the usable records of the object that it wraps.
type salvaged struct {
	savedObject
	usable []int
	newest foci.Version // newest is the version of the newest usable record of a versioned object.

	damage      error     // damage is the first damage that was found, or nil.
	name        foci.Name // name is set only for a damaged object, and is zero if it is unreadable.
	currentLost bool      // currentLost reports that the damage may affect the current content.
}

// Records returns the usable records. There may be none.
func (s *salvaged) Records() []int { return s.usable }

// salvage reads all records and chunks of an object, and selects the usable records.
func salvage(ctx context.Context, o savedObject) (_ *salvaged, err error) {
	s, chunks := &salvaged{savedObject: o}, map[int]error{}
	var plain, versioned []int
	for _, position := range o.Records() {
		r, err := readComplete(ctx, o, position, chunks)
		switch {
		case isDamage(err): // The unreadable record may have replaced, extended or voided all earlier content.
			s.damage, s.currentLost, plain = cmp.Or(s.damage, err), true, nil
		case err != nil:
			return nil, err
		case r.Op.IsFact():
			versioned = append(versioned, position)
		case r.Op.IsVersioned():
			versioned, s.newest, s.currentLost = append(versioned, position), r.Version, false
		case !s.newest.IsZero(): // An unversioned record above a versioned record never took effect.
		case r.Op.IsBase():
			plain, s.currentLost = append(plain, position), false
		case !s.currentLost:
			plain = append(plain, position)
		}
	}
	if s.damage == nil {
		s.usable = o.Records()
		return s, nil
	}
	s.usable = plain
	if !s.newest.IsZero() {
		s.usable = versioned
	}
	s.name, err = o.Name(ctx)
	return s, err
}

// readComplete reads a record and verifies its chunks. The map holds the results for the chunks that were read earlier.
func readComplete(ctx context.Context, o savedObject, position int, verified map[int]error) (*record.Record, error) {
	r, err := o.Read(ctx, position)
	if err != nil || !r.Manifest {
		return r, err
	}
	chunks, err := o.ChunksOf(r)
	if err != nil {
		return nil, err
	}
	for _, chunk := range chunks {
		if _, ok := verified[chunk]; !ok {
			_, verified[chunk] = o.Read(ctx, chunk)
		}
		if err := verified[chunk]; err != nil {
			return nil, err
		}
	}
	return r, nil
}

// each calls visit for the usable records. Each chunk precedes its first manifest record.
func (s *salvaged) each(ctx context.Context, visit func(*record.Record) error) error {
	visited := map[int]bool{}
	for _, position := range s.usable {
		r, err := s.Read(ctx, position)
		var chunks []int
		if err == nil && r.Manifest {
			chunks, err = s.ChunksOf(r)
		}
		if err != nil {
			return err
		}
		for _, at := range chunks {
			if visited[at] {
				continue
			}
			visited[at] = true
			chunk, err := s.Read(ctx, at)
			if err == nil {
				err = visit(chunk)
			}
			if err != nil {
				return err
			}
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}

// loss describes what a damaged object has lost.
func (s *salvaged) loss() error {
	switch {
	case s.name == foci.Name{}:
		return fmt.Errorf("one or more objects with unreadable names are lost: %w", s.damage)
	case !s.currentLost:
		return fmt.Errorf("%v has its current content, but may have lost older versions: %w", s.name, s.damage)
	case len(s.usable) > 0:
		return fmt.Errorf("%v has lost its current version, and has only noncurrent versions in the backup: %w", s.name, s.damage)
	}
	return fmt.Errorf("%v is lost: %w", s.name, s.damage)
}

// hideVersions stores a delete marker above the given version. Two calls with the same arguments store one marker.
func (c *cluster) hideVersions(ctx context.Context, n foci.Name, newest foci.Version, at time.Time) error {
	o := client.PutVersionOptions{ID: foci.Version{Time: max(at.UnixNano(), newest.Time+1)}, DeleteMarker: true}
	o.ID.Nonce = substituteNonce(o.ID)
	s := c.client.Session(client.SessionOptions{Timeout: requestTimeout})
	describe := func() string {
		return "the delete marker that keeps an older version of " + n.String() + " from being current"
	}
	return c.failures.tolerate(c.retry(ctx, describe, func(int) error {
		_, err := s.PutVersion(ctx, n, bytes.NewReader(nil), 0, o)
		return err
	}))
}

// salvageUnit passes the usable records of a damaged unit to the store function, which hands them to the loader.
func (r *restoring) salvageUnit(ctx context.Context, unit int, l *loader, store func(*record.Record) error) error {
	err := r.from.objects(ctx, unit, Selection{}, r.unwrap(ctx), func(o savedObject) error {
		if err := r.salvageObject(ctx, r.units[unit], o, l, store); err != nil {
			return &stopError{err}
		}
		return nil
	}, func() error { return nil })
	if !isDamage(err) {
		return err
	}
	r.failures.add(err)
	r.lost.add(r.units[unit], foci.Name{})
	return nil
}

func (r *restoring) salvageObject(ctx context.Context, u unit, o savedObject, l *loader, store func(*record.Record) error) error {
	s, err := salvage(ctx, o)
	if err == nil {
		err = s.each(ctx, store)
	}
	if err != nil || s.damage == nil {
		return err
	}
	r.failures.add(s.loss())
	if s.currentLost || s.name.Bucket == "" {
		r.lost.add(u, s.name)
	}
	if !s.currentLost || len(s.usable) == 0 {
		return nil
	}
	if err := l.settle(); err != nil {
		return err
	}
	return r.hideVersions(ctx, s.name, s.newest, r.done.Began)
}

// restoreUsable restores the usable records of an object after a first attempt has failed. The cause argument is the
// error of that attempt.
func (r *objectRestore) restoreUsable(ctx context.Context, cause error) error {
	s, err := salvage(ctx, r.object)
	switch {
	case err != nil:
		return stopAtKey(err)
	case s.damage == nil: // The damage is in the cluster.
		return cause
	case s.name != foci.Name{} && !r.has(s.name):
		return nil
	}
	r.failures.add(s.loss())
	r.object, r.unread, r.currentLost = s, nil, s.currentLost
	if err := r.restore(ctx); err != nil || !s.currentLost || r.inserted.IsZero() {
		return err
	}
	var present presentVersions
	err = r.retry(ctx, r.name.String, func(int) (err error) {
		present, err = r.listPresent(ctx, r.name)
		return err
	})
	if err != nil || present.current.DeleteMarker || present.current.Cursor != r.inserted {
		return err
	}
	return r.hideVersions(ctx, r.name, r.inserted, time.Now())
}
