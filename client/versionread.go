package client

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
)

// selection says which version a read returns. At most one field is set. The zero value selects
// the current version.
type selection struct {
	version foci.Version
	id      VersionID
	at      time.Time
}

func (sel *selection) isCurrent() bool {
	return sel.version.IsZero() && sel.id == "" && sel.at.IsZero()
}

func (sel *selection) check() error {
	if !sel.version.IsZero() && sel.id != "" || !sel.at.IsZero() && (!sel.version.IsZero() || sel.id != "") {
		return foci.Errorf(foci.Invalid, "conflicting options: set only one of Version, VersionID and At")
	}
	if !sel.at.IsZero() && sel.at.After(time.Now()) {
		return foci.Errorf(foci.Invalid, "the time %s is in the future", sel.at.Format(time.RFC3339Nano))
	}
	_, err := sel.id.selector()
	return err
}

// nanos converts a time to the clock of versions, which begins in 1970.
func nanos(t time.Time) int64 {
	if t.Unix() < 0 {
		return 0
	}
	return t.UnixNano()
}

// errMigrating is the error of a read at a past time while the bucket's older versions are still being migrated.
var errMigrating = &foci.Error{Kind: foci.Busy, Msg: "the bucket's earlier versions are still being migrated", Fix: "try again when foci bucket stat no longer shows the migration"}

func (s *Session) isMigrating(bucket string) bool {
	return s.client.layout.Load().Buckets[bucket].Migrating
}

// resolveVersion finds the selected version of a versioned object, whose current state is in the found argument.
func (s *Session) resolveVersion(ctx context.Context, n foci.Name, sel *selection, found *quorum.Found) (quorum.Found, error) {
	want, err := sel.id.selector()
	if err != nil {
		return quorum.Found{}, err
	}
	if !sel.version.IsZero() {
		want.ID = sel.version
	}
	if h, err := record.VersionHeaderOf(found.Meta); err == nil && sel.at.IsZero() && found.Entry.Version == found.ReplicaState.Base {
		switch selected := sel.isCurrent() || want.ID == h.ID && !want.Null || want.Null && h.Null; {
		case selected && found.Entry.Op == record.OpMarker:
			return quorum.Found{}, markerError(&h)
		case selected && found.Entry.Op == record.OpVersion:
			return *found, nil
		}
	}
	c, err := s.current(ctx, n)
	var v *versioning.Version
	switch {
	case err != nil:
	case sel.at.IsZero():
		v, err = s.findVersion(ctx, n, &c, want)
	default:
		v, err = s.versionAt(ctx, n, &c, nanos(sel.at))
	}
	switch {
	case err != nil:
		return quorum.Found{}, err
	case v == nil && nanos(sel.at) < c.Header.NullID.Time: // The null version may have replaced unversioned content.
		return s.retainedAt(ctx, n, quorum.Found{ReplicaState: c.State}, nanos(sel.at))
	case v == nil:
		return quorum.Found{}, errNotYet
	case v.Missing:
		return quorum.Found{}, foci.Errorf(foci.Gone, "no group has the content of version %v", v.ID)
	case v.Entry.Op == record.OpMarker:
		return quorum.Found{}, markerError(&v.Header)
	}
	past := quorum.Found{ReplicaState: c.State, Holders: s.client.layout.Load().GroupsOf(n.Bucket)}
	if v.ID != c.ID {
		past.Past, past.ReplicaState = true, record.ReplicaState{Base: v.Entry.Version, BaseOp: v.Entry.Op, Newest: v.Entry.Version}
		past.ReplicaState.Include(&v.Entry)
	}
	return past, nil
}

var errNotYet = foci.Errorf(foci.NotFound, "the object did not exist at that time")

func historyGone(format string, args ...any) error {
	return foci.Errorf(foci.Gone, "the object's state at that time is not kept: "+format, args...)
}

// versionAt returns the version that was current at time t, or nil if the object had none. It fails
// with Gone if the remaining versions do not prove which content was current.
func (s *Session) versionAt(ctx context.Context, n foci.Name, c *versioning.Current, t int64) (*versioning.Version, error) {
	if c.State.BaseOp.IsVersioned() && c.Revision.Time <= t {
		if c.ID.IsZero() {
			return nil, nil
		}
		return &c.Version, nil
	}
	var pick *versioning.Version
	if !c.ID.IsZero() && c.ID.Time <= t {
		pick = &c.Version
	}
	var erased, floor foci.Version // erased is the newest deleted ID that is not later than t.
	if replaced := c.Header.Replaces; replaced.ID.Time <= t || replaced.AndOlder {
		erased = replaced.ID
	}
	for r := (versioning.Range{Before: foci.Version{Time: t + 1}, Limit: 4}); !r.Before.IsZero(); r.Limit *= 4 {
		page, err := s.scanVersions(ctx, n, r)
		if err != nil {
			return nil, err
		}
		floor, r.Before, r.Limit = page.Floor, page.Next, min(r.Limit, 256)
		for i := 0; i < len(page.Versions) && (pick == nil || pick.ID.Less(page.Versions[i].ID)); i++ {
			if v := &page.Versions[i]; c.IsNoncurrent(v) {
				pick = v
			} else if v.Erased && erased.Less(v.ID) {
				erased = v.ID
			}
		}
		if pick != nil && !pick.ID.Less(page.Next) {
			break
		}
	}
	if pick == nil && erased.IsZero() && !floor.IsZero() && floor.Time <= t {
		if empty, err := s.emptySince(ctx, n, c, floor); err != nil || empty {
			return nil, err
		}
	}
	if erased.Less(floor) {
		erased = floor
	}
	return pick, checkPick(pick, erased, t)
}

