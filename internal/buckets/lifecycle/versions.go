package lifecycle

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// maxBatch is how many expired versions of one key a run holds in memory, at 40 bytes each.
const maxBatch = 1 << 16

// expiry identifies an expired version and its successor. The successor is zero for a delete marker that is the only
// version of its key. Both are internal IDs, because the ID "null" could later refer to a newer version.
type expiry struct {
	version, successor foci.Version
	marker             bool // marker reports whether the version is a delete marker.
}

// batch holds the oldest expired versions of one key. Listings yield the newest version first, so a
// full batch overwrites its earliest entry.
type batch struct {
	limit int
	ring  []expiry
	added int
	// done is the newest version of the key that an earlier batch held. Locked versions are not deleted, so without
	// this field they would fill every later batch again.
	done foci.Version
}

func (b *batch) add(v, successor *client.ObjectVersion) {
	if !b.done.Less(v.Cursor) {
		return
	}
	e := expiry{version: v.Cursor, marker: v.DeleteMarker}
	if successor != nil {
		e.successor = successor.Cursor
	}
	if len(b.ring) < b.limit {
		b.ring = append(b.ring, e)
	} else {
		b.ring[b.added%b.limit] = e
	}
	b.added++
}

// take empties the batch and returns its entries, oldest first. The more result reports whether newer entries were
// overwritten.
func (b *batch) take() (oldest []expiry, more bool) {
	for i := range len(b.ring) {
		oldest = append(oldest, b.ring[(b.added-1-i)%b.limit])
	}
	more = b.added > b.limit
	b.ring, b.added, b.done = b.ring[:0], 0, foci.Version{}
	if more {
		b.done = oldest[len(oldest)-1].version
	}
	return oldest, more
}

// expireVersions applies NoncurrentVersionExpiration, and removes expired delete markers.
func (b *Bucket) expireVersions(ctx context.Context, r rule, at cursor) error {
	if !r.expiresVersions() {
		return nil
	}
	if r.ExpireDays > 0 && !r.ExpiresNoncurrent() && b.Session.Client().Bucket(b.Name).Versioning == client.VersioningOff {
		return nil // The bucket has no delete markers, so a second listing would find nothing.
	}
	expired := &batch{limit: maxBatch}
	s := &sieve{rule: r, drop: expired.add, keep: func(*client.ObjectVersion) {}}
	n := foci.Name{Bucket: b.Name}
	for v, err := range b.Session.ListVersions(ctx, b.Name, client.ListVersionsOptions{Prefix: r.Filter.Prefix, AfterKey: at.after}) {
		if err == nil && v.Key != n.Key {
			err = b.finishKey(ctx, n, s, expired)
			if err == nil && n.Key != "" {
				err = at.reached(n.Key)
			}
			n.Key = v.Key
		}
		if err != nil {
			return err
		}
		s.add(&v)
	}
	return b.finishKey(ctx, n, s, expired)
}

// finishKey deletes the expired versions of a key whose versions the sieve has received. It deletes
// the oldest version first, so that every version that remains after an interrupted run still has its
// successor. If the versions did not fit into one batch, finishKey lists the key again.
func (b *Bucket) finishKey(ctx context.Context, n foci.Name, s *sieve, expired *batch) error {
	for {
		s.endKey()
		oldest, more := expired.take()
		for _, e := range oldest {
			if err := b.deleteVersion(ctx, s.rule, n, e); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
		for v, err := range b.Session.Versions(ctx, n) {
			if err != nil {
				expired.take()
				return foci.Except(err, foci.NotFound)
			}
			s.add(&v)
		}
	}
}

// deleteVersion deletes an expired version. It skips a locked version. It also skips the version if, since the listing,
// its tags have changed or its successor has been deleted. Without its successor, the version may be current again.
func (b *Bucket) deleteVersion(ctx context.Context, r rule, n foci.Name, e expiry) error {
	if err := b.inForce(ctx, r); err != nil {
		return err
	}
	id := client.VersionID(e.version.String())
	if !e.marker {
		if locked, err := b.locked(ctx, n, id); err != nil || locked {
			return foci.Except(err, foci.NotFound)
		}
	}
	if len(r.Filter.Tags) > 0 {
		if v, err := b.Session.StatVersion(ctx, n, id); err != nil || !r.selects(v.Size, v.Meta) {
			return foci.Except(err, foci.NotFound)
		}
	}
	if !e.successor.IsZero() {
		if _, err := b.Session.StatVersion(ctx, n, client.VersionID(e.successor.String())); err != nil {
			return foci.Except(err, foci.NotFound)
		}
	}
	// Corrupt means that the current version is damaged. The old version then stays, and must not block the later keys.
	err := b.Session.ExpireVersion(ctx, n, id)
	if kind := foci.KindOf(err); kind == foci.PreconditionFailed || kind == foci.Corrupt || errors.Is(err, foci.ErrLocked) {
		return nil
	}
	return foci.Except(err, foci.NotFound)
}

// locked reports whether object lock protects a version with content at b.Now. The replicas decide by their own
// clocks; this check serves previews, and keeps refused deletions out of the audit log.
func (b *Bucket) locked(ctx context.Context, n foci.Name, id client.VersionID) (bool, error) {
	if b.Session.Client().Bucket(b.Name).ObjectLock == nil {
		return false, nil
	}
	lock, err := b.Session.ObjectLock(ctx, n, id)
	return lock.LegalHold || lock.RetainUntil.After(b.Now), err
}
