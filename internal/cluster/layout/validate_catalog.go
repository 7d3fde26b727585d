package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// checkBuckets validates all buckets.
func (v *validator) checkBuckets() error {
	if len(v.Buckets) > MaxBuckets {
		return foci.Errorf(foci.TooLarge, "%d buckets, want at most %d", len(v.Buckets), MaxBuckets)
	}
	var creating int
	var invalidName string
	var firstErr error // firstErr belongs to the lowest invalid name, so that the error is always the same.
	for name, b := range v.Buckets {
		if b.Creating != nil {
			creating++
		}
		if err := v.checkBucket(name, &b); err != nil && (firstErr == nil || name < invalidName) {
			invalidName, firstErr = name, err
		}
	}
	if firstErr != nil {
		return firstErr
	}
	if creating > MaxCreating {
		return foci.Errorf(foci.TooLarge, "%d buckets are being created, want at most %d", creating, MaxCreating)
	}
	return v.checkSets()
}

func (v *validator) checkBucket(name string, b *Bucket) error {
	if err := foci.ValidateBucket(name); err != nil {
		return err
	}
	err := cmp.Or(v.checkPlacementSource(name, b), b.HistoryLimit.check())
	if c := b.Creating; c != nil && err == nil {
		err = cmp.Or(v.checkBucketGroups(name, c.Groups), c.HistoryLimit.check())
		if err == nil && (c.Epoch == 0 || c.Epoch > v.Epoch || c.Epoch <= b.Since) {
			err = foci.Errorf(foci.Invalid, "bucket %s: being created since epoch %d, but the layout has epoch %d", name, c.Epoch, v.Epoch)
		}
	}
	if err == nil {
		err = cmp.Or(
			v.checkExport(name, b), v.checkSettings(name, b), v.checkObjectLock(name, b), v.checkPastHistoryLimit(name, b),
			v.checkErasure(name, b), v.checkCompression(name, b),
		)
	}
	if err == nil && b.Since > v.Epoch {
		err = foci.Errorf(foci.Invalid, "bucket %s: created at epoch %d, but the layout has epoch %d", name, b.Since, v.Epoch)
	}
	return err
}

// checkBucketGroups is [checkGroups] for a bucket.
func (v *validator) checkBucketGroups(name string, groups []foci.Group) error {
	if len(groups) > 0 && slices.Equal(groups, v.validGroups) {
		return nil
	}
	if err := checkGroups("bucket "+name, groups, v.knownGroups); err != nil {
		return err
	}
	v.validGroups = groups
	return nil
}

// checkSettings validates the versioning state and the quota of a bucket.
func (v *validator) checkSettings(name string, b *Bucket) error {
	var problem string
	switch {
	case b.Creating != nil && b.Creating.FileSystem && b.Creating.HistoryLimit != nil:
		problem = "a new file system cannot have its own history limit"
	case b.FileSystem && (b.Versioning != record.VersioningOff || b.HistoryLimit != nil):
		problem = "a file system cannot have versioning or its own history limit"
	case b.FileSystemFormat != 0 && (b.FileSystemFormat != fsformat.Format2 || !b.FileSystem):
		problem = "the file system format must be 2, and needs a file system"
	case !b.hasSettings():
		return nil
	case b.Versioning > record.VersioningSuspended:
		problem = "unknown " + b.Versioning.String()
	case b.Quota.Bytes < 0 || b.Quota.Objects < 0:
		problem = "a quota cannot be negative"
	case b.Migrating && b.Versioning == record.VersioningOff:
		problem = "a bucket without versioning has no versions to migrate"
	case b.Removed || b.Creating != nil:
		problem = "a bucket that is removed or being created cannot have versioning or a quota, or hold a file system"
	default:
		return nil
	}
	return foci.Errorf(foci.Invalid, "bucket %s: %s", name, problem)
}

// checkObjectLock validates the object lock setting of a bucket against its other settings.
func (v *validator) checkObjectLock(name string, b *Bucket) error {
	invalid := func(msg, fix string) error { return refuse(foci.Invalid, "bucket "+name, msg, fix) }
	switch err := b.ObjectLock.Check(); {
	case err != nil:
		return invalid(err.Error(), "")
	case !b.ObjectLock.Enabled:
		return nil
	case b.Versioning == record.VersioningSuspended:
		return invalid("versioning cannot be suspended in a bucket with object lock", "keep versioning enabled")
	case b.Versioning != record.VersioningEnabled:
		return invalid("object lock needs versioning", "enable versioning first, or in the same change")
	case b.Migrating:
		return invalid("a bucket cannot have object lock while its versions are being migrated", "try again when foci bucket stat shows no migration")
	}
	return nil
}

