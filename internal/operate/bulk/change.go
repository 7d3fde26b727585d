package bulk

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Action is the kind of a [Change].
type Action int

// The actions. Only Expire and Delete destroy content.
const (
	Undelete Action = iota // Undelete deletes the delete markers above an object's newest content.
	Restore                // Restore copies the content of an earlier time onto its own key.
	Remove                 // Remove adds a delete marker.
	Expire                 // Expire deletes a version, unless that would change the object's current content.
	Delete                 // Delete deletes a version, even the current version.
)

// Change is one change of one object.
type Change struct {
	Action Action
	Name   foci.Name
	// ID selects the version for Expire and Delete. Unlike the version ID "null", this ID cannot select a version that
	// is written later.
	ID client.VersionID
	// IsMarker reports that the version is a delete marker.
	IsMarker bool
	// Source describes the content that Restore copies, and Copy holds the options of that copy.
	Source client.Info
	Copy   client.CopyOptions
}

// sealed holds the options that let a session copy objects that have a customer's key.
var sealed = peer.Options{CustomerSealed: true}

// Apply performs the change.
func (c *Change) Apply(ctx context.Context, s *client.Session) (err error) {
	if (c.Action == Restore || c.Action == Remove) && s.Client().Bucket(c.Name.Bucket).Versioning != client.VersioningEnabled {
		return foci.Errorf(foci.PreconditionFailed, "versioning is not enabled in bucket %s, so the newer content would be lost; enable it first", c.Name.Bucket)
	}
	switch c.Action {
	case Undelete:
		_, err = s.Undelete(ctx, c.Name)
	case Restore:
		err = c.restore(ctx, peer.With(s, sealed))
	case Remove:
		_, err = s.Delete(ctx, c.Name, client.Condition{})
	case Expire:
		err = s.ExpireVersion(ctx, c.Name, c.ID)
	case Delete:
		_, err = s.DeleteVersion(ctx, c.Name, c.ID)
	}
	return err
}

// restore copies the earlier content. If that content is plain, the copy gets the master key of the content that it replaces.
func (c *Change) restore(ctx context.Context, s *client.Session) error {
	o := c.Copy
	if c.Source.Encryption.IsZero() && o.Encryption.IsZero() {
		current, err := s.Stat(ctx, c.Name)
		// A missing or damaged object has no encryption to keep, and must remain restorable.
		if kind := foci.KindOf(err); err != nil && kind != foci.NotFound && kind != foci.Corrupt {
			return err
		}
		o.Encryption.Key = current.Encryption.Key
	}
	_, err := s.Copy(ctx, c.Name, c.Name, o)
	return err
}

// CheckLock fails with [foci.ErrLocked] if object lock protects the version that the change deletes. It serves previews, and
// assumes that the session does not bypass governance retention.
func (c *Change) CheckLock(ctx context.Context, s *client.Session) error {
	if c.ID == "" || c.IsMarker || s.Client().Bucket(c.Name.Bucket).ObjectLock == nil {
		return nil
	}
	lock, err := s.ObjectLock(ctx, c.Name, c.ID)
	if err == nil && (lock.LegalHold || lock.RetainUntil.After(time.Now())) {
		return foci.ErrLocked
	}
	return err
}

// version holds the facts that tasks need about a version.
type version struct {
	cursor   foci.Version
	written  int64 // written is the time of the last append or put, in ns since 1970, or zero.
	size     int64
	isMarker bool
	replaced time.Time // replaced is when the next version was added. It is zero for the current version.
}

func versionOf(v *client.ObjectVersion, replaced time.Time) version {
	return version{v.Cursor, v.Written.Time, v.Size, v.DeleteMarker, replaced}
}
