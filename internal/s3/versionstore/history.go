package versionstore

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// History holds a key's noncurrent versions and delete markers, which are stored as records.
type History struct {
	// Marker is the delete marker that is the key's latest version, or nil.
	Marker *Entry
	// Noncurrent holds the versions that have a successor, newest first.
	Noncurrent []Noncurrent
}

// Noncurrent is a version or delete marker that has a successor.
type Noncurrent struct {
	*Entry
	Since time.Time // Since is when the successor was created.
}

// History reads the versions of a key.
//
// A record is not necessarily noncurrent. The current version has a record too after it was
// restored, and while a write is replacing it. A delete writes its marker before it removes the
// object. History leaves out these records.
func (s Store) History(ctx context.Context, n foci.Name) (History, error) {
	c, err := s.now(ctx, n)
	if err != nil {
		return History{}, err
	}
	var h History
	var successor time.Time
	if c != nil {
		successor = c.a.Created(&c.Info)
	}
	for e, err := range s.Of(ctx, n) {
		switch {
		case err != nil:
			return History{}, err
		case c != nil && e.Version.Time >= c.version().Time:
			continue
		case len(h.Noncurrent) > 0 && sameNull(h.Noncurrent[len(h.Noncurrent)-1].Entry, e):
			continue
		case !successor.IsZero():
			h.Noncurrent = append(h.Noncurrent, Noncurrent{e, successor})
		case e.Marker:
			h.Marker = e
		}
		successor = objmeta.OfItem(&e.Item).Modified(&client.Info{Version: e.Version})
	}
	return h, nil
}

// Expire permanently removes an entry of a [History]. Unlike [Store.Drop] it never changes the
// current object, even if that object has taken over the entry's version ID.
func (s Store) Expire(ctx context.Context, e *Entry) error {
	if e.Null && !e.Marker {
		for other, err := range s.Of(ctx, e.Object) {
			if err == nil && other.Key != e.Key && sameNull(other, e) {
				_, err = s.Session.Remove(ctx, other.Record())
			}
			if err != nil {
				return err
			}
		}
	}
	_, err := s.Session.Remove(ctx, e.Record())
	return err
}

// sameNull reports whether two records of a key hold the same null version. Gateways of earlier
// releases store a second record when they replace a null version that was restored.
func sameNull(a, b *Entry) bool {
	return a.Null && b.Null && !a.Marker && !b.Marker && a.Version.Time == b.Version.Time
}

// Shadowed reports whether a newer null version hides the null version e. A key has several
// null versions only if a client other than the S3 gateway has written it.
func (s Store) Shadowed(ctx context.Context, e *Entry) (bool, error) {
	c, err := s.now(ctx, e.Object)
	if err != nil {
		return false, err
	}
	if c != nil && c.a.ID() == objmeta.Null {
		return c.version().Time != e.Version.Time, nil
	}
	first, err := s.Find(ctx, e.Object, objmeta.Null)
	return first != nil && first.Key != e.Key, err
}