func (v *validator) checkPastHistoryLimit(name string, b *Bucket) error {
	p := b.PastHistoryLimit
	if p == nil {
		return nil
	}
	invalid := func(f compaction.Former) bool {
		return (*HistoryLimit)(&f.HistoryLimit).check() != nil || f.Ended < 0 || f.Ended >= foci.MaxTime || f.Ended == 0 && p.Pending == 0
	}
	if b.HistoryLimit == nil || p.Pending > v.Epoch || len(p.Former) > maxFormer || slices.ContainsFunc(p.Former, invalid) {
		return foci.Errorf(foci.Invalid, "bucket %s: the former history limits are out of range, or lack a current limit", name)
	}
	return nil
}

// checkErasure validates the erasure coding of a bucket against its groups and the running change of groups.
func (v *validator) checkErasure(name string, b *Bucket) error {
	if err := v.checkMinSizes(name, b); err != nil {
		return err
	}
	e, isCreated := b.Erasure, b.Creating.isCoded()
	if e == nil && !isCreated {
		return nil
	}
	var err error
	switch {
	case rights.IsReserved(name) && name != DefaultBucket:
		err = foci.Errorf(foci.Invalid, "a reserved bucket cannot have erasure coding")
	case isCreated:
		_, err = newScheme(Placement{b.Creating.Erasure, b.Creating.Groups})
	}
	if err == nil && e != nil {
		if err = e.Check(); err == nil && !v.fitsState(name, b) {
			err = foci.Errorf(foci.Invalid, "the erasure coding has groups or an epoch that do not fit its state %q", e.State)
		}
	}
	if err != nil {
		return foci.Errorf(foci.Invalid, "bucket %s: %w", name, err)
	}
	return nil
}

func (v *validator) fitsState(name string, b *Bucket) bool {
	e, r := b.Erasure, v.RegroupOf(name)
	if e.Since == 0 || e.Since > v.Epoch || !slices.IsSorted(e.Groups) || !slices.Equal(slices.Compact(sortedGroups(e.Keep)), e.Keep) ||
		len(e.Done) > 0 && e.State != erasure.Expanding && !e.IsRecoding() {
		return false
	}
	movesAlone := r != nil && r.Bucket == name
	switch e.State {
	case erasure.Growing:
		return movesAlone && SameGroups(b.Groups, e.Keep)
	case erasure.Coding:
		return r == nil && SameGroups(b.Groups, e.Groups)
	case erasure.Expanding:
		return r == nil && isSubset(e.Keep, b.Groups)
	case erasure.Leaving:
		return movesAlone && isSubset(e.Keep, b.Groups)
	case erasure.Regrouping:
		return movesAlone && isSubset(e.Groups, r.Groups) && (SameGroups(r.Target, e.Groups) || SameGroups(r.Target, e.Other.Groups))
	case erasure.Recoding:
		_, outer := e.Nested()
		return r == nil && SameGroups(b.Groups, outer)
	}
	return false
}

func (v *validator) checkDefaultErasure() error {
	if v.DefaultErasure == nil {
		return nil
	}
	return checkDefaultCode(*v.DefaultErasure, v.knownGroups)
}

func checkDefaultCode(p Placement, known map[foci.Group]bool) error {
	if _, err := newScheme(p); err != nil {
		return err
	}
	return checkGroups("default erasure code", p.Groups, known)
}

// checkRegroup validates the running change, and checks that the layout will be valid when the change ends.
func (v *validator) checkRegroup() error {
	r := v.Regroup
	if v.Regrouped > v.Epoch || v.Renumbered > v.Regrouped {
		return foci.Errorf(foci.Invalid, "the last change of groups is newer than the layout")
	}
	if r == nil {
		return nil
	}
	for _, list := range [][]foci.Group{r.From, r.Target, r.Groups, r.Previous} {
		if err := checkGroups("change of groups", list, v.knownGroups); err != nil && len(list) > 0 {
			return err
		}
	}
	_, known := v.Buckets[r.Bucket]
	if len(r.Target) == 0 || len(r.Groups) == 0 || v.Regrouped == 0 || r.Since < v.Regrouped || r.Since > v.Epoch ||
		r.Bucket != "" && !known || r.FormerDefault != nil && r.Bucket != DefaultBucket || !SameGroups(r.From, v.configuredGroups(r.Bucket)) {
		return foci.Errorf(foci.Invalid, "the change of %s does not fit the layout's buckets or epoch", RegroupSubject(r.Bucket))
	}
	final := v.Catalog.clone()
	final.dropRegroup(r.Target)
	return cmp.Or(r.Check(), final.checkSets())
}
