package versionstore

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

// Store manages the noncurrent versions and delete markers of objects.
type Store struct {
	*client.Session
	Now  func() time.Time
	Hold func(ctx context.Context, size int64) (release func(), err error) // Hold reserves the memory for copying content.

	// Proposed is a result of Propose, or zero. A write uses it if it is still newer than all
	// versions of the object.
	Proposed foci.Version
}

// Condition checks a write's precondition against the current version. Both arguments are nil if
// the object does not exist.
type Condition func(*client.Info, *objmeta.Attributes) error

// tries limits how often a write is attempted when it conflicts with other writes.
const tries = 32

var errContended = &foci.Error{Kind: foci.Busy, Msg: "the write conflicted repeatedly with concurrent writes to the object", Fix: "try again", RetryAfter: 50 * time.Millisecond}

// current is the current version of an object.
type current struct {
	client.Info
	a *objmeta.Attributes
}

// version returns the S3 version. For a null version, it is derived from the time of the original
// write.
func (c *current) version() foci.Version {
	if v, err := foci.ParseVersion(c.a.Version); err == nil {
		return v
	}
	return foci.Version{Time: c.a.Modified(&c.Info).UnixNano(), Nonce: c.Version.Nonce}
}

// condition returns the condition that the object is still c. Content with appends has no version
// to compare, so its condition is empty.
func (c *current) condition() client.Condition {
	switch {
	case c == nil:
		return client.Condition{IfAbsent: true}
	case c.Appends > 0:
		return client.Condition{}
	}
	return client.Condition{IfVersion: c.Version}
}

// now returns the current version of an object, or nil if the object does not exist.
func (s Store) now(ctx context.Context, n foci.Name) (*current, error) {
	info, err := s.Stat(ctx, n)
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return nil, nil
		}
		return nil, err
	}
	return &current{info, objmeta.Of(&info)}, nil
}

// next returns a version that is newer than all versions of the object.
func (s Store) next(ctx context.Context, n foci.Name, c *current) (foci.Version, error) {
	var newest int64
	if c != nil {
		newest = c.version().Time
	} else if e, err := s.Newest(ctx, n); err != nil {
		return foci.Version{}, err
	} else if e != nil {
		newest = e.Version.Time
	}
	if s.Proposed.Time > newest {
		return s.Proposed, nil
	}
	return foci.Version{Time: max(s.Now().UnixNano(), newest+1), Nonce: rand.Uint64()}, nil
}

// Propose returns a version for a later write of the object. It reserves nothing, so another write may
// create a newer version first.
func (s Store) Propose(ctx context.Context, n foci.Name) (foci.Version, error) {
	c, err := s.now(ctx, n)
	if err != nil {
		return foci.Version{}, err
	}
	return s.next(ctx, n, c)
}

// Put writes an object according to the bucket's versioning status. It checks the given condition
// against the current version, preserves that version if the bucket is versioned, and calls the put
// callback to store the new version. If versioning is suspended, the new version is null and
// replaces the previous null version.
//
// The callback receives the version ID for the new object and the condition under which it must
// store the object. After a conflict, Put calls the callback again.
func (s Store) Put(ctx context.Context, n foci.Name, status string, when Condition, put func(id string, c client.Condition) (client.Result, error)) (client.Result, error) {
	if status == "" && when == nil {
		return put("", client.Condition{})
	}
	keep := status == s3xml.Enabled
	for range tries {
		c, err := s.checkCurrent(ctx, n, when)
		if err != nil {
			return client.Result{}, err
		}
		if kept, err := s.keep(ctx, c, status); err != nil {
			return client.Result{}, err
		} else if !kept {
			continue
		}
		id := ""
		if keep {
			v, err := s.next(ctx, n, c)
			if err != nil {
				return client.Result{}, err
			}
			id = v.String()
		}
		res, err := put(id, c.condition())
		if foci.KindOf(err) == foci.PreconditionFailed {
			continue
		}
		if err == nil && status == s3xml.Suspended {
			err = s.dropNull(ctx, n, "")
		}
		return res, err
	}
	return client.Result{}, errContended
}

func (s Store) checkCurrent(ctx context.Context, n foci.Name, when Condition) (*current, error) {
	c, err := s.now(ctx, n)
	if err != nil || when == nil {
		return c, err
	}
	if c == nil {
		return nil, when(nil, nil)
	}
	return c, when(&c.Info, c.a)
}

// keep copies the current version to its record, unless it is a null version that is about to be
// replaced. keep returns false if the object has changed since c was read.
func (s Store) keep(ctx context.Context, c *current, status string) (bool, error) {
	if c == nil || status == "" || status == s3xml.Suspended && c.a.Version == "" {
		return true, nil
	}
	record, err := s.recordFor(ctx, c)
	if err != nil {
		return false, err
	}
	// A restored version has a record already, but may have been tagged or appended to since.
	if kept, err := s.now(ctx, record); err != nil || kept != nil && kept.a.Tags == c.a.Tags && kept.Size >= c.Size {
		return err == nil, err
	}
	o, err := s.Open(ctx, c.Name, client.OpenOptions{})
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return false, nil
		}
		return false, err
	}
	defer o.Close()
	if o.Info().Version != c.Version {
		return false, nil
	}
	return true, s.copy(ctx, o, record, c.Name.Key, client.Condition{})
}

// recordFor names the record of the current version. The nonce of a null version changes when
// it is restored or tagged, so its existing record is recognized by its time.
func (s Store) recordFor(ctx context.Context, c *current) (foci.Name, error) {
	if c.a.Version != "" {
		return recordOf(c.Name, c.version(), content), nil
	}
	e, err := s.Find(ctx, c.Name, objmeta.Null)
	if e != nil && !e.Marker && e.Version.Time == c.version().Time {
		return e.Record(), nil
	}
	return recordOf(c.Name, c.version(), null), err
}

// copy stores a version under another name: either as a record, in which case key is the object's
// key, or as the current object.
func (s Store) copy(ctx context.Context, from *client.Object, to foci.Name, key string, when client.Condition) error {
	info := from.Info()
	a := objmeta.Of(&info)
	if a.MD5 == nil && a.Joined == "" {
		a.Content = objmeta.Content{Size: &info.Size, Joined: a.ETag(&info)} // Keep the ETag, which would otherwise change with the version.
	}
	a.KeepAge(&info)
	a.Key = nil
	if upload.Clipped(to) {
		a.Key = []byte(key)
	}
	meta, err := a.EncodeCopy()
	if err != nil {
		return err
	}
	release, err := s.Hold(ctx, info.Size)
	if err != nil {
		return err
	}
	defer release()
	r := from.Range(0, -1)
	defer r.Close()
	_, err = s.Session.Put(ctx, to, r, info.Size, client.PutOptions{Meta: client.Meta(meta), IfAbsent: when.IfAbsent, IfVersion: when.IfVersion})
	return err
}
