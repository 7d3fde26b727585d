package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Erasure is the erasure coding of a bucket. It is immutable, so layouts share it.
type Erasure struct {
	erasure.Scheme
	// Since is the epoch at which the current state began.
	Since foci.Epoch `json:"since"`
	// Done lists the backends that have expanded their shards since that epoch.
	Done []foci.BackendID `json:"done,omitempty"`
}

// SchemeOf returns the erasure coding of a bucket, or nil if the bucket is replicated.
func (l *Layout) SchemeOf(bucket string) *erasure.Scheme {
	if e := l.Buckets[bucket].Erasure; e != nil {
		return &e.Scheme
	}
	return nil
}

// CodeOf returns the code that may be needed to decode a bucket's large records. The result is zero if enough groups hold
// full copies, as in a replicated bucket.
func (l *Layout) CodeOf(bucket string) record.Code {
	if s := l.SchemeOf(bucket); s != nil && s.State != erasure.Growing && s.State != erasure.Leaving && sameGroups(s.Groups, l.GroupsOf(bucket)) {
		return s.Code
	}
	return record.Code{}
}

// TargetOf returns the placement that a bucket will have after its running conversion or change of groups. An empty
// name stands for the default groups.
func (l *Layout) TargetOf(bucket string) Placement {
	p, s := Placement{Groups: l.GroupsOf(bucket)}, l.SchemeOf(bucket)
	if r := l.RegroupOf(bucket); r != nil {
		p.Groups = r.Target
	}
	switch {
	case s == nil:
	case s.State == erasure.Expanding:
		p.Groups = s.Keep
	case s.State != erasure.Leaving && sameGroups(p.Groups, s.Groups):
		p.Code = s.Code
	}
	return p
}

// IsChanging reports whether a bucket has yet to reach the placement that [Layout.TargetOf] returns.
func (l *Layout) IsChanging(bucket string) bool {
	s := l.SchemeOf(bucket)
	return l.RegroupOf(bucket) != nil || s != nil && !s.IsCoding()
}

// HasErasure reports whether any bucket has erasure coding.
func (l *Layout) HasErasure() bool {
	for _, b := range l.Buckets {
		if b.Erasure != nil {
			return true
		}
	}
	return false
}

// MustExpand reports whether a bucket waits for a backend to expand its shards. A backend that gains token ranges
// must do so after its move.
func (l *Layout) MustExpand(bucket string, b *Backend) bool {
	e := l.Buckets[bucket].Erasure
	return e != nil && b != nil && e.State == erasure.Expanding && slices.Contains(e.Keep, b.Group) && !slices.Contains(e.Done, b.ID) &&
		!slices.ContainsFunc(l.Moves, func(m Move) bool { return m.To == b.ID })
}

// FinishExpansion records that a backend has expanded its shards of a bucket.
func (l *Layout) FinishExpansion(bucket string, id foci.BackendID) (*Layout, error) {
	b, err := l.backend(id)
	if err != nil {
		return nil, err
	}
	if !l.MustExpand(bucket, b) {
		return nil, refuse(foci.Invalid, l.name(id), "the backend has no shards of bucket "+foci.Clip(bucket)+" to expand", "")
	}
	next := l.next()
	entry := next.Buckets[bucket]
	e := *entry.Erasure
	e.Done = append(slices.Clone(e.Done), id)
	entry.Erasure = &e
	next.setBucket(bucket, entry)
	return next.validated()
}
