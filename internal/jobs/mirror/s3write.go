package mirror

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// sync performs the plan, and then updates tags and locks.
func (k *s3Key) sync(ctx context.Context) error {
	if _, err := k.omitTags(ctx); err != nil {
		return err
	}
	plan := k.Plan()
	if err := k.refuseOrphans(ctx, &plan); err != nil {
		return err
	}
	if err := k.refuseRestored(ctx, &plan); err != nil {
		return err
	}
	if len(plan.Steps) > 0 {
		if err := k.confirmVersioning(ctx); err != nil {
			return err
		}
	}
	for _, step := range plan.Steps {
		switch err := k.perform(ctx, step); {
		case step.Action == mirrorplan.Remove && runner.IsRefused(err): // The copy may be locked.
			return cmp.Or(k.syncWithoutDeleting(ctx), err)
		case err != nil:
			return err
		}
	}
	for _, p := range plan.Pairs {
		if err := k.syncAttributes(ctx, p); err != nil {
			return err
		}
	}
	return cmp.Or(k.keptHold, k.omissions(&plan))
}

// syncWithoutDeleting reads the key again, and at least makes the right version current.
func (k *s3Key) syncWithoutDeleting(ctx context.Context) error {
	k.Delete, k.removed = false, false
	if err := k.load(ctx); err != nil {
		return err
	}
	return k.sync(ctx)
}

// confirmVersioning reads the versioning state again if a write relies on it to preserve other data.
func (k *s3Key) confirmVersioning(ctx context.Context) error {
	if !k.Versioned || !slices.ContainsFunc(k.Copies, func(c mirrorplan.Copy) bool { return c.ID == mirrorplan.NullID }) {
		return nil
	}
	_, err := k.readVersioning(ctx)
	return err
}

// omissions returns the error for the parts of the source's state that the destination cannot get.
func (k *s3Key) omissions(plan *mirrorplan.Plan) error {
	var msg, fix string
	switch {
	case plan.Blocked && !k.Versioned:
		msg = "the destination has another object with this key, which the mirror did not write and does not overwrite"
		fix = fixNotOwn
	case len(plan.Skipped) > 0 && !k.spec.SkipEncrypted:
		msg = fmt.Sprintf("version %s is encrypted with a customer's key (SSE-C), and an S3 store cannot store the version without that key", k.sourceID(plan.Skipped[0]))
		fix = "mirror the bucket to another Foci cluster, or give the mirror --skip-encrypted"
	case slices.ContainsFunc(k.details, func(d s3Details) bool { return d.badTags }):
		msg, fix = "the content is copied, but not its tags, because a tag has a character outside ASCII", "change the tags"
	default:
		return nil
	}
	return runner.Refused(&foci.Error{Kind: foci.Conflict, Msg: msg, Fix: fix})
}

func (k *s3Key) perform(ctx context.Context, step mirrorplan.Step) error {
	var o minio.RemoveObjectOptions
	switch step.Action {
	case mirrorplan.Put, mirrorplan.PutAgain:
		return k.copy(ctx, step)
	case mirrorplan.Remove:
		o.VersionID = k.versionID(k.Copies[step.Copy].ID)
	}
	if err := k.store.Remove(ctx, k.spec.Bucket, k.work.Key, o); err != nil {
		return k.failedOn(err, "delete")
	}
	k.current, k.removed = minio.ObjectInfo{}, step.Action == mirrorplan.Remove
	return nil
}

// open opens a version of the source. It may return newer content of the same version.
func (k *s3Key) open(ctx context.Context, i int) (*client.Object, mirrorplan.Version, *objmeta.Attributes, error) {
	listed := k.Source[i]
	obj, err := k.src.Session.Open(ctx, k.src.Name(k.work.Key), client.OpenOptions{VersionID: k.sourceID(i)})
	if err != nil {
		return nil, listed, nil, sourceFailed(err)
	}
	info := obj.Info()
	v, _, a := k.versionOf(&info, listed.ID)
	switch {
	case v.Sum == listed.Sum || !k.details[i].null:
	case k.src.Settings().Versioning == client.VersioningOff && !v.Skip:
		v.ID = info.Version // Reading the key again would starve a key that changes all the time.
	default:
		_ = obj.Close() // never fails
		return nil, v, nil, errChanged
	}
	return obj, v, a, nil
}

