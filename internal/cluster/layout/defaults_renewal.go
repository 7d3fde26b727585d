package layout

import (
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// The default is outdated if the placement of the buckets without an entry differs from the placement for new buckets.
// That happens when the default changes without a conversion, and also in a layout from an earlier release, which gave
// every coded bucket an entry. A new bucket then needs its own entry. A renewal ends that state without moving any
// data:
//
//  1. The caller asks every backend for the names under which it has any record, counter or marker.
//  2. [BucketEditor.BeginRenewal] gives those buckets [Bucket.Implicit] entries, and pauses all names that still have no entry.
//  3. The caller repeats step 1 under that layout. Once a backend has responded, it rejects all requests that are based
//     on an older layout.
//  4. [BucketEditor.FinishRenewal] adds the remaining entries, and gives [DefaultBucket] the new placement.
//
// The pause uses the same mechanism as the drop of a bucket, so any other edit cancels it. If the entries do not fit,
// the default stays outdated.

// renewalRoom is the layout size up to which a renewal adds entries. The remaining room is for the settings of buckets.
const renewalRoom = newBucketsBelow / 2

// IsDefaultOutdated reports whether a new bucket needs an entry to get the default redundancy.
func (cat *Catalog) IsDefaultOutdated() bool {
	if shared, isListed := cat.Buckets[DefaultBucket]; isListed {
		return shared.Outdated
	}
	return cat.DefaultErasure != nil
}

// MayRenewDefault reports whether the default is outdated, and no data is moving. A move could bring a record to a backend
// that has already responded. A pending creation may be undone, which deletes the bucket's entry.
func (l *Layout) MayRenewDefault() bool {
	return l.IsDefaultOutdated() && l.Unmigrated == nil && len(l.Moves) == 0 && l.Regroup == nil && !l.IsChanging(DefaultBucket) && len(l.CreatingBuckets()) == 0
}

// IsRenewingDefault reports whether this epoch pauses the names without an entry.
func (cat *Catalog) IsRenewingDefault() bool { return slices.Contains(cat.Dropping, DefaultBucket) }

// isPausedByRenewal reports whether a renewal pauses the requests for a bucket.
func (cat *Catalog) isPausedByRenewal(bucket string) bool {
	if !cat.IsRenewingDefault() || bucket == "" || mutant.On(mutant.RenewalUnpaused) {
		return false
	}
	owner := cat.ownerOf(bucket)
	_, isListed := cat.Buckets[owner]
	return owner == DefaultBucket || !isListed && !rights.IsReserved(owner)
}

// BeginRenewal is step 2 of a renewal. Its argument named used lists the names that the backends have reported,
// including reserved names.
func (ed BucketEditor) BeginRenewal(used []string) (*Layout, error) {
	if !ed.base.MayRenewDefault() {
		return nil, foci.Errorf(foci.Conflict, "the default redundancy needs no renewal, or the layout is changing")
	}
	next := newDraft(ed.base)
	if err := next.keepPlacements(used); err != nil {
		return nil, err
	}
	next.Dropping = []string{DefaultBucket}
	next.switchWholeRing()
	return next.validated()
}

// FinishRenewal is step 4 of a renewal. All backends must have reported the used names under the base layout.
func (ed BucketEditor) FinishRenewal(used []string) (*Layout, error) {
	if !ed.base.IsRenewingDefault() {
		return nil, foci.Errorf(foci.Conflict, "another layout change has ended the renewal of the default redundancy")
	}
	next := newDraft(ed.base)
	if err := next.keepPlacements(used); err != nil {
		return nil, err
	}
	if !mutant.On(mutant.FollowerRenewed) {
		next.releaseFollowers()
	}
	if err := next.placeDefault(ed.base.NewPlacement()); err != nil {
		return nil, err
	}
	next.switchWholeRing()
	return next.validated()
}

// placeDefault replaces the entry [DefaultBucket]. No follower may have data.
func (next draft) placeDefault(p Placement) error {
	shared := Bucket{Groups: sortedGroups(p.Groups)}
	if p.IsCoded() {
		scheme, err := newScheme(p)
		if err != nil {
			return err
		}
		shared.Erasure = &Erasure{Scheme: *scheme.WithMinSize(erasure.DefaultMinSize(p.Code, false)), Since: next.Epoch}
	}
	next.setBucket(DefaultBucket, shared)
	return nil
}

// keepPlacements adds an entry for each bucket that owns one of the used names. The entry records the bucket's present
// placement.
func (next draft) keepPlacements(used []string) error {
	before := len(next.Buckets)
	var hashed []string
	for _, name := range used {
		owner, isKnown := namedOwner(name)
		if !isKnown {
			hashed = append(hashed, name)
			continue
		}
		if _, isListed := next.Buckets[owner]; isListed || rights.IsReserved(owner) {
			continue
		}
		b := next.ownEntryOf(owner)
		b.Implicit, b.Compression = true, NeverCompressed
		if mutant.On(mutant.PinnedWithSince) {
			b.Since = next.Epoch
		}
		next.setBucket(owner, b)
	}
	// These names contain only a hash of their owner's name, so no entry can be added to keep their records in place.
	// The records are left over from a removed bucket, and are eventually collected.
	if i := slices.IndexFunc(hashed, func(name string) bool { return next.ownerOf(name) == DefaultBucket }); i >= 0 {
		return foci.Errorf(foci.Busy, "the records in %s belong to a removed bucket whose name is unknown", hashed[i])
	}
	if added := len(next.Buckets) - before; added > 0 && (len(next.Buckets) >= MaxBuckets || jsonSize(next.Buckets) > renewalRoom) {
		return refuse(foci.TooLarge, "layout", "there is no room to record the redundancy of "+strconv.Itoa(added)+" existing buckets",
			"convert them to the default", "foci redundancy")
	}
	return nil
}

// markOutdated records whether [DefaultBucket] differs from a default that has been chosen without a conversion.
func (next draft) markOutdated() error {
	shared, isListed := next.Buckets[DefaultBucket]
	if !isListed {
		return nil
	}
	target := next.TargetOf(DefaultBucket)
	isSame := next.DefaultErasure == nil && !target.IsCoded() || next.DefaultErasure != nil && next.DefaultErasure.Equal(target)
	if !isSame && next.IsChanging(DefaultBucket) {
		return refuseForNow("default erasure code", "the buckets with the default redundancy are being converted", "wait for the conversion", "foci layout groups --wait")
	}
	shared.Outdated = !isSame
	next.setBucket(DefaultBucket, shared)
	return nil
}
