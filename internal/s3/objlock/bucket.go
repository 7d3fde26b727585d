package objlock

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// BucketHeader asks CreateBucket to enable object lock.
const BucketHeader = "X-Amz-Bucket-Object-Lock-Enabled"

// GetConfiguration handles GetObjectLockConfiguration.
func (l *Locks) GetConfiguration() error {
	b, err := l.Catalog.StatBucket(l.Req.Context(), l.Req.Bucket)
	if err != nil {
		return err
	}
	if b.ObjectLock == nil {
		return s3err.NoSuchLock.About("BucketName", l.Req.Bucket)
	}
	out := &s3xml.LockConfiguration{ObjectLockEnabled: s3xml.Enabled}
	if lock := b.ObjectLock; lock.Mode != "" {
		out.Rule = &s3xml.LockRule{DefaultRetention: s3xml.DefaultRetention{Mode: objmeta.ModeName(lock.Mode), Days: lock.Days, Years: lock.Years}}
	}
	return l.Req.SendXML(http.StatusOK, out)
}

// PutConfiguration handles PutObjectLockConfiguration.
func (l *Locks) PutConfiguration() error {
	text, err := l.receiveDocument()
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
	l.Req.AuditDetail = lock
	b, err := l.Catalog.StatBucket(l.Req.Context(), l.Req.Bucket)
	if err != nil {
		return err
	}
	switch {
	case b.Versioning != client.VersioningEnabled:
		err = s3err.LockNeedsVersioning
	case l.Req.Client.Restricted():
		err = l.addDefault(b.ObjectLock, *lock)
	default:
		err = l.Catalog.SetBucket(l.Req.Context(), l.Req.Bucket, client.BucketSettings{ObjectLock: lock, Why: "S3 PutObjectLockConfiguration " + l.Req.Bucket})
	}
	if err != nil {
		return err
	}
	l.Req.W.WriteHeader(http.StatusOK)
	return nil
}

var errChangesDefault = access.RestrictedKeyError("change or remove a bucket's default retention")

// addDefault serves a restricted key, which may only enable object lock and add the first default retention. old is
// the bucket's present setting, or nil.
func (l *Locks) addDefault(old *client.BucketLock, lock client.BucketLock) error {
	if old != nil && old.Mode != "" && *old != lock {
		return errChangesDefault
	}
	added, err := l.Catalog.AddLock(l.Req.Context(), l.Req.Bucket, l.Req.Op.Name, lock)
	if err == nil && !added {
		return errChangesDefault
	}
	return err
}
