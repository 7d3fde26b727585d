package versionstore

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

// Remove deletes the current object. It writes a tombstone only if the object exists, because
// tombstones for arbitrary keys would waste space. In a versioned bucket, Remove adds a delete
// marker and returns the marker's version ID.
func (s Store) Remove(ctx context.Context, n foci.Name, status string, when Condition) (id string, err error) {
	if status == "" {
		return "", s.remove(ctx, n, when)
	}
	keep := status == s3xml.Enabled
	for range tries {
		c, err := s.checkCurrent(ctx, n, when)
		if err != nil {
			return "", err
		}
		if kept, err := s.keep(ctx, c, status); err != nil {
			return "", err
		} else if !kept {
			continue
		}
		v, err := s.next(ctx, n, c)
		if err != nil {
			return "", err
		}
		record, id := recordOf(n, v, marker), v.String()
		if !keep {
			record, id = recordOf(n, v, nullMarker), objmeta.Null
		}
		if err := s.mark(ctx, record, n.Key); err != nil {
			return "", err
		}
		if c != nil {
			_, err = s.RemoveIf(ctx, n, c.condition())
		}
		if foci.KindOf(err) == foci.PreconditionFailed {
			if _, err := s.Session.Remove(ctx, record); err != nil {
				return "", err
			}
			continue
		}
		if err == nil && !keep {
			err = s.dropNull(ctx, n, record.Key)
		}
		return id, err
	}
	return "", errContended
}

// remove removes an object from an unversioned bucket.
func (s Store) remove(ctx context.Context, n foci.Name, when Condition) error {
	for range tries {
		c, err := s.checkCurrent(ctx, n, when)
		if err != nil || c == nil {
			return err
		}
		if when == nil {
			_, err = s.Session.Remove(ctx, n)
			return err
		}
		if _, err = s.RemoveIf(ctx, n, c.condition()); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
	return errContended
}

// mark writes a delete marker.
func (s Store) mark(ctx context.Context, record foci.Name, key string) error {
	a := new(objmeta.Attributes)
	if upload.Clipped(record) {
		a.Key = []byte(key)
	}
	meta, err := a.EncodeCopy()
	if err == nil {
		_, err = s.Session.Put(ctx, record, strings.NewReader(""), 0, client.PutOptions{Meta: client.Meta(meta)})
	}
	return err
}

// dropNull removes the records of an object's null versions, because S3 allows at most one null
// version per key. It keeps the record with the given key, if there is one.
func (s Store) dropNull(ctx context.Context, n foci.Name, but string) error {
	for e, err := range s.Of(ctx, n) {
		if err != nil {
			return err
		}
		if e.Null && e.Key != but {
			if _, err := s.Session.Remove(ctx, e.Record()); err != nil {
				return err
			}
		}
	}
	return nil
}

// Drop permanently deletes one version, and reports whether it was a delete marker. If it was the
// newest version, the previous version becomes current. A concurrent write may preserve the
// version.
func (s Store) Drop(ctx context.Context, n foci.Name, id string) (wasMarker bool, err error) {
	found := false
	for range tries {
		e, err := s.Find(ctx, n, id)
		if err != nil {
			return false, err
		}
		if e != nil {
			found, wasMarker = true, e.Marker
			if err := s.Expire(ctx, e); err != nil {
				return false, err
			}
		}
		c, err := s.now(ctx, n)
		if err != nil || c != nil && c.a.ID() != id || c == nil && !found {
			return wasMarker, err
		}
		if err = s.promote(ctx, n, c); foci.KindOf(err) != foci.PreconditionFailed {
			return wasMarker, err
		}
	}
	return wasMarker, errContended
}

// promote replaces the current version c, which may be nil, with the newest recorded version. If
// the newest record is a delete marker, or there is no record, promote removes c. The record of the
// promoted version stays, because a concurrent write may rely on it.
func (s Store) promote(ctx context.Context, n foci.Name, c *current) error {
	e, err := s.Newest(ctx, n)
	if err != nil {
		return err
	}
	if e == nil || e.Marker {
		if c != nil {
			_, err = s.RemoveIf(ctx, n, c.condition())
		}
		return err
	}
	o, err := s.Open(ctx, e.Record(), client.OpenOptions{})
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return foci.Errorf(foci.PreconditionFailed, "the previous version was deleted by a concurrent request")
		}
		return err
	}
	defer o.Close()
	return s.copy(ctx, o, n, "", c.condition())
}

// Any reports whether a bucket has earlier versions or delete markers.
func (s Store) Any(ctx context.Context, bucket string) (bool, error) {
	page, err := s.ListPage(ctx, upload.Reserved, client.ListOptions{Prefix: records + bucket + "/", Limit: 1})
	return len(page.Items) > 0, err
}
