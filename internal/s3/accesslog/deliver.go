package accesslog

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

func (c cluster) deliver(ctx context.Context, b *batch) error {
	if b.name.Key == "" { // A retry uses the same object name, so that the lines are stored at most once.
		b.name = b.record.newName(b.bucket, b.day, time.Now())
	}
	if err := restoring.Refuse(ctx, c.session); err != nil {
		return err
	}
	if err := c.authorize(ctx, b.bucket, b.record, b.name); err != nil {
		return err
	}
	err := c.putClaimed(ctx, b)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, foci.ErrFileSystem):
		return &refusal{NoTarget, err}
	case errors.Is(s3err.Of(err), s3err.QuotaExceeded):
		return &refusal{Quota, err}
	}
	return err
}

// putClaimed stores a batch under a claim that keeps the target bucket from being removed. [reserved.DeliveryClaims]
// describes the protocol.
func (c cluster) putClaimed(ctx context.Context, b *batch) error {
	ctx, cancel := context.WithTimeout(ctx, reserved.ClaimTime)
	defer cancel()
	claim := reserved.Name(reserved.DeliveryClaims, fmt.Sprintf("%s/%x", b.name.Bucket, md5.Sum([]byte(b.name.Key))))
	_, err := c.session.Put(ctx, claim, strings.NewReader(""), 0, client.PutOptions{})
	if err == nil {
		err = c.refuseRemoval(ctx, b.name.Bucket)
	}
	if err == nil {
		err = c.requireTarget(ctx, b.record)
	}
	if err == nil {
		err = c.put(ctx, b)
		b.inDoubt = err != nil && (b.inDoubt || foci.KindOf(err) == foci.OutcomeUnknown)
	}
	if !b.inDoubt {
		_, _ = c.session.Remove(ctx, claim) // If this fails, the claim expires.
	}
	return err
}

// refuseRemoval fails with Busy while a bucket is being removed.
func (c cluster) refuseRemoval(ctx context.Context, bucket string) error {
	for claim, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.RemovalClaims + bucket + "/"}) {
		if err != nil {
			return err
		}
		if time.Since(claim.Modified) < reserved.ClaimLifetime {
			return foci.Errorf(foci.Busy, "the target bucket %s is being removed, or its removal was interrupted less than 15 minutes ago", bucket)
		}
	}
	return nil
}

// put stores a batch as PutObject with If-None-Match would. The client and the replicas apply the target's versioning,
// encryption, retention, quota and erasure code.
func (c cluster) put(ctx context.Context, b *batch) error {
	buckets := c.catalog()
	if err := buckets.RequireBucketMigrated(ctx, b.name.Bucket); err != nil {
		return err
	}
	digest := checksum.NewDigest(bytes.NewReader(b.text), checksum.Default)
	_, _ = io.Copy(io.Discard, digest) // never fails
	a := &objmeta.Attributes{ContentType: "text/plain", Content: objmeta.ContentOf(digest)}
	encryption := sse.NewState(&request.Request{HTTP: new(http.Request).WithContext(ctx), Bucket: b.name.Bucket}, buckets)
	if err := encryption.Choose(a); err != nil {
		return err
	}
	meta, err := a.Encode()
	if err != nil {
		return err
	}
	_, err = c.session.Put(ctx, b.name, bytes.NewReader(b.text), int64(len(b.text)), client.PutOptions{IfAbsent: true, Meta: client.Meta(meta)})
	if foci.KindOf(err) != foci.PreconditionFailed {
		return err
	}
	info, err := c.session.Stat(ctx, b.name)
	if err != nil || bytes.Equal(objmeta.Of(&info).MD5, a.MD5) { // An earlier attempt with an unknown outcome has succeeded.
		return err
	}
	b.name = foci.Name{}
	return foci.Errorf(foci.Conflict, "another object has the key that was chosen for the log")
}

func (c cluster) withdraw(ctx context.Context, r *record, n foci.Name, sum [md5.Size]byte) error {
	if same, err := c.hasTarget(ctx, r); err != nil || same {
		return err
	}
	info, err := c.session.Stat(ctx, n)
	switch {
	case foci.KindOf(err) == foci.NotFound:
		return nil
	case err != nil:
	case !bytes.Equal(objmeta.Of(&info).MD5, sum[:]): // A user of a new bucket has overwritten the log.
	case c.catalog().Versioned(n.Bucket):
		_, err = c.session.DeleteVersion(ctx, n, info.VersionID)
	default:
		_, err = c.session.RemoveIf(ctx, n, client.Condition{IfVersion: info.Version})
	}
	if kind := foci.KindOf(err); err == nil || kind == foci.NotFound || kind == foci.PreconditionFailed {
		return nil
	}
	return &refusal{NoTarget, err}
}
