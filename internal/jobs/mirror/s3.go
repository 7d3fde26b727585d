package mirror

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// s3Target mirrors to a bucket of an S3 store. Package mirrorplan makes the decisions.
type s3Target struct {
	src   *Source
	store *s3store.Store
	spec  Spec
	id    uint64 // id is spec.ID as a number.

	settings atomic.Pointer[s3Settings]
	probed   probed
	known    copyCache
	// unconditional reports that the store has no conditional writes.
	unconditional atomic.Bool
}

// s3Settings are the settings of the destination bucket.
type s3Settings struct {
	versioned, locked bool
	encryption        encrypt.ServerSide // encryption is the bucket's default, or nil.
}

func newS3Target(src *Source, store *s3store.Store, spec Spec) (*s3Target, error) {
	id, err := strconv.ParseUint(spec.ID, 16, 64)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "the mirror's ID %q is not 16 hex digits: remove the mirror and add it again", foci.Clip(spec.ID))
	}
	return &s3Target{src: src, store: store, spec: spec, id: id}, nil
}

func (t *s3Target) Close() error {
	t.store.Close()
	return nil
}

// failed explains an error of the store, and marks it if it concerns only the key.
func (t *s3Target) failed(err error, op, key string) error {
	err = t.store.Explain(err, op, t.spec.Bucket, key)
	if class := s3store.Classify(err); key != "" && (class == s3store.Refused || class == s3store.Unsupported) {
		return runner.Refused(err)
	}
	return err
}

// Check implements [Target].
func (t *s3Target) Check(ctx context.Context) error {
	var s s3Settings
	var err error
	if s.versioned, err = t.readVersioning(ctx); err != nil {
		return err
	}
	if s.versioned && t.src.Settings().ObjectLock != nil {
		state, _, _, _, err := t.store.Client.GetObjectLockConfig(ctx, t.spec.Bucket)
		if s.locked = state == minio.Enabled; !notConfigured(err) {
			return t.failed(err, "read the object lock setting of", "")
		}
	}
	if s.encryption, err = t.readEncryption(ctx); err != nil {
		return err
	}
	t.settings.Store(&s)
	return nil
}

// notConfigured reports whether err is nil or says that the bucket lacks a setting.
func notConfigured(err error) bool {
	return err == nil || s3store.Classify(err) == s3store.NotFound || s3store.IsUnsupported(err)
}

// readVersioning refuses suspended versioning, where a put or a delete would destroy the null version even
// if that version is not current.
func (t *s3Target) readVersioning(ctx context.Context) (enabled bool, err error) {
	v, err := t.store.Client.GetBucketVersioning(ctx, t.spec.Bucket)
	switch {
	case !notConfigured(err):
		return false, t.failed(err, "read the versioning state of", "")
	case v.Suspended(), len(v.ExcludedPrefixes) > 0, v.ExcludeFolders:
		err := foci.Errorf(foci.Conflict, "versioning is suspended for some or all keys of the destination bucket %s, so a write could destroy a version", t.spec.Bucket)
		return false, withFix(err, "enable versioning for the whole bucket")
	}
	return v.Enabled(), nil
}

// readEncryption returns the bucket's default encryption, or nil. Some stores ignore a request for encryption, so only
// a default encryption proves that the store encrypts the copies.
func (t *s3Target) readEncryption(ctx context.Context) (encrypt.ServerSide, error) {
	config, err := t.store.Client.GetBucketEncryption(ctx, t.spec.Bucket)
	switch class := s3store.Classify(err); {
	case class == s3store.Down, class == s3store.Local:
		return nil, t.failed(err, "read the encryption setting of", "")
	case err != nil || len(config.Rules) == 0:
		return nil, nil
	}
	switch rule := config.Rules[0].Apply; rule.SSEAlgorithm {
	case "AES256":
		return encrypt.NewSSE(), nil
	case "aws:kms", "aws:kms:dsse":
		return encrypt.NewSSEKMS(rule.KmsMasterKeyID, nil)
	}
	return nil, nil
}

// errPlaintext is the error for encrypted content that the destination would store unencrypted.
func (t *s3Target) errPlaintext(what string) error {
	err := foci.Errorf(foci.Denied, "%s is encrypted, but the destination bucket %s has no default encryption", what, t.spec.Bucket)
	return withFix(err, "enable default encryption for that bucket, or let the mirror send plain text or skip encrypted objects", "--allow-plaintext", "--skip-encrypted")
}

