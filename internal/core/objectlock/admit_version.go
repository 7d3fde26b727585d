package objectlock

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

var (
	errTaken    = foci.Errorf(foci.Outbid, "another request has already used the new version's ID")
	errNotEmpty = foci.Errorf(foci.Outbid, "the object still has versions")
	errAlters   = lockedError("in a bucket with object lock, only the tags and the ACL of a version can change", "write a new version instead")
	// ErrDeleted is the error for an attempt to insert a deleted version again while its released lock record still
	// exists.
	ErrDeleted error = &foci.Error{Kind: foci.Gone, Msg: "the version ID cannot be used, because that version was deleted recently", Fix: "store the content as a new version, or try again in a few days"}
	errClosing       = &foci.Error{
		Kind: foci.Busy, Msg: "the bucket is being removed", Fix: "if the removal was interrupted, repeat it or set the bucket's object lock again", RetryAfter: 100 * time.Millisecond,
	}
	// ErrPending is the error for setting a lock while some node may still have a layout without object lock. Such a
	// node would accept any deletion.
	ErrPending error = &foci.Error{
		Kind: foci.Busy, Msg: "not every node has confirmed the bucket's object lock yet", Fix: "start all nodes, then enable object lock again", RetryAfter: 100 * time.Millisecond,
	}
)

// admitVersioned admits a record with a version header.
func (m *Machine) admitVersioned(now time.Duration, a *Admission, next step) quorum.Out {
	h, _ := record.VersionHeaderOf(a.Store.Record.Meta) // the record is valid
	if hidesOlder(&h) {
		return m.Fail(errHeader)
	}
	admit := func(now time.Duration) quorum.Out { return m.admitContent(now, a, next) }
	validate := func(now time.Duration) quorum.Out { return m.validate(now, a, a.Statements, admit) }
	return m.checkNull(now, a.NullID, &h, func(now time.Duration) quorum.Out { return m.compareErasure(now, a, h.Erased, validate) })
}

// compareErasure runs [Machine.compare] for the erasure that a replica stores together with a header.
func (m *Machine) compareErasure(now time.Duration, a *Admission, e record.Erasure, next step) quorum.Out {
	if !slices.Contains(a.Statements, Statement{ID: e.ID}) || mutant.On(mutant.ImpliedUncompared) {
		return next(now)
	}
	implied := &wire.Store{Record: e.Record(a.Store.Record.ID, m.name)}
	return m.compare(now, implied, func(now time.Duration, _ *comparison) quorum.Out { return next(now) })
}

// hidesOlder reports whether a header erases all older versions, or makes readers skip the version set.
func hidesOlder(h *record.VersionHeader) bool {
	return !h.Older || h.Erased.AndOlder || h.Replaces.AndOlder
}

// admitContent checks the version that a versioned record holds. For a tombstone, it checks that the tombstone hides no
// version.
func (m *Machine) admitContent(now time.Duration, a *Admission, next step) quorum.Out {
	r := &a.Store.Record
	switch h, _ := record.VersionHeaderOf(r.Meta); { // the record is valid
	case !r.Op.HoldsVersion():
		return m.requireEmpty(now, foci.Version{}, h.Erased.ID, next)
	case h.ID != r.Version:
		return m.match(now, h.ID, contentOf(r), next, m.refuseInsertion(a, next))
	case r.Op == record.OpMarker:
		return next(now)
	}
	return m.create(now, a, contentOf(r), next)
}

// takesNull reports whether a header would take the name "null" from the version with the given ID, which may be zero.
func takesNull(null foci.Version, h *record.VersionHeader) bool {
	return !null.IsZero() && (h.NullID != null && !h.Imported || h.ID != null && h.Null)
}

// checkNull refuses a header that would take the name "null" from a version that has had a lock. Readers find that
// version through the current header. The version was copied to every replica when its first lock was set, so the
// replica's own null ID is reliable.
func (m *Machine) checkNull(now time.Duration, null foci.Version, h *record.VersionHeader, next step) quorum.Out {
	if !takesNull(null, h) {
		return next(now)
	}
	return m.read(now, null, func(now time.Duration, s *snapshot) quorum.Out {
		if s.isBound() && !s.Released {
			return m.Fail(errHeader)
		}
		return next(now)
	})
}

