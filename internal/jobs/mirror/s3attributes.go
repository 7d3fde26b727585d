package mirror

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// tagsOf returns an object's tags. It returns no tags and false if minio-go would drop them silently.
func tagsOf(a *objmeta.Attributes) (map[string]string, bool) {
	if a.Tags == "" {
		return nil, true
	}
	values, err := url.ParseQuery(a.Tags)
	m := map[string]string{}
	for name := range values {
		m[name] = values.Get(name)
	}
	if _, invalid := tags.NewTags(m, true); err != nil || invalid != nil {
		return nil, false
	}
	return m, true
}

func tagSum(tags map[string]string) (sum mirrorplan.Sum) {
	if len(tags) == 0 {
		return sum
	}
	return mirrorplan.SumOf(queryOf(tags))
}

// attributeChanges says which attributes of a copy must change.
type attributeChanges struct {
	tags      bool
	retention client.ObjectLock // retention has no mode if the copy's retention suffices.
	tighten   bool              // tighten reports that a governance retention in force becomes a compliance retention.
	hold      minio.LegalHoldStatus
}

// compareAttributes compares the tags and the lock of a copy with its version.
func (k *s3Key) compareAttributes(ctx context.Context, p mirrorplan.Pair) (c attributeChanges, err error) {
	id, want := k.Copies[p.Copy].ID, &k.details[p.Source]
	info, err := k.stat(ctx, id)
	if err != nil {
		return c, err
	}
	// Not every store reports the number of tags.
	if !want.badTags && (want.tags != mirrorplan.Sum{} || info.UserTagCount > 0 || !k.work.Full) {
		if c.tags, err = k.tagsDiffer(ctx, id, want.tags); err != nil {
			return c, err
		}
	}
	lock, err := k.sourceLock(ctx, p.Source)
	have, _ := objmeta.ParseLock(info.Metadata) // A malformed lock counts as missing.
	now := time.Now()
	retention, hold := objmeta.CompareLocks(have, lock, now)
	c.tighten = lock.Mode == client.Compliance && have.Mode == client.Governance && have.RetainUntil.After(now)
	// If one lock has the stronger mode and the other lock has the later date, the copy gets both.
	switch {
	case retention == objmeta.Extends, retention == objmeta.Tightens:
		c.retention = lock
	case retention == objmeta.Weakens && c.tighten:
		c.retention = client.ObjectLock{Mode: client.Compliance, RetainUntil: have.RetainUntil}
	case retention == objmeta.Forbidden && lock.RetainUntil.After(have.RetainUntil):
		c.retention = client.ObjectLock{Mode: client.Compliance, RetainUntil: lock.RetainUntil}
	}
	switch {
	case hold == objmeta.Extends:
		c.hold = minio.LegalHoldEnabled
	case hold == objmeta.Weakens && lock.HoldReleased && k.Owns(&k.Copies[p.Copy]) && !k.Copies[p.Copy].Adopted:
		c.hold = minio.LegalHoldDisabled
	}
	return c, err
}

// tagsDiffer reports whether a copy needs other tags.
func (k *s3Key) tagsDiffer(ctx context.Context, id string, want mirrorplan.Sum) (bool, error) {
	if lacks, err := k.lacks(ctx, s3store.Tags); lacks || err != nil {
		return false, err
	}
	have, err := k.store.Client.GetObjectTagging(ctx, k.spec.Bucket, k.work.Key, minio.GetObjectTaggingOptions{VersionID: k.versionID(id)})
	switch {
	case err == nil:
		return tagSum(have.ToMap()) != want, nil
	case s3store.IsUnsupported(err) && want == mirrorplan.Sum{}: // The probe is out of date, but no tag is missing.
		return false, nil
	}
	return false, k.failedOn(err, "read the tags of")
}

// sourceLock returns the lock that a copy needs. S3 accepts no date in the past, and minio-go sends whole
// seconds.
func (k *s3Key) sourceLock(ctx context.Context, i int) (client.ObjectLock, error) {
	if !k.to.locked {
		return client.ObjectLock{}, nil
	}
	lock, err := k.src.Session.ObjectLock(ctx, k.src.Name(k.work.Key), k.sourceID(i))
	if !lock.RetainUntil.After(time.Now()) {
		lock.Mode, lock.RetainUntil = "", time.Time{}
	} else if rounded := lock.RetainUntil.Add(time.Second - 1).Truncate(time.Second); rounded.UTC().Year() <= 9999 {
		lock.RetainUntil = rounded
	} else {
		lock.RetainUntil = lock.RetainUntil.Truncate(time.Second)
	}
	return lock, sourceFailed(err)
}

