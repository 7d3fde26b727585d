package versioning

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Lineage returns the lineage of the current record. It is zero if that record is not versioned.
func (c *Current) Lineage() (record.Lineage, error) {
	if !c.State.BaseOp.IsVersioned() {
		return record.Lineage{}, nil
	}
	return record.LineageOf(c.rawMeta)
}

// MayBeDestroyed reports whether a record with version v may have been destroyed together with the object's tombstone.
func (c *Current) MayBeDestroyed(v foci.Version) bool {
	return !c.State.BaseOp.IsVersioned() && !c.State.Watermark.Version.Less(v)
}

// WasDeleted reports whether an ID that is not a live version may once have been a version, as opposed to a write that
// lost to another ballot. The page argument must be a scan of that ID, and l must be the lineage of c.
//
// The result is inexact in one case: an erasure of all older versions covers the ID, and the lineage does not reach
// back to the ID. WasDeleted then returns true.
func (c *Current) WasDeleted(id foci.Version, page *Page, l *record.Lineage) bool {
	switch {
	case !c.State.BaseOp.IsVersioned():
		return c.MayBeDestroyed(id)
	case page.Floor.Less(id) && page.IsErased(id):
		return true // An ID gets an individual erasure only if it was a version.
	case !page.IsErased(id) && !c.Header.Replaces.Covers(id) && !c.Header.Erased.Covers(id):
		return false
	}
	return !l.Since.Less(id) || slices.Contains(l.Done, id)
}

// Implies reports whether the erasure of an ID is a side effect of the current record, and not the result of a
// deletion. In that case the ID belongs to a null version that the record has replaced, or precedes the object's first version.
func (c *Current) Implies(id foci.Version) bool {
	h := &c.Header
	if h.IsExpiry() {
		return false
	}
	return h.Null && h.Replaces.ID == id || h.Erased.ID == id && (h.Null || !h.ID.IsZero() && h.PrevID.IsZero())
}
