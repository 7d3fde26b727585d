package importer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// Reader reads single versions of a bucket with the checks of an import, for a caller that decides itself what to copy.
// It is safe for concurrent use.
type Reader struct{ b *bucket }

// NewReader returns a reader of o.Bucket, for copies that go into o.Into. It uses only the options that concern the content.
// The flags say whether the source's bucket has versioning, and whether to read locks.
func NewReader(ctx context.Context, store *s3store.Store, s *client.Session, o Options, versioned, locked bool) (*Reader, error) {
	masterKeys, err := bucketlayout.EncryptionKeys(ctx, s.Client())
	if err != nil {
		return nil, err
	}
	o.Progress = new(Progress)
	r := &run{
		Options: &o, source: &source{store: store, name: store.Name()}, session: s, catalog: catalog.New(s, time.Now),
		masterKeys: masterKeys, stop: func(error) {},
	}
	b := &bucket{run: r, from: o.Bucket, to: o.Into, target: s.Client().Bucket(o.Into), sourceVersioned: versioned, sourceLocked: locked}
	b.hiddenTag.Store(true) // Always request the tags, because there may be no later run to copy missed tags.
	return &Reader{b}, nil
}

// CreateBucket creates the bucket in Foci if it is missing, and gives it the source's versioning, object lock and default
// encryption. It must not run concurrently with another method.
func (r *Reader) CreateBucket(ctx context.Context) error {
	want, err := r.b.readLayoutSettings(ctx)
	if err != nil {
		return err
	}
	if err := r.b.open(ctx, &want); err != nil {
		return err
	}
	return r.b.copyLayoutSettings(ctx, &want)
}

// HasObjectLock reports whether the source's bucket is known to have object lock.
func (r *Reader) HasObjectLock(ctx context.Context) bool {
	lock, err := r.b.readLock(ctx)
	return err == nil && lock != nil
}

// IsChanged reports whether an error means that a version has changed since it was described.
func IsChanged(err error) bool { return errors.Is(err, errChanged) }

func (r *Reader) version(key string, v *minio.ObjectInfo) (*keySync, *entry) {
	return &keySync{bucket: r.b, key: key}, &entry{id: cmp.Or(v.VersionID, nullID), time: v.LastModified.UnixNano(), etag: v.ETag, size: v.Size}
}

// Content is a version on its way into Foci.
type Content struct {
	io.Reader
	// Attributes verifies the content that has been read, and returns the metadata.
	Attributes func() (*objmeta.Attributes, error)
	Lock       client.ObjectLock
	Encryption client.Encryption
}

// Copy streams a version to put. It calls put a second time if the content fails its verification. With keepAge, the
// attributes hold the source's time.
func (r *Reader) Copy(ctx context.Context, key string, v *minio.ObjectInfo, keepAge bool, put func(*Content) error) error {
	k, e := r.version(key, v)
	return k.transfer(ctx, e, "", keepAge, func(c *content) error {
		attributes := func() (*objmeta.Attributes, error) {
			meta, err := c.meta()
			a := objmeta.Decode(meta)
			a.Upload = "" // With the label, the copy would look like an import's copy.
			return a, err
		}
		return put(&Content{Reader: c.Reader, Attributes: attributes, Lock: c.lock, Encryption: c.encryption})
	})
}

// Tags returns the tags of a version, encoded like a query string. It returns false if the store has no tags, or after it
// has reported why it cannot read them.
func (r *Reader) Tags(ctx context.Context, key string, v *minio.ObjectInfo) (tags string, known bool, err error) {
	k, e := r.version(key, v)
	tags, known, err = k.readTags(ctx, e)
	return tags, known && !r.b.noTags.Load(), err
}

// Lock returns the retention and the legal hold of a version.
func (r *Reader) Lock(ctx context.Context, key string, v *minio.ObjectInfo) (client.ObjectLock, error) {
	k, e := r.version(key, v)
	return k.readObjectLock(ctx, e, v.Headers)
}

// IsImported reports whether an import has written an object.
func IsImported(a *objmeta.Attributes) bool {
	_, _, ok := parseLabel(a.Upload)
	return ok
}