// addLock gives an upload the lock of its version.
func (k *s3Key) addLock(ctx context.Context, i int, o *s3store.PutOptions) error {
	lock, err := k.sourceLock(ctx, i)
	o.Mode, o.RetainUntilDate = minio.RetentionMode(objmeta.ModeName(lock.Mode)), lock.RetainUntil
	if lock.LegalHold {
		o.LegalHold = minio.LegalHoldEnabled
	}
	return err
}

// syncAttributes updates the tags and the lock of a copy if they may have changed. It never shortens a
// retention. A copy that this mirror did not write gets new tags only if the source's tags have just changed.
func (k *s3Key) syncAttributes(ctx context.Context, p mirrorplan.Pair) error {
	to, updated := &k.Copies[p.Copy], slices.Contains(k.work.Updated, k.Source[p.Source].ID)
	if p.Upstream || !updated && !k.mayHaveNewTags(p) {
		return nil
	}
	change, err := k.compareAttributes(ctx, p)
	c, bucket, key, id := k.store.Client, k.spec.Bucket, k.work.Key, k.versionID(to.ID)
	if err == nil && change.retention.Mode != "" {
		err = k.setRetention(ctx, id, change.retention, change.tighten)
	}
	if change.hold == minio.LegalHoldDisabled {
		if refusal := k.src.refuseWeakening(&k.spec, k.work.Relocked, k.Source[p.Source].ID); refusal != nil {
			change.hold, k.keptHold = "", refusal
		}
	}
	if err == nil && change.hold != "" {
		err = k.failedOn(c.PutObjectLegalHold(ctx, bucket, key, minio.PutObjectLegalHoldOptions{VersionID: id, Status: &change.hold}), "set the legal hold of")
	}
	ownsTags := k.Owns(to) && (!to.Adopted || k.rewrite != nil || k.spec.replaces(to.Modified))
	if err == nil && change.tags && (updated || ownsTags) {
		err = k.copyTags(ctx, p.Source, id)
	}
	return err
}

// setRetention sets the retention of a copy. Without the governance bypass, the store refuses a date that would undo
// another client's extension of the retention. Only a change from governance to compliance mode needs the bypass, and
// S3 cannot make that request conditional. The caller may have read the lock before a long upload, so before such a
// request setRetention reads the date again, and keeps the later date.
func (k *s3Key) setRetention(ctx context.Context, id string, lock client.ObjectLock, tighten bool) error {
	c, bucket, key := k.store.Client, k.spec.Bucket, k.work.Key
	if tighten {
		_, until, err := c.GetObjectRetention(ctx, bucket, key, id)
		if err != nil {
			return k.failedOn(err, "read the retention of")
		}
		if until != nil && until.After(lock.RetainUntil) {
			lock.RetainUntil = *until
		}
	}
	mode := minio.RetentionMode(objmeta.ModeName(lock.Mode))
	o := minio.PutObjectRetentionOptions{VersionID: id, Mode: &mode, RetainUntilDate: &lock.RetainUntil, GovernanceBypass: tighten}
	return k.failedOn(c.PutObjectRetention(ctx, bucket, key, o), "set the retention of")
}

func (k *s3Key) copyTags(ctx context.Context, i int, id string) error {
	v, err := k.src.Session.StatVersion(ctx, k.src.Name(k.work.Key), k.sourceID(i))
	if err != nil || v.Cursor != k.Source[i].ID {
		return cmp.Or(sourceFailed(err), errChanged)
	}
	c, bucket, key := k.store.Client, k.spec.Bucket, k.work.Key
	m, _ := tagsOf(objmeta.Decode(v.Meta)) // The next sync reports tags that cannot be sent.
	if len(m) == 0 {
		return k.failedOn(c.RemoveObjectTagging(ctx, bucket, key, minio.RemoveObjectTaggingOptions{VersionID: id}), "remove the tags of")
	}
	set, err := tags.NewTags(m, true)
	if err == nil {
		err = c.PutObjectTagging(ctx, bucket, key, set, minio.PutObjectTaggingOptions{VersionID: id})
	}
	return k.failedOn(err, "set the tags of")
}
