package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A shorter retention takes one layout change, because a replica with an older layout drops only history that has
// also expired under the new retention. A longer retention takes two:
//
//  1. SetRetention installs the new retention and lists the old one as a former retention without an end.
//     Compaction follows the new retention, but readers still follow the old one.
//  2. When all of the bucket's nodes have that layout, FinishRetention records the end. Readers then trust
//     the history that had not expired by that time.
//
// The former retentions are in the layout, so that they also hold for records that move to another backend.

// PastRetention describes the earlier retentions of a bucket. It is never modified in place.
type PastRetention struct {
	Former formerList `json:"former,omitempty"`
	// Pending is the epoch that the bucket's nodes must adopt before the former retentions can end, or 0.
	Pending foci.Epoch `json:"pending,omitempty"`
	// Inherited reports that the pending change replaces the nodes' own settings.
	Inherited bool `json:"inherited,omitempty"`
}

// maxFormer leaves room for the retentions that have not ended.
const maxFormer = 2 * compaction.MaxFormer

type formerList []compaction.Former

func (l *formerList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]compaction.Former)(l), maxFormer, "former retentions")
}

// IsPending reports whether a change waits for [Layout.FinishRetention]. p may be nil.
func (p *PastRetention) IsPending() bool { return p != nil && p.Pending != 0 }

// FormerRetentions returns the earlier retentions of a bucket. The caller must not modify the result.
func (l *Layout) FormerRetentions(bucket string) []compaction.Former {
	if p := l.Buckets[bucket].PastRetention; p != nil {
		return p.Former
	}
	return nil
}

// CheckRetentionChange fails if a bucket's retention cannot be changed.
func (l *Layout) CheckRetentionChange(name string) error {
	switch {
	case !l.Allows(feature.Recovery):
		return feature.Recovery.Refuse("changing a bucket's retention")
	case l.Buckets[name].FileSystem:
		return refuse(foci.Invalid, "bucket "+name, "a file system keeps no history, so it has no retention", "use snapshots instead")
	}
	return foci.ValidateBucket(name)
}

// SetRetention returns a layout in which a bucket has retention r. If the bucket has no retention yet,
// inherited must cover all history that its backends may have dropped under the nodes' own settings.
func (l *Layout) SetRetention(name string, r Retention, inherited []compaction.Retention) (*Layout, error) {
	if err := l.CheckRetentionChange(name); err != nil {
		return nil, err
	}
	next, err := l.SetBucket(&BucketChange{Name: name})
	if err != nil {
		return nil, err
	}
	b := next.Buckets[name]
	if b.Retention == nil || !compaction.Retention(*b.Retention).Keeps(compaction.Retention(r)) {
		past := PastRetention{
			Former: slices.Clone(l.FormerRetentions(name)), Pending: next.Epoch,
			Inherited: b.Retention == nil || b.PastRetention != nil && b.PastRetention.Inherited,
		}
		replaced := inherited
		if b.Retention != nil {
			replaced = []compaction.Retention{compaction.Retention(*b.Retention)}
		}
		for _, old := range replaced {
			if !slices.ContainsFunc(past.Former, func(f compaction.Former) bool { return f.Ended == 0 && old.Keeps(f.Retention) }) {
				past.Former = append(past.Former, compaction.Former{Retention: old})
			}
		}
		b.PastRetention = &past
	}
	b.Retention = &r
	next.Buckets[name] = b
	return next.validated()
}

// FinishRetention ends the former retentions of a bucket. Every node of the bucket must have adopted the
// pending epoch before its clock showed the given time. The inherited argument is as for
// [Layout.SetRetention]; it is needed again because a node may have restarted with another setting.
func (l *Layout) FinishRetention(name string, ended int64, inherited []compaction.Retention) (*Layout, error) {
	next := l.next()
	b := next.Buckets[name]
	if !b.PastRetention.IsPending() {
		return nil, refuse(foci.Invalid, "bucket "+foci.Clip(name), "the retention is not being changed", "")
	}
	all := slices.Clone(b.PastRetention.Former)
	if b.PastRetention.Inherited {
		for _, r := range inherited {
			all = append(all, compaction.Former{Retention: r})
		}
	}
	var past PastRetention
	for _, f := range all {
		if f.Ended == 0 {
			f.Ended, f.Versioned = ended, b.Versioning != record.VersioningOff
		}
		past.Former = compaction.AddFormer(past.Former, f)
	}
	b.PastRetention = &past
	next.Buckets[name] = b
	return next.validated()
}

func (l *Layout) checkPastRetention(name string, b *Bucket) error {
	p := b.PastRetention
	if p == nil {
		return nil
	}
	invalid := func(f compaction.Former) bool {
		return (*Retention)(&f.Retention).check() != nil || f.Ended < 0 || f.Ended >= foci.MaxTime || f.Ended == 0 && p.Pending == 0
	}
	if !l.Allows(feature.Recovery) || b.Retention == nil || p.Pending > l.Epoch || len(p.Former) > maxFormer || slices.ContainsFunc(p.Former, invalid) {
		return foci.Errorf(foci.Invalid, "bucket %s: the former retentions are out of range, or lack a current retention or feature level 3", name)
	}
	return nil
}
