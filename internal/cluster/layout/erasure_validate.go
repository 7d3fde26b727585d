package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// checkCodable returns an error if a bucket's erasure coding cannot change.
func (l *Layout) checkCodable(bucket string) error {
	switch where := RegroupSubject(bucket); {
	case !l.Allows(feature.Recovery):
		return errErasureLevel()
	case rights.IsReserved(bucket):
		return refuse(foci.Invalid, where, "the cluster's own buckets are always replicated", "name another bucket")
	case l.Buckets[bucket].Creating != nil:
		return refuse(foci.Invalid, where, "the bucket is still being created", "try again when foci bucket stat shows the bucket as ready")
	}
	return nil
}

// checkErasure validates the erasure coding of a bucket against its groups and the running change of groups.
func (l *Layout) checkErasure(name string, b *Bucket) error {
	e, isCreated := b.Erasure, b.Creating != nil && b.Creating.Erasure != record.Code{}
	if e == nil && !isCreated {
		return nil
	}
	var err error
	switch {
	case !l.Allows(feature.Recovery) || rights.IsReserved(name):
		err = foci.Errorf(foci.Invalid, "erasure coding needs feature level 3 and a name that is not reserved")
	case isCreated:
		_, err = l.newScheme(Placement{b.Creating.Erasure, b.Creating.Groups})
	}
	if err == nil && e != nil {
		if err = e.Check(); err == nil && !l.fitsState(name, b) {
			err = foci.Errorf(foci.Invalid, "the erasure coding has groups or an epoch that do not fit its state %q", e.State)
		}
	}
	if err != nil {
		return foci.Errorf(foci.Invalid, "bucket %s: %w", name, err)
	}
	return nil
}

func (l *Layout) fitsState(name string, b *Bucket) bool {
	e, r := b.Erasure, l.RegroupOf(name)
	if e.Since == 0 || e.Since > l.Epoch || !slices.IsSorted(e.Groups) || !slices.Equal(slices.Compact(sortedGroups(e.Keep)), e.Keep) ||
		len(e.Done) > 0 && e.State != erasure.Expanding {
		return false
	}
	movesAlone := r != nil && r.Bucket == name
	switch e.State {
	case erasure.Growing:
		return movesAlone && sameGroups(b.Groups, e.Keep)
	case erasure.Coding:
		return r == nil && sameGroups(b.Groups, e.Groups)
	case erasure.Expanding:
		return r == nil && isSubset(e.Keep, b.Groups)
	case erasure.Leaving:
		return movesAlone && isSubset(e.Keep, b.Groups)
	}
	return false
}

func (l *Layout) checkDefaultErasure(groups map[foci.Group]bool) error {
	p := l.DefaultErasure
	if p == nil {
		return nil
	}
	if _, err := l.newScheme(*p); err != nil {
		return err
	}
	return checkGroups("default erasure code", p.Groups, groups)
}

// CheckSuccessor fails if the next layout would make shards unreadable. A bucket may lose its erasure coding only after an
// expansion, or when the groups have confirmed that the bucket is empty. Every change of state must make older requests stale.
func (l *Layout) CheckSuccessor(next *Layout) error {
	isStale := next.Since == next.Epoch || slices.ContainsFunc(next.Recent, func(s Switch) bool {
		return s.Epoch == next.Epoch && slices.Equal(s.TokenRanges, []TokenRange{{}})
	})
	for _, name := range slices.Concat(l.CodedBuckets(), next.CodedBuckets()) {
		old, s := l.SchemeOf(name), next.SchemeOf(name)
		isKept := old != nil && s != nil && old.Code == s.Code && slices.Equal(old.Groups, s.Groups)
		if isKept && old.State == s.State && slices.Equal(old.Keep, s.Keep) {
			continue
		}
		isNew := old == nil || l.Buckets[name].Creating != nil && next.Buckets[name].Since == next.Epoch
		_, isListed := next.Buckets[name]
		hasEnded := s == nil && isListed && (old.State == erasure.Expanding || old.State == erasure.Leaving) && sameGroups(next.GroupsOf(name), old.Keep)
		if !isStale || !isKept && !isNew && !hasEnded {
			return refuse(foci.Internal, RegroupSubject(name), "the layout change would skip a step of erasure coding, so it was not applied", "report this as a bug")
		}
	}
	return nil
}