// create makes sure that a new version has a lock record. Unless a node vouches for the version, all its replicas race
// to create that record.
func (m *Machine) create(now time.Duration, a *Admission, c content, next step) quorum.Out {
	lock, setting := a.Store.Lock, &a.Setting
	switch {
	case setting.Closing:
		return m.Fail(errClosing)
	case setting.Pending && (lock != record.Lock{} || setting.Mode != 0):
		return m.Fail(ErrPending)
	}
	again := func(now time.Duration) quorum.Out { return m.create(now, a, c, next) }
	return m.readOrAssume(now, a.Store.Record.Version, func(now time.Duration, s *snapshot) quorum.Out {
		content, err := s.fingerprint(c, m.keys)
		switch {
		case err != nil:
			return m.Fail(err)
		case s.Content == content && s.Requested == lock: // a released lock record means that the version was stored and then deleted
			return next(now)
		case !s.stored.Missing() && mutant.On(mutant.TakenIDAccepted):
			return next(now)
		case !s.stored.Missing():
			return m.Fail(errTaken)
		}
		s.Record = Record{Lock: lock, Requested: lock, Content: content, Key: s.Key}
		if lock.Mode != 0 || setting.Mode == 0 {
			return m.withinMaximum(now, &lock, a.Maximum, a.Admin, func(now time.Duration) quorum.Out { return m.write(now, s, next, again) })
		}
		return m.clocks(now, func(now time.Duration, t interval) quorum.Out {
			s.Lock.Mode, s.Lock.Until = setting.Mode, setting.End(t.latest)
			return m.write(now, s, next, again)
		})
	})
}

// refuseInsertion returns the step for a record whose version has a released lock record. The version's erasure may
// already be destroyed. If the version were then inserted again, it would keep the released lock record from being
// removed, and could never be locked.
func (m *Machine) refuseInsertion(a *Admission, next step) step {
	if !a.Store.Adds {
		return next
	}
	return func(time.Duration) quorum.Out { return m.Fail(ErrDeleted) }
}

// match checks new content for an existing version against the version's fingerprint. If the lock record has no content
// fingerprint yet, match saves the fingerprint of c in the field Seen, so that a concurrent first lock cannot protect
// different content. If the version was deleted, match calls the continuation named "released" instead of the one named
// "next".
func (m *Machine) match(now time.Duration, version foci.Version, c content, next, released step) quorum.Out {
	return m.read(now, version, func(now time.Duration, s *snapshot) quorum.Out {
		if s.Released {
			return released(now)
		}
		if mutant.On(mutant.ContentUnchecked) {
			return next(now)
		}
		content, err := s.fingerprint(c, m.keys)
		switch {
		case err != nil:
			return m.Fail(err)
		case s.wasAlwaysEncrypted() && c.key == "":
			return m.Fail(errAlters)
		case s.Content == content:
			return next(now)
		case s.isBound():
			return m.Fail(errAlters)
		case s.Seen == content, s.Seen == mixed, mutant.On(mutant.AdmittedUnnoted):
			return next(now)
		case s.Seen == Fingerprint{}:
			s.Seen = content
		default:
			s.Seen = mixed
		}
		return m.write(now, s, next, func(now time.Duration) quorum.Out { return m.match(now, version, c, next, released) })
	})
}

// requireEmpty fails if the object has a version below the given ID, or any version if that ID is zero. A
// tombstone would hide the versions from listings. The version that the tombstone itself erases does not count.
func (m *Machine) requireEmpty(now time.Duration, before, erased foci.Version, next step) quorum.Out {
	remains := func(v versioning.Version) bool { return !v.Erased && v.ID != erased }
	scan := versioning.NewScan(m.Config, m.name, versioning.Range{Before: before})
	return m.Begin(now, scan, func(now time.Duration) quorum.Out {
		switch page, err := scan.Result(); {
		case err != nil:
			return m.Fail(err)
		case slices.ContainsFunc(page.Versions, remains):
			return m.Fail(errNotEmpty)
		case page.Next.IsZero():
			return next(now)
		default:
			return m.requireEmpty(now, page.Next, erased, next)
		}
	})
}
