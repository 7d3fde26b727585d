package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// reductions says how to hide each feature level from an older client, which rejects unknown fields.
//
// A placeholder bucket marks the result. The placeholder is a removed bucket with a reserved name, which
// older releases keep and ignore. A row must never change after its release, because [Snapshot.Sum] has
// to be equal in all releases.
var reductions = [feature.Newest + 1]struct {
	mark string
	hide func(*Layout) // hide clears the layout fields that the level adds.
}{
	feature.ObjectModel: {"foci.reduced-layout", func(l *Layout) {
		l.hideFileSystems()
		l.editBuckets((*Bucket).clearSettings)
	}},
	feature.Protection: {"foci.hidden-protection", func(l *Layout) {
		l.DataKeys = nil
		l.editBuckets((*Bucket).clearProtection)
	}},
	feature.Recovery: {"foci.hidden-level-3", func(l *Layout) {
		for i := range l.Moves {
			l.Moves[i].AwaitAll = false
		}
		l.DefaultErasure = nil
		l.editBuckets(func(b *Bucket) {
			if b.FileSystemFormat, b.PastRetention, b.Erasure = 0, nil, nil; b.Creating != nil {
				b.Creating.Erasure = record.Code{}
			}
		})
		if l.Regrouped, l.Renumbered = 0, 0; l.Regroup != nil {
			l.dropRegroup(l.Regroup.Groups)
		}
	}},
	feature.Autonomy: {"foci.hidden-level-4", func(l *Layout) {
		l.hideStaying()
		l.hideHealing()
		l.editBuckets((*Bucket).clearMinSize)
		l.editBuckets((*Bucket).clearExport)
		l.editBuckets(func(b *Bucket) { b.LowRedundancyAccepted = false })
	}},
	feature.Assurance: {"foci.hidden-level-5", func(l *Layout) {
		l.hideDropping()
		l.hideRedundancy()
		l.hideDisks()
		l.hideOnlySettings()
		l.hideCompression()
		l.AcceptedRisks = nil
	}},
	feature.Capacity: {"foci.hidden-level-6", func(l *Layout) {
		l.setMarks(nil)
		l.hideNewCodes()
		l.PrefixQuotas = nil
	}},
}

// hiddenFileSystemsMark names the placeholder bucket of a layout whose FileSystem fields were cleared.
const hiddenFileSystemsMark = "foci.hidden-file-systems"

// ForProtocol returns the layout in a form that a client of the given protocol version can parse. The
// result is l itself if nothing has to be removed. The caller must not modify the result.
func (l *Layout) ForProtocol(protocol uint16) *Layout {
	if protocol != wire.ProtocolObjectModel {
		return l.reducedTo(feature.OfPeer(protocol))
	}
	// This protocol has all of feature.ObjectModel except file systems.
	r := l.reducedTo(feature.ObjectModel)
	if r.HasFileSystems() {
		r = r.Clone()
		r.hideFileSystems()
	}
	return r
}

// Reduced returns the layout in the form that clients of 0.3.0 can parse. The caller must not modify the
// result.
func (l *Layout) Reduced() *Layout { return l.reducedTo(feature.Base) }

func (l *Layout) reducedTo(level feature.Level) *Layout {
	if l.Level() <= level {
		return l
	}
	r := l.Clone()
	for hidden := l.Level(); hidden > level; hidden-- {
		reductions[hidden].hide(r)
		r.addMark(reductions[hidden].mark)
	}
	r.StoredLevel = l.at(level)
	return r
}

func (cat *Catalog) addMark(name string) {
	cat.setBucket(name, Bucket{Groups: cat.DefaultGroups, Removed: true})
}

// hideFileSystems removes the file system marks from a copy of a layout.
func (cat *Catalog) hideFileSystems() {
	if !cat.HasFileSystems() {
		return
	}
	cat.editBuckets(func(b *Bucket) {
		if b.FileSystem = false; b.Creating != nil {
			b.Creating.FileSystem = false
		}
	})
	cat.addMark(hiddenFileSystemsMark)
}

// hideNewCodes shows the buckets with a wide code or with two codes as replicated. An older client then writes full copies,
// which the replicas shrink, and the nodes decode for its reads.
func (cat *Catalog) hideNewCodes() {
	isHidden := func(b *Bucket) bool { return b.Erasure != nil && (b.Erasure.IsWide() || b.Erasure.HasTwoCodes()) }
	for name, b := range cat.Buckets {
		if isHidden(&b) && cat.isStaying(name) { // The client would move a replicated bucket with the default groups.
			cat.hideStaying()
			break
		}
	}
	if p := cat.DefaultErasure; p != nil && p.Code.IsWide() {
		cat.DefaultErasure = nil
	}
	cat.editBuckets(func(b *Bucket) {
		if isHidden(b) {
			b.Erasure = nil
		}
		if c := b.Creating; c != nil && c.Erasure.IsWide() {
			c.Erasure, c.ErasureMinSize = record.Code{}, 0
		}
	})
}

// clearProtection clears the settings that need [feature.Protection].
func (b *Bucket) clearProtection() { b.ObjectLock, b.Encryption = record.BucketLock{}, "" }

// IsReduced reports whether [Layout.ForProtocol] has removed fields from the layout. An old node client
// stores such a layout and offers it to its peers. No process may adopt the layout, because its feature
// level is too low, and it may show protected buckets as ordinary buckets.
func (bs Buckets) IsReduced() bool {
	for _, r := range reductions[feature.Base+1:] {
		if _, marked := bs[r.mark]; marked {
			return true
		}
	}
	_, marked := bs[hiddenFileSystemsMark]
	return marked
}

// ErrReduced is the error for an attempt to use a layout for which [Buckets.IsReduced] is true.
var ErrReduced error = &foci.Error{
	Kind: foci.NotReady, Msg: "the layout comes from a client of an older release, and lacks the newer settings of the buckets",
	Fix: "get the layout from a storage node, using this release",
}
