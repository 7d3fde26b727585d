package objlock

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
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
	if b.Versioning != client.VersioningEnabled {
		return s3err.LockNeedsVersioning
	}
	err = l.Catalog.SetBucket(l.Req.Context(), l.Access, l.Req.Bucket, client.BucketSettings{ObjectLock: lock, Why: "S3 PutObjectLockConfiguration " + l.Req.Bucket})
	if err != nil {
		return err
	}
	l.Req.W.WriteHeader(http.StatusOK)
	return nil
}
