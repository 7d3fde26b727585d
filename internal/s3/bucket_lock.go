package s3

import (
	"bytes"
	"net/http"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

const bucketLockHeader = "X-Amz-Bucket-Object-Lock-Enabled"

// statBucket returns the current settings of the request's bucket.
func (c *call) statBucket() (client.Bucket, error) {
	b, err := c.s.StatBucket(c.r.Context(), c.bucket)
	if foci.KindOf(err) == foci.NotFound {
		return b, s3err.NoSuchBucket.Because(err)
	}
	return b, err
}

// requireLock fails with the given error unless the bucket has object lock. It asks the cluster before
// it fails, because another gateway may just have enabled object lock.
func (c *call) requireLock(missing *s3err.Fault) error {
	if c.hasLock() {
		return nil
	}
	b, err := c.statBucket()
	if err == nil && b.ObjectLock == nil {
		return missing
	}
	return err
}

// hasLock reports whether the bucket has object lock in the newest layout that the gateway has seen.
func (c *call) hasLock() bool { return c.s.Client().Bucket(c.bucket).ObjectLock != nil }

// lockNewBucket enables versioning and object lock if CreateBucket asks for object lock.
func (c *call) lockNewBucket() error {
	if !strings.EqualFold(c.r.Header.Get(bucketLockHeader), "true") {
		return nil
	}
	return c.setBucket(client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}, Why: "S3 CreateBucket " + c.bucket})
}

// getLockConfiguration handles GetObjectLockConfiguration.
func (c *call) getLockConfiguration() error {
	b, err := c.statBucket()
	if err != nil {
		return err
	}
	if b.ObjectLock == nil {
		return s3err.NoSuchLock.About("BucketName", c.bucket)
	}
	out := &s3xml.LockConfiguration{ObjectLockEnabled: s3xml.Enabled}
	if l := b.ObjectLock; l.Mode != "" {
		out.Rule = &s3xml.LockRule{DefaultRetention: s3xml.DefaultRetention{Mode: objmeta.ModeName(l.Mode), Days: l.Days, Years: l.Years}}
	}
	return c.answer(http.StatusOK, out)
}

// putLockConfiguration handles PutObjectLockConfiguration.
func (c *call) putLockConfiguration() error {
	text, err := c.receiveSetting()
	if err != nil {
		return err
	}
	if len(text) == 0 {
		return s3err.MissingBody
	}
	d, err := s3xml.ReadLockConfiguration(bytes.NewReader(text))
	if err != nil {
		return err
	}
	lock := &client.BucketLock{Mode: objmeta.ModeOf(d.Mode), Days: d.Days, Years: d.Years}
	c.auditDetail = lock
	b, err := c.statBucket()
	if err != nil {
		return err
	}
	if b.Versioning != client.VersioningEnabled {
		return s3err.LockNeedsVersioning
	}
	if err := c.setBucket(client.BucketSettings{ObjectLock: lock, Why: "S3 PutObjectLockConfiguration " + c.bucket}); err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// setBucket changes the bucket's settings in the layout, which needs a majority of the keepers.
func (c *call) setBucket(s client.BucketSettings) error {
	err := c.s.Client().SetBucket(c.r.Context(), c.bucket, s)
	switch kind := foci.KindOf(err); {
	case err == nil:
		return nil
	case kind == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case s3err.IsFull(err):
		return err
	case kind == foci.Unreachable, kind == foci.OutcomeUnknown:
		return s3err.ServiceUnavailable.With("%s", err.Error())
	case s.Versioning == client.VersioningSuspended && c.requireLock(s3err.NoLock) == nil:
		return s3err.LockKeepsVersioning.Because(err)
	}
	return err
}
