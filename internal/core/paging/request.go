package paging

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Object is an object as a quorum read has resolved it.
type Object struct {
	ID foci.ID
	// ReplicaState describes the records of the content.
	ReplicaState record.ReplicaState
	// Holders are the groups that are expected to hold all of those records, best first.
	Holders []foci.Group
	// Past reports that ReplicaState describes an earlier version. Such a state excludes void records.
	Past bool
}

// includes reports whether a record between the base and the newest record counts
// in the replica state. Any other base in that range arrived after the object was resolved.
func (o *Object) includes(e *record.Entry) bool {
	if e.Op.IsAnnotation() {
		return !o.Past
	}
	return !e.Op.IsBase() || e.Version == o.ReplicaState.Base
}

// Record returns the request for one record, with up to maxBytes of its payload.
func (o *Object) Record(v foci.Version, maxBytes uint32) Request {
	return Request{Fetch: wire.Fetch{ID: o.ID, From: v, To: v, Limit: 1, MaxBytes: maxBytes}, Wanted: o.wanted(), holders: o.Holders, anyGroup: true}
}

// wanted returns the [Request.Wanted] of the object. It is nil unless the object is a noncurrent version that consists
// of a single record. No version query has shown which groups hold that record, so each reply must be checked.
func (o *Object) wanted() func(*wire.FetchedEntry) bool {
	if !o.Past || o.ReplicaState.BaseOp != record.OpVersion || o.ReplicaState.Count != 1 {
		return nil
	}
	want := o.ReplicaState
	return func(e *wire.FetchedEntry) bool {
		var got record.ReplicaState
		got.Include(&e.Entry)
		return sameRecords(&got, &want)
	}
}

// Config sets the size of pages.
type Config struct {
	// Entries is the maximum number of records in one request.
	Entries uint32
	// Bytes is the maximum payload of one request. A [record.ManifestList] is always
	// fetched in full.
	Bytes uint32
}

// Default returns the largest pages that the protocol allows.
func Default() Config { return Config{Entries: wire.MaxFetchEntries, Bytes: foci.MaxPayload} }

// Request is a fetch that one of several groups must serve. The caller asks the
// groups in order, and goes on to the next group when a group fails or has no record
// in the range.
type Request struct {
	Fetch wire.Fetch
	// Wanted, if not nil, reports whether a group's first entry is the requested record. A group that has
	// another record counts as a group without the record.
	Wanted func(*wire.FetchedEntry) bool

	holders []foci.Group
	// anyGroup reports that a wrong reply is detected at once, so that groups outside [Object.Holders]
	// may be asked.
	anyGroup bool
	// past reports that a holder may lack records, so that the caller tries the holders in turn.
	past bool
	// demoted is the number of groups that are asked last because they returned a wrong reply. Only a
	// [Reader] sets demoted, and its requests have no holders.
	demoted int
}

// Avoid makes the request ask the given holders last, unless the caller depends on the order of the holders.
func (q *Request) Avoid(slow []foci.Group) {
	if len(slow) == 0 || q.past {
		return
	}
	q.holders = slices.Clone(q.holders)
	slices.SortStableFunc(q.holders, func(a, b foci.Group) int { return slices.Index(slow, a) - slices.Index(slow, b) })
}

// Groups returns the groups to ask. The argument lists all of the bucket's groups, nearest first.
func (q *Request) Groups(all []foci.Group) []foci.Group {
	if len(q.holders) == 0 {
		return Rotate(all, q.demoted)
	}
	hasLeft := func(g foci.Group) bool { return !slices.Contains(all, g) }
	if !q.anyGroup && !slices.ContainsFunc(q.holders, hasLeft) { // After a change of groups, the holders may all be gone.
		return q.holders
	}
	groups := make([]foci.Group, 0, len(all))
	for _, holds := range []bool{true, false} {
		for _, g := range all {
			if slices.Contains(q.holders, g) == holds {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// Rotate returns groups with the first n moved to the end. It does not modify groups.
func Rotate(groups []foci.Group, n int) []foci.Group {
	if len(groups) == 0 || n%len(groups) == 0 {
		return groups
	}
	n %= len(groups)
	return slices.Concat(groups[n:], groups[:n])
}

// Destroyed returns the error for a record that all groups have destroyed.
func Destroyed(v foci.Version) error {
	return foci.Errorf(foci.Gone, "version %v was destroyed during the read", v)
}
