package layout

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
)

// Follows checks that a node may replace its current layout with l, which is a different
// layout with an equal or higher epoch. Follows returns an error if l would undo changes that
// the node has seen. The error has kind Denied if the layouts are unrelated, and NotReady
// otherwise.
func (l *Layout) Follows(current *Layout) error {
	end := l.Ends(current.Lineage)
	branched := foci.Epoch(0)
	if l.Lineage == current.Lineage && l.Epoch > current.Epoch {
		branched = divergedAt(l, current)
	}
	switch {
	case branched > 0:
		return divergedError(fmt.Sprintf("the layout of epoch %d does not descend from this node's layout of epoch %d: there are two layouts of epoch %d, because the keepers were restored from an older copy", l.Epoch, current.Epoch, branched))
	case l.Lineage == current.Lineage && l.Epoch > current.Epoch, l.Lineage != current.Lineage && current.Epoch <= end:
		return nil
	case l.Lineage == current.Lineage && (!l.Lineage.IsZero() || l.hasNodeOf(&current.Members)):
		return divergedError(fmt.Sprintf("there are two different layouts of epoch %d: the keepers were restored from an older copy", l.Epoch))
	case end > 0:
		return divergedError(fmt.Sprintf("the keepers were recovered from the layout of epoch %d, but this node has the layout of epoch %d", end, current.Epoch))
	case slices.ContainsFunc(l.Ended, func(e Ended) bool { return current.Ends(e.Lineage) > 0 }):
		return divergedError("the keepers were recovered twice, each time without some of the nodes")
	}
	return refuse(foci.Denied, "layout", fmt.Sprintf("the layout of epoch %d belongs to another cluster with the same name", l.Epoch),
		"foci init was run twice: give all nodes the same layout")
}

// Repeats reports whether the result of an edit differs from its base only in the epoch.
func (l *Layout) Repeats(base *Layout) bool {
	same := *l
	same.Epoch = base.Epoch
	return reflect.DeepEqual(&same, base)
}

// CheckSuccessor fails if the next layout would make shards unreadable. A bucket may lose its erasure coding only after an
// expansion, or when the groups have confirmed that the bucket is empty. Every change of state must make older requests stale.
// CheckSuccessor also fails if a disk would get two replicas or shards of an object.
func (l *Layout) CheckSuccessor(next *Layout) error {
	isStale := next.switchesWholeRing(next.Epoch)
	isRegrouped := l.RegroupOf(DefaultBucket) != nil || next.Regrouped != l.Regrouped
	if (l.HasDefaultBucket() || next.HasDefaultBucket()) && !isRegrouped && !l.IsRenewingDefault() && !SameGroups(l.GroupsOf(DefaultBucket), next.GroupsOf(DefaultBucket)) {
		return refuse(foci.Internal, RegroupSubject(DefaultBucket), "the buckets would get other groups without their data, so the layout change was not applied", "report this as a bug")
	}
	for _, name := range slices.Concat(l.CodedBuckets(), next.CodedBuckets()) {
		isCreated := l.Buckets[name].Creating != nil && next.Buckets[name].Since == next.Epoch
		if !isCreated && l.Regroup != nil && next.Regroup != nil && l.isStaying(name) != next.isStaying(name) {
			return refuse(foci.Internal, RegroupSubject(name), "the bucket would join or leave the running change of groups, so the layout change was not applied", "report this as a bug")
		}
		old, s := l.SchemeOf(name), next.SchemeOf(name)
		isKept := old != nil && s != nil && old.Code == s.Code && slices.Equal(old.Groups, s.Groups)
		if isKept && old.State == s.State && slices.Equal(old.Keep, s.Keep) && old.MinSize == s.MinSize {
			continue
		}
		if old.HasTwoCodes() || s.HasTwoCodes() {
			isKept = followsRecoding(old, s)
		}
		isNew := old == nil || isCreated
		_, isListed := next.Buckets[name]
		hasEnded := s == nil && (isListed || name == DefaultBucket) && (old.State == erasure.Expanding || old.State == erasure.Leaving) && SameGroups(next.GroupsOf(name), old.Keep)
		isDropped := (!isListed || name == DefaultBucket) && slices.Contains(l.Dropping, name)
		if !isStale || !isKept && !isNew && !hasEnded && !isDropped {
			return refuse(foci.Internal, RegroupSubject(name), "the layout change would skip a step of erasure coding, so it was not applied", "report this as a bug")
		}
	}
	return l.checkSharedDisks(next)
}

func divergedError(msg string) error {
	return refuse(foci.NotReady, "layout", msg, "run foci layout recover to see which nodes have which layout and to choose one")
}

// divergedAt returns the first epoch at which two layouts of one lineage
// diverged, as far as their histories show. It returns 0 if one descends from
// the other. Layouts diverge when keepers restored from an old backup reuse
// epochs.
func divergedAt(one, other *Layout) foci.Epoch {
	to := min(one.Epoch, other.Epoch)
	switches := firstDifference(one.Recent, other.Recent, max(one.Since, other.Since), to,
		func(s *Switch) foci.Epoch { return s.Epoch }, func(a, b *Switch) bool { return slices.Equal(a.TokenRanges, b.TokenRanges) })
	events := firstDifference(one.History, other.History, max(one.historyStart(), other.historyStart()), to,
		func(e *Event) foci.Epoch { return e.Epoch }, func(a, b *Event) bool { return a.Why == b.Why && a.Time.Equal(b.Time) })
	if switches == 0 || events != 0 && events < switches {
		return events
	}
	return switches
}

// firstDifference returns the epoch of the first difference between two lists within the
// epochs (from, to], or 0 if there is none.
func firstDifference[E any](one, other []E, from, to foci.Epoch, epoch func(*E) foci.Epoch, same func(a, b *E) bool) foci.Epoch {
	next := func(list []E) (first *E, rest []E) {
		for i := range list {
			if e := epoch(&list[i]); e > from && e <= to {
				return &list[i], list[i+1:]
			}
		}
		return nil, nil
	}
	for {
		var a, b *E
		a, one = next(one)
		b, other = next(other)
		switch {
		case a == nil && b == nil:
			return 0
		case a == nil:
			return epoch(b)
		case b == nil:
			return epoch(a)
		case epoch(a) != epoch(b) || !same(a, b):
			return min(epoch(a), epoch(b))
		}
	}
}
