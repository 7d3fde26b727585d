package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

// PlacementsOf returns the placements on which a bucket's records depend at present. The first one has all of the bucket's
// groups. Its code is zero if enough groups hold full copies, as in a replicated bucket. Only a conversion between two
// codes has a second placement.
func (cat *Catalog) PlacementsOf(bucket string) []Placement {
	all, s := Placement{Groups: cat.GroupsOf(bucket)}, cat.SchemeOf(bucket)
	if s == nil || s.State == erasure.Growing || s.State == erasure.Leaving {
		return []Placement{all}
	}
	own := Placement{s.Code, s.Groups}
	switch hasAll := SameGroups(s.Groups, all.Groups); {
	case s.IsRecoding() && hasAll:
		return []Placement{own, Placement(*s.Other)}
	case s.IsRecoding():
		return []Placement{Placement(*s.Other), own}
	case hasAll:
		all.Code = s.Code
	case s.HasTwoCodes():
		return []Placement{all, own}
	}
	return []Placement{all}
}

// TargetOf returns the placement that a bucket will have after its running conversion or change of groups. An empty
// name stands for the default groups.
func (cat *Catalog) TargetOf(bucket string) Placement {
	p, s := Placement{Groups: cat.GroupsOf(bucket)}, cat.SchemeOf(bucket)
	if r := cat.RegroupOf(bucket); r != nil {
		p.Groups = r.Target
	}
	switch {
	case s == nil:
	case s.IsRecoding():
		p = Placement{s.Code, s.Groups}
	case s.HasTwoCodes() && SameGroups(p.Groups, s.Other.Groups):
		p.Code = s.Other.Code
	case s.State == erasure.Expanding:
		p.Groups = s.Keep
	case s.State != erasure.Leaving && SameGroups(p.Groups, s.Groups):
		p.Code = s.Code
	}
	return p
}

// IsChanging reports whether a bucket has yet to reach the placement that [Catalog.TargetOf] returns.
func (cat *Catalog) IsChanging(bucket string) bool {
	s := cat.SchemeOf(bucket)
	return cat.RegroupOf(bucket) != nil || s != nil && !s.IsSteady()
}

// ContentHolders returns the groups on which the content of a bucket's large records depends, with one entry for each code
// that a record may have. A read needs [Placement.Sources] of an entry's groups.
func (cat *Catalog) ContentHolders(bucket string) []Placement {
	current, scheme := cat.GroupsOf(bucket), cat.SchemeOf(bucket)
	switch {
	case scheme == nil:
	case scheme.IsRecoding():
		return cat.PlacementsOf(bucket)
	case scheme.IsCoding(), scheme.State == erasure.Expanding && isSubset(scheme.Groups, current):
		return []Placement{{scheme.Code, scheme.Groups}}
	case isSubset(scheme.Keep, current) && isSubset(scheme.Keep, scheme.Groups): // The other groups may have only shards.
		return []Placement{{Groups: scheme.Keep}}
	}
	return []Placement{{Groups: current}}
}

// NewBucket describes a bucket to create.
type NewBucket struct {
	Name         string
	Groups       []foci.Group
	HistoryLimit *HistoryLimit
	// Erasure is the bucket's code. The zero code means replication, and nil means the default; see [Layout.PlacementFor].
	Erasure    *record.Code
	FileSystem bool
	// ErasureMinSize is the size above which objects are stored as shards, or 0 for the default.
	ErasureMinSize int64
	// Replicas is the fixed number of replicas, or 0. [Layout.ChooseGroups] turns it into groups.
	Replicas int
	// Compression is the new bucket's setting. If it is empty, [Catalog.DefaultCompression] applies.
	Compression Compression
	// Settings is applied in the layout change that makes the bucket usable. It may be nil.
	Settings *BucketChange
	// KeepPlacement leaves the name on its present groups and code, so that its tombstones need not be gone. The caller must
	// have given the name the placement that the other fields describe.
	KeepPlacement bool
	// Now is the time of the creation, in nanoseconds since 1970. Earlier history belongs to a removed bucket.
	Now int64
}

// refuseRecoding returns the error for a change of the code or the groups of a bucket that has shards.
func (l *Layout) refuseRecoding(bucket string) error {
	s := l.SchemeOf(bucket)
	fix, command := "to replace a node or disk, keep its group; otherwise first restore full copies", ErasureCommand(bucket, "off", "GROUPS")
	if !l.IsPinned(bucket) {
		fix, command = "first restore full copies", "foci bucket set "+bucket+" --erasure off --wait"
	}
	if !s.IsSteady() {
		fix, command = "wait for the running conversion", "foci layout groups --wait"
	}
	subject := "the bucket"
	if l.Buckets[bucket].Removed {
		subject = "the removed bucket"
	}
	return refuse(foci.Invalid, RegroupSubject(bucket), subject+" stores shards of erasure code "+s.Code.String()+", so it cannot get this code or these groups", fix, command)
}
