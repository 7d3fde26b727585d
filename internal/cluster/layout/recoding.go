package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
)

// This file has the layout's part in a conversion between two erasure codes. Package erasure explains the states.

// startRecoding begins to convert a steady bucket to another code.
func (ed ErasureEditor) startRecoding(bucket string, to Placement, absent []foci.Group) (*Layout, error) {
	l := ed.base
	old := l.SchemeOf(bucket)
	minSize := old.Threshold()
	if ed.minSize > int64(minSize) { // The free-space check ignores the full copies that a higher minimum size would need.
		return nil, refuse(foci.Invalid, RegroupSubject(bucket), "a change of the code cannot raise the minimum size", "raise the size after the conversion")
	}
	if !old.IsWide() {
		minSize = min(minSize, erasure.DefaultMinSize(to.Code, l.Buckets[bucket].FileSystem))
	}
	scheme, err := old.WithMinSize(cmp.Or(uint32(ed.minSize), minSize)).Convert(to.Code, to.Groups)
	if err != nil {
		return nil, err
	}
	next := newDraft(l)
	next.setScheme(bucket, scheme)
	if scheme.IsRecoding() {
		return next.validated()
	}
	if err := l.checkNewGroups(bucket, to.Groups, absent); err != nil {
		return nil, err
	}
	return next.startRegroup(l, bucket, to.Groups, outage{absent, ed.failed})
}

// steerRecoding continues or reverses a running conversion between two codes.
func (ed ErasureEditor) steerRecoding(bucket string, to Placement, absent []foci.Group) (*Layout, error) {
	s, next := ed.base.SchemeOf(bucket), newDraft(ed.base)
	isOther := to.Equal(Placement(*s.Other))
	switch {
	case !isOther && !to.Equal(Placement{s.Code, s.Groups}), ed.minSize != 0 && ed.minSize != int64(s.Threshold()):
		return nil, ed.base.refuseDuringRecoding(bucket)
	case s.State == erasure.Regrouping:
		return next.redirect(to.Groups, outage{absent, ed.failed})
	case isOther:
		next.setScheme(bucket, s.Reverse())
	case ed.base.MayLeave(bucket):
		return ed.BeginLeaving(bucket, absent)
	}
	return next.validated()
}

// refuseDuringRecoding returns the error for a request that conflicts with a conversion between two codes.
func (l *Layout) refuseDuringRecoding(bucket string) error {
	return refuseForNow(RegroupSubject(bucket), "the conversion to erasure code "+l.TargetOf(bucket).Erasure()+" is still running",
		"wait for it, or reverse it", "foci layout groups --wait", l.ReversalCommand(bucket))
}

// ReversalCommand returns the command that takes back a bucket's running conversion or change of groups.
func (l *Layout) ReversalCommand(bucket string) string {
	s := l.SchemeOf(bucket)
	if s == nil || l.RegroupOf(bucket) != nil && !s.HasTwoCodes() {
		return "foci layout groups --cancel"
	}
	code := s.Code
	if s.HasTwoCodes() {
		code = l.RecodedFrom(bucket).Code
	}
	if l.SubjectOf(bucket) == DefaultBucket && l.IsAutomatic() {
		return "foci redundancy " + code.String()
	}
	return "foci bucket set " + bucket + " --erasure " + code.String()
}

// RecodedFrom returns the placement that a bucket with two codes is leaving.
func (cat *Catalog) RecodedFrom(bucket string) Placement {
	s := cat.SchemeOf(bucket)
	if cat.TargetOf(bucket).Code == s.Code {
		return Placement(*s.Other)
	}
	return Placement{s.Code, s.Groups}
}

// RecodingBuckets lists the entries whose records are changing their code.
func (bs Buckets) RecodingBuckets() (names []string) {
	for name, b := range bs {
		if b.Erasure != nil && b.Erasure.IsRecoding() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// HasTurn reports whether the backends of group g should recode a bucket now. A backend that converts a record does so
// on all replicas, so one group can do most of the work. That group goes first, and the other groups then look for the
// records that it lacks.
func (l *Layout) HasTurn(bucket string, g foci.Group) bool {
	e := l.ErasureOf(bucket)
	inner, _ := e.Nested()
	return g == inner[0] || l.coversGroup(e.Done, inner[0])
}

// groupsForRecoding chooses the groups of a coded bucket under a code with n shards. It either adds groups or removes
// groups, but never does both. The result is empty if the rules of a manual cluster apply.
func (l *Layout) groupsForRecoding(bucket string, n int) ([]foci.Group, error) {
	s := l.SchemeOf(bucket)
	switch {
	case s.HasTwoCodes() && n == len(s.Other.Groups):
		return s.Other.Groups, nil
	case n <= len(s.Groups):
		return l.groupsToKeep(bucket, n), nil
	case l.IsPinned(bucket):
		return nil, nil
	}
	preferred, err := l.GroupsFor(n, s.Groups)
	if err != nil {
		return nil, err
	}
	return sortedGroups(slices.Concat(s.Groups, without(preferred, s.Groups))[:n]), nil
}

// followsRecoding reports whether a single layout change may replace the scheme old with next. At least one of the
// schemes has two codes.
func followsRecoding(old, next *erasure.Scheme) bool {
	if !old.IsCoding() || !next.IsCoding() {
		return false
	}
	own := Placement{old.Code, old.Groups}
	if next.IsRecoding() && own.Equal(Placement(*next.Other)) { // During a conversion, only a reversal may change the target code.
		return !old.IsRecoding() || Placement(*old.Other).Equal(Placement{next.Code, next.Groups})
	}
	return own.Equal(Placement{next.Code, next.Groups})
}