// Prepare implements [Target].
func (t *s3Target) Prepare(ctx context.Context) (notes []string, err error) {
	from := t.src.Settings()
	if err = t.Check(ctx); s3store.Code(err) == minio.NoSuchBucket {
		if notes, err = t.create(ctx, &from); err == nil {
			err = t.Check(ctx)
		}
	}
	var support s3store.Support
	if err == nil {
		support, err = t.probe(ctx, func() error { return t.refuseSource(ctx) })
	}
	if err != nil {
		return nil, err
	}
	for listed, err := range t.Keys(ctx, "") {
		if err == nil && !t.spec.Adopt {
			err = ErrOtherData(t.spec.Bucket, listed.Key)
		}
		if err != nil {
			return nil, err
		}
		break
	}
	to := t.settings.Load()
	if !from.Encryption.IsZero() && to.encryption == nil && !t.spec.AllowPlaintext && !t.spec.SkipEncrypted {
		return nil, t.errPlaintext("bucket " + t.src.Bucket)
	}
	if !to.versioned {
		notes = append(notes, "the destination has no versioning, so it keeps only the current version of each key")
	}
	for _, f := range []s3store.Feature{s3store.Tags, s3store.EncryptionHeader, s3store.Redirects, s3store.FolderKeys} {
		if support.Lacks(f) {
			notes = append(notes, f.Limit())
		}
	}
	if from.ObjectLock != nil && !to.locked {
		notes = append(notes, "the destination has no object lock, so retention and legal holds are not copied")
	}
	return notes, nil
}

// probeKey returns a key that never has an object.
func (t *s3Target) probeKey() string { return t.spec.Prefix + "foci-mirror-probe-" + t.spec.ID }

// refuseSource fails if the destination bucket is the source. Call it while the destination has an open upload of the probe's key.
func (t *s3Target) refuseSource(ctx context.Context) error {
	own := upload.Record(reserved.Uploads, t.src.Name(t.probeKey()), "")
	page, err := t.src.Session.ListPage(ctx, own.Bucket, client.ListOptions{Prefix: own.Key, Limit: 1})
	if len(page.Items) > 0 {
		err = withFix(foci.Errorf(foci.Invalid, "the destination bucket %s is the source itself", t.spec.Bucket), "choose another bucket or destination")
	}
	return err
}

// create creates the bucket with the versioning, object lock and default encryption of the source.
func (t *s3Target) create(ctx context.Context, from *client.Bucket) (notes []string, err error) {
	c, name := t.store.Client, t.spec.Bucket
	if err := c.MakeBucket(ctx, name, minio.MakeBucketOptions{ObjectLocking: from.ObjectLock != nil}); err != nil {
		return nil, t.failed(err, "create the bucket", "")
	}
	if from.Versioning != client.VersioningOff {
		if err := c.EnableVersioning(ctx, name); !notConfigured(err) {
			return nil, t.failed(err, "enable versioning for", "")
		}
	}
	if !from.Encryption.IsZero() {
		_ = c.SetBucketEncryption(ctx, name, sse.NewConfigurationSSES3()) // Prepare reads the setting, and refuses if it is missing.
	}
	return []string{fmt.Sprintf("created the bucket %s at the destination", name)}, nil
}

// Keys implements [Target]. A listing shows no stamps, so the keys have no digests.
func (t *s3Target) Keys(ctx context.Context, after string) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		var last minio.ObjectInfo
		flush := func() bool {
			if last.Key == "" || !t.spec.covers(last.Key) { // Some stores match a prefix in any letter case.
				return true
			}
			t.known.markOldest(last.Key, last.VersionID)
			return yield(Listed{Key: last.Key}, nil)
		}
		for entry, err := range t.store.List(ctx, t.spec.Bucket, s3store.ListOptions{Prefix: t.spec.Prefix, After: after, Versions: t.settings.Load().versioned}) {
			if err != nil {
				yield(Listed{}, err)
				return
			}
			if entry.Key != last.Key && !flush() {
				return
			}
			last = entry
		}
		flush()
	}
}

// Has implements [Target].
func (t *s3Target) Has(ctx context.Context, key string) (bool, error) {
	info, err := t.store.Stat(ctx, t.spec.Bucket, key, minio.StatObjectOptions{})
	if err == nil || s3store.Classify(err) == s3store.NotFound {
		return err == nil || info.IsDeleteMarker, nil
	}
	return false, t.failed(err, "stat", key)
}

// errChanged reports that one side changed during a sync, so the key must be read again.
var errChanged = errors.New("the key changed while it was being copied")

// syncAttempts limits how often one call reads a key again.
const syncAttempts = 4

// Sync implements [Target].
func (t *s3Target) Sync(ctx context.Context, w Work) (err error) {
	if omitted, err := t.omitsFolder(ctx, w.Key); omitted || err != nil {
		return err
	}
	for range syncAttempts {
		k := t.newKey(w)
		if err = k.load(ctx); err == nil {
			err = k.saveInherited(ctx)
		}
		if err == nil {
			err = k.sync(ctx)
		}
		if err == nil {
			err = k.saveRewrite(ctx)
		}
		if !errors.Is(err, errChanged) {
			break
		}
	}
	return err
}