// emptySince reports whether the object had no version between the floor and its oldest remaining
// version. The first version of a new or emptied object sets the floor and has no predecessor.
func (s *Session) emptySince(ctx context.Context, n foci.Name, c *versioning.Current, floor foci.Version) (bool, error) {
	oldest := c.Header
	for r, more := (versioning.Range{}), c.Header.Older; more; more = !r.Before.IsZero() {
		page, err := s.scanVersions(ctx, n, r)
		if err != nil {
			return false, err
		}
		for i := range page.Versions {
			if v := &page.Versions[i]; c.IsNoncurrent(v) {
				oldest = v.Header
			}
		}
		r.Before = page.Next
	}
	return oldest.PrevID.IsZero() && oldest.Erased.ID == floor, nil
}

// checkPick fails if it cannot prove that the pick argument was the current content at time t. The pick is the newest
// remaining version that existed at t. The erased argument is the newest deleted ID that may have existed at t.
func checkPick(pick *versioning.Version, erased foci.Version, t int64) error {
	var since foci.Version // the last time before t at which the picked version was certainly current
	if pick != nil {
		if pick.Header.Written.Time > t {
			return historyGone("version %v was appended to later", pick.ID)
		}
		if since = pick.ID; pick.Entry.Version.Time <= t {
			since = pick.Entry.Version
		}
	}
	if since.Less(erased) {
		return historyGone("a version that may have been current then was deleted")
	}
	return nil
}

// retainedAt returns the state of unversioned content at time t, from the retained history.
func (s *Session) retainedAt(ctx context.Context, n foci.Name, current quorum.Found, t int64) (quorum.Found, error) {
	if state := &current.ReplicaState; !state.Newest.IsZero() && newest(state).Time <= t && !state.BaseOp.IsVersioned() {
		if !state.Exists() {
			return quorum.Found{}, errNotYet
		}
		return current, nil
	}
	var horizon foci.Version
	var pick record.Entry
	followed, lost := false, false
	for e, err := range s.log(ctx, n, &horizon) {
		switch {
		case err != nil:
			return quorum.Found{}, err
		case e.Op.IsAnnotation():
		case e.Version.Time <= t && !e.Op.IsVersioned():
			pick = e.Entry
		case !followed && e.Op.IsBase():
			followed = true
			if l, err := record.LineageOf(e.Meta); err == nil && e.Op.IsBallot() && pick.Op.IsBallot() {
				lost = l.Since.Less(pick.Version) && l.Of.Newest != pick.Version && !slices.Contains(l.Done, pick.Version)
			}
		}
	}
	switch {
	case pick.Version.Less(horizon), pick.Op == 0 && t < current.ReplicaState.Watermark.Version.Time:
		return quorum.Found{}, historyGone("it is beyond the history limit")
	case lost:
		return quorum.Found{}, historyGone("write %v may never have taken effect", pick.Version)
	case pick.Op == 0, pick.Op.IsTombstone():
		return quorum.Found{}, errNotYet
	}
	past, err := s.asOf(ctx, n, current, pick.Version, &horizon)
	if err != nil && foci.KindOf(err) == foci.NotFound {
		err = historyGone("%v", err)
	}
	return past, err
}

// describe fills in the fields that come from the object's base record.
func (i *Info) describe(e *record.Entry, meta []byte) error {
	i.Encryption, i.isEncryptedInline = encryptionOf(e.Encryption), e.Encryption.IsSalted() && !e.Manifest
	if i.Meta = record.ContentMeta(e.Op, meta); !e.Op.IsVersioned() {
		return nil
	}
	h, err := record.VersionHeaderOf(meta)
	i.VersionID, i.Written = versionIDOf(&h), h.Written
	return err
}

// versionHistory yields the versions of a versioned object, oldest first. Replicas list versions
// newest first, so a first pass finds the page boundaries.
func (s *Session) versionHistory(ctx context.Context, n foci.Name, c *versioning.Current, yield func(HistoryEntry) bool) error {
	entry := func(v *versioning.Version) HistoryEntry {
		e := HistoryEntry{Version: v.ID, Op: OpPut, Size: int64(v.Entry.Size), Writer: s.reportedWriter(v.Writer)}
		if v.Entry.Op == record.OpMarker {
			e.Op = OpRemove
		}
		return e
	}
	var bounds []foci.Version
	for before := c.State.Base.Next(); c.Header.Older && !before.IsZero(); {
		page, err := s.scanVersions(ctx, n, versioning.Range{Before: before})
		if err != nil {
			return err
		}
		bounds, before = append(bounds, before), page.Next
	}
	var oldest foci.Version // the lowest ID that has not been yielded
	for _, bound := range slices.Backward(bounds) {
		var entries []HistoryEntry
		for before := bound; oldest.Less(before); {
			page, err := s.scanVersions(ctx, n, versioning.Range{Before: before})
			if err != nil {
				return err
			}
			for i := range page.Versions {
				if v := &page.Versions[i]; c.IsNoncurrent(v) && !v.ID.Less(oldest) {
					entries = append(entries, entry(v))
				}
			}
			before = page.Next
		}
		for _, e := range slices.Backward(entries) {
			if !yield(e) {
				return nil
			}
		}
		oldest = bound
	}
	if !c.ID.IsZero() {
		yield(entry(&c.Version))
	}
	return nil
}
