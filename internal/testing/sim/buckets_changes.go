package sim

import (
	"maps"
	"slices"

	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// This file has the layout changes of [RunBuckets]: the operator's commands, the backends' work and the keepers' decisions.

// commit makes the result of an edit the newest layout, unless the editor has refused it. Only the buckets for which
// mayMove returns true may get another placement. If mayMove is nil, no bucket may move.
func (r *bucketRun) commit(what string, edited *production.Layout, err error, mayMove func(bucket string) bool) bool {
	if err != nil {
		return false
	}
	old := r.layout
	r.layout = mustSnapshot(edited)
	r.note("%s", what)
	for _, bucket := range bucketNames {
		before, after := old.TargetOf(bucket), r.layout.TargetOf(bucket)
		if _, hasData := r.acked[bucket]; hasData && !before.Equal(after) && (mayMove == nil || !mayMove(bucket)) {
			r.fail("changed redundancy: %s has %v instead of %v", bucket, after, before)
		}
	}
	r.check()
	if err := old.CheckSuccessor(edited); err != nil {
		r.fail("refused successor: %w", err)
	}
	return true
}

// changeBucket creates or removes a bucket, or gives it a setting.
func (r *bucketRun) changeBucket() {
	l, name := r.layout, r.drawName()
	isAmid := l.IsFollower(name) && l.IsChanging(name)
	switch r.IntN(5) {
	case 0:
		next, err := l.EditBuckets().SetBucket(&production.BucketChange{Name: name, Versioning: record.VersioningEnabled})
		r.commit("versioning of "+name, next, err, nil)
	case 1, 2: // The bucket may have received an object since the caller's check.
		next, err := l.EditBuckets().RemoveBucket(name)
		if r.commit("removal of "+name, next, err, nil) {
			r.counts.Removed++
			r.counts.RemovedAmid += countIf(isAmid)
		}
	default:
		n := &production.NewBucket{Name: name}
		if choice := r.IntN(4); choice == 0 {
			n.Groups, n.Erasure = r.drawGroups(1+r.IntN(3)), new(record.Code)
		} else if p := r.drawCode(); choice == 1 {
			n.Groups, n.Erasure = p.Groups, &p.Code
		}
		next, err := l.EditBuckets().Create(n)
		if r.commit("creation of "+name, next, err, func(bucket string) bool { return bucket == name }) {
			r.counts.Created++
			r.counts.CreatedAmid += countIf(isAmid)
		}
	}
}

func countIf(happened bool) int {
	if happened {
		return 1
	}
	return 0
}

// changePlacement starts or cancels a conversion or a change of groups, or changes the default without a conversion.
func (r *bucketRun) changePlacement() {
	l, subject := r.layout, production.DefaultBucket
	if r.IntN(3) == 0 {
		subject = r.drawName()
	}
	var next *production.Layout
	var err error
	mayMove := func(bucket string) bool { return l.WouldMoveWith(bucket, subject) }
	switch choice, groups := r.IntN(12), l.GroupsOf(subject); {
	case choice < 2:
		p := production.Placement{}
		if r.IntN(3) > 0 {
			p = r.drawCode()
		}
		next, err = l.EditErasure().SetDefaultErasure(p)
		r.commit("default "+production.DescribeErasure(p.Erasure(), p.Groups), next, err, nil)
		return
	case choice == 2 && l.Regroup != nil:
		subject = l.Regroup.Bucket
		next, err = l.EditGroups().CancelRegroup(nil)
	case choice == 2:
		subject = ""
		next, err = l.EditGroups().ChangeGroups("", r.drawGroups(2+r.IntN(3)), nil)
	case choice == 3:
		next, err = l.EditGroups().ChangeGroups(subject, r.drawGroups(1+r.IntN(4)), nil)
	case choice < 6:
		next, err = l.EditErasure().StopCoding(subject, groups[:min(3, len(groups))], nil)
	default:
		p := r.drawCode()
		next, err = l.EditErasure().StartCoding(subject, p.Code, p.Groups, nil)
	}
	if !r.commit("new placement of "+production.RegroupSubject(subject), next, err, mayMove) {
		return
	}
	r.counts.Conversions += countIf(subject == production.DefaultBucket)
	r.counts.OwnChanges += countIf(slices.Contains(bucketNames, subject))
	for name, b := range l.Buckets {
		r.counts.Joined += countIf(!b.FollowsDefault && r.layout.IsFollower(name))
	}
}

// work lets one backend do its part of a change of groups or a conversion.
func (r *bucketRun) work() {
	l := r.layout
	for _, i := range r.Perm(bucketGroups) {
		b := r.backends[i]
		if l.HasRegroupWork(l.Backend(b.id)) {
			r.pull(b)
			next, err := l.EditGroups().FinishRegroupWork(b.id)
			r.commit("stage of a change of groups", next, err, nil)
			return
		}
		for _, entry := range l.CodedBuckets() {
			if l.MustConvert(entry, l.Backend(b.id)) {
				r.convert(b, entry)
				next, err := l.EditErasure().FinishConversion(entry, b.id)
				r.commit("conversion of "+entry, next, err, nil)
				return
			}
			if l.MayLeave(entry) {
				next, err := l.EditErasure().BeginLeaving(entry, nil)
				r.commit("departure of "+entry, next, err, nil)
				return
			}
		}
	}
}

// pull copies the objects that the running change of groups moves, unless the backend has them.
func (r *bucketRun) pull(to *bucketBackend) {
	change := r.layout.Regroup
	sources := slices.Concat(change.Groups, change.Previous)
	r.reach(append(sources, to.group))
	for _, owner := range bucketNames {
		for _, bucket := range []string{owner, rights.ReferencesOf(owner)} {
			if r.layout.RegroupOf(bucket) == nil {
				continue
			}
			if newest, _, isReadable := r.newestOf(bucket, change.Groups); newest.version > to.records[bucket].version && isReadable {
				newest.epoch, newest.shard = r.layout.Epoch, record.Shard{}
				to.records[bucket] = newest
			}
		}
	}
}

// convert expands a backend's shards of an entry's buckets, or recodes those records on all replicas.
func (r *bucketRun) convert(worker *bucketBackend, entry string) {
	l := r.layout
	s, replicas := l.SchemeOf(entry), r.reach(l.GroupsOf(entry))
	if s.State == erasure.Expanding {
		replicas = []*bucketBackend{worker}
	}
	for _, bucket := range bucketNames {
		own := worker.records[bucket]
		if l.SubjectOf(bucket) != entry || own.shard.IsFull() {
			continue
		}
		for _, b := range replicas {
			if held := b.records[bucket]; held.version == own.version && !held.shard.IsFull() {
				held.shard = record.Shard{}
				if s.IsRecoding() {
					held.shard = s.ShardOf(b.group)
				}
				b.records[bucket] = held
			}
		}
	}
}

// decideCreation finishes or undoes a pending creation. It often postpones the decision, so that other changes overlap
// with the creation.
func (r *bucketRun) decideCreation() {
	for _, name := range r.layout.CreatingBuckets() {
		if r.IntN(2) == 0 {
			continue
		}
		r.reach(r.layout.Buckets[name].Creating.Groups) // The new groups confirm their sweep.
		isEmpty := !slices.ContainsFunc(r.reach(r.layout.GroupsOf(name)), func(b *bucketBackend) bool { return b.records[name].version != 0 })
		next, err := r.layout.EditBuckets().DecideBucket(name, isEmpty)
		r.commit("decision on "+name, next, err, nil)
		r.counts.Undone += countIf(!isEmpty)
	}
}

// nameSearch collects the names under which the backends have records. Other events happen between two responses.
type nameSearch struct {
	layout  *production.Snapshot
	waiting []int // waiting holds the indexes of the backends that have yet to respond.
	used    map[string]bool
}

// advanceSearch takes the next step of a renewal of the default, or of a drop of entries.
func (r *bucketRun) advanceSearch() {
	l := r.layout
	if r.search == nil || len(r.search.layout.Dropping) > 0 && r.search.layout != l {
		r.search = &nameSearch{layout: l, waiting: r.Perm(bucketGroups), used: map[string]bool{}}
	}
	s := r.search
	for range min(len(s.waiting), 1+r.IntN(bucketGroups)) {
		b := r.backends[s.waiting[0]]
		b.adopt(s.layout)
		for name := range b.records {
			s.used[name] = true
		}
		s.waiting = s.waiting[1:]
	}
	if len(s.waiting) > 0 {
		return
	}
	r.search = nil
	used := slices.Sorted(maps.Keys(s.used))
	isUsed := func(name string) bool { return s.used[name] || s.used[rights.ReferencesOf(name)] }
	switch {
	case len(l.Dropping) > 0 && s.layout != l:
	case l.IsRenewingDefault():
		next, err := l.EditBuckets().FinishRenewal(used)
		if r.commit("end of a renewal", next, err, nil) {
			r.counts.Renewals++
			r.counts.Pinned += countIf(slices.ContainsFunc(bucketNames, func(name string) bool { return next.Buckets[name].Implicit }))
		}
	case len(l.Dropping) > 0:
		empty := slices.DeleteFunc(slices.Clone(l.Dropping), isUsed)
		next, err := l.EditBuckets().FinishDrop(empty)
		r.commit("end of a drop", next, err, nil)
		r.counts.Dropped += len(empty)
	case l.MayRenewDefault():
		next, err := l.EditBuckets().BeginRenewal(used)
		r.commit("start of a renewal", next, err, nil)
	default:
		if empty := slices.DeleteFunc(slices.Sorted(slices.Values(l.DroppableBuckets())), isUsed); len(empty) > 0 {
			next, err := l.EditBuckets().BeginDrop(empty)
			r.commit("start of a drop", next, err, nil)
		}
	}
}