// copy uploads one version.
func (k *s3Key) copy(ctx context.Context, step mirrorplan.Step) error {
	obj, v, a, err := k.open(ctx, step.Source)
	if err != nil {
		return err
	}
	defer obj.Close()
	o := s3store.PutOptions{PutObjectOptions: headersOf(a)}
	switch e, err := obj.ContentEncryption(ctx); {
	case err != nil:
		return sourceFailed(err)
	case k.exposes(e) && k.spec.SkipEncrypted:
		return nil
	case k.exposes(e):
		return runner.Refused(k.errPlaintext("the object"))
	case !e.IsZero():
		o.ServerSideEncryption = k.to.encryption // The header protects the content if the default was just removed.
	}
	if err := k.omitHeaders(ctx, &o.PutObjectOptions); err != nil {
		return err
	}
	if err := k.addLock(ctx, step.Source, &o); err != nil {
		return err
	}
	size := obj.Info().Size
	o.PartSize = uint64(partSize(size, a))
	etag, err := k.expectedETag(ctx, obj, int64(o.PartSize))
	if err != nil {
		return err
	}
	stamp := k.StampFor(&v, step.High)
	stamp.Seal(k.work.Key, size, etag)
	o.UserMetadata["x-amz-meta-"+stampName] = stamp.String()
	return k.put(ctx, obj, o)
}

// put uploads the content on the condition that the destination has not changed. The condition keeps a
// former runner of the job from replacing newer content.
func (k *s3Key) put(ctx context.Context, obj *client.Object, o s3store.PutOptions) error {
	send := func(o s3store.PutOptions) (minio.UploadInfo, error) {
		r := obj.Range(0, -1)
		defer r.Close()
		return k.store.Put(ctx, k.spec.Bucket, k.work.Key, reporting{r, k.src, "copying " + k.work.Key}, obj.Info().Size, o)
	}
	conditional := o
	if !k.unconditional.Load() && !k.removed {
		conditional.IfMatch, conditional.IfAbsent = k.current.ETag, k.current.ETag == ""
	}
	stored, err := send(conditional)
	if s3store.Classify(err) == s3store.Unsupported && (conditional.IfAbsent || conditional.IfMatch != "") {
		if stored, err = send(o); err == nil {
			k.unconditional.Store(true)
		}
	}
	switch {
	case s3store.Classify(err) == s3store.Local:
		return sourceFailed(err)
	case err != nil:
		return k.failedOn(err, "put")
	}
	k.current, k.removed = minio.ObjectInfo{ETag: stored.ETag, VersionID: stored.VersionID}, false
	return nil
}

// reporting reports an activity whenever its reader makes progress.
type reporting struct {
	io.Reader
	src      *Source
	activity string
}

func (r reporting) Read(p []byte) (int, error) {
	r.src.Report(r.activity)
	return r.Reader.Read(p)
}

// headersOf converts an object's attributes. The ACL and the storage class belong to the source.
func headersOf(a *objmeta.Attributes) minio.PutObjectOptions {
	o := minio.PutObjectOptions{
		ContentType: cmp.Or(a.ContentType, "binary/octet-stream"), ContentEncoding: a.ContentEncoding, ContentDisposition: a.ContentDisposition,
		ContentLanguage: a.ContentLanguage, CacheControl: a.CacheControl, WebsiteRedirectLocation: a.Redirect, UserMetadata: map[string]string{},
	}
	o.Expires, _ = http.ParseTime(a.Expires) // Some stores refuse an Expires header that is not a date.
	o.UserTags, _ = tagsOf(a)                // omissions reports tags that cannot be sent.
	for name, value := range a.Metadata {
		// Without the prefix, minio-go would send a name such as x-amz-acl as a header of its own.
		o.UserMetadata["x-amz-meta-"+strings.ToLower(name)] = value
	}
	return o
}

// The range of part sizes that a copy takes over from its source, in bytes.
const (
	minPart = 5 << 20
	maxPart = 64 << 20
)

// partSize returns a part size with which the copy gets the same ETag as its source, if memory allows.
func partSize(size int64, a *objmeta.Attributes) int64 {
	part := int64(s3store.DefaultPartSize)
	if sizes, err := objmeta.ParseSizes(a.Parts); err == nil && a.Joined != "" {
		if _, first, _ := sizes.Find(1); first >= minPart && first <= maxPart {
			part = first
		}
	} else if a.MD5 != nil && size <= maxPart {
		part = max(part, size)
	}
	return max(part, (size+foci.MaxParts-1)/foci.MaxParts)
}

// expectedETag returns the ETag that a copy will have. For a multipart upload, it returns only the suffix.
func (k *s3Key) expectedETag(ctx context.Context, obj *client.Object, part int64) (string, error) {
	if size := obj.Info().Size; size > part {
		// A store without folder keys keeps plain files, and hashes the complete file however it was uploaded.
		if keepsFiles, err := k.lacks(ctx, s3store.FolderKeys); !keepsFiles {
			return fmt.Sprintf("-%d", (size+part-1)/part), err
		}
	}
	h := md5.New()
	_, err := obj.WriteTo(reportingWriter{h, k.src, "copying " + k.work.Key})
	return hex.EncodeToString(h.Sum(nil)), sourceFailed(err)
}
