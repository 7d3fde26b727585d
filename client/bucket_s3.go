package client

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// s3Records is a snapshot of the records that S3 gateways keep about a bucket.
type s3Records struct {
	s      *Session
	bucket string
	// marker is the version of the record that makes the bucket exist for S3, or zero.
	marker foci.Version
	// isPending reports that the marker is the claim of an unfinished creation, and claim is then its content.
	isPending bool
	claim     []byte
	meta      []byte // meta is the marker's metadata, which says who may publish.
	// settings holds the record version of each setting in reserved.Settings, or zero if the bucket
	// lacks that setting.
	settings []foci.Version
	// hasVersions reports whether the bucket has noncurrent versions or delete markers.
	hasVersions bool
	// uploads has the keys of the records of the open multipart uploads.
	uploads []string
}

// maxClearedUploads limits the uploads in one snapshot, and thus its memory.
const maxClearedUploads = 100_000

// abortsAtOnce limits the uploads that are aborted concurrently. Concurrent aborts share the flushes of the disks.
const abortsAtOnce = 64

// readS3Records takes a snapshot of a bucket's S3 records. It reads the marker first, because the removal of a bucket
// deletes the marker last. If the marker is gone, the removed bucket's settings are therefore gone too.
func (s *Session) readS3Records(ctx context.Context, bucket string) (*s3Records, error) {
	r := &s3Records{s: s, bucket: bucket, settings: make([]foci.Version, len(reserved.Settings))}
	if err := r.readMarker(ctx); err != nil {
		return nil, err
	}
	settings := make([]string, len(reserved.Settings))
	for i, prefix := range reserved.Settings {
		settings[i] = prefix + bucket
	}
	versions, uploads := reserved.Versions+bucket+"/", reserved.Uploads+bucket+"/"
	mayExist, err := s.probeReserved(ctx, settings, []string{versions, uploads})
	if err != nil {
		return nil, listError(reserved.Bucket, err)
	}
	eg, ctx := errgroup.WithContext(ctx)
	read := func(name string, do func() error) {
		if mayExist[name] {
			eg.Go(do)
		}
	}
	for i, prefix := range reserved.Settings {
		read(settings[i], func() (err error) {
			r.settings[i], err = r.version(ctx, prefix)
			return err
		})
	}
	read(versions, func() (err error) {
		r.hasVersions, err = s.hasLegacyVersions(ctx, bucket)
		return err
	})
	read(uploads, func() error {
		for item, err := range r.s.List(ctx, reserved.Bucket, ListOptions{Prefix: uploads}) {
			if err != nil {
				return err
			}
			if r.uploads = append(r.uploads, item.Key); len(r.uploads) == maxClearedUploads {
				break
			}
		}
		return nil
	})
	return r, eg.Wait()
}

func (r *s3Records) readMarker(ctx context.Context) error {
	name := reserved.Name(reserved.Marker, r.bucket)
	info, err := r.s.Stat(ctx, name)
	if err == nil && info.Size > 0 {
		var claim *Reader
		if claim, err = r.s.Get(ctx, name, GetOptions{}); err == nil {
			defer claim.Close()
			info = claim.Info
			r.claim, err = io.ReadAll(io.LimitReader(claim, reserved.MaxSetting))
		}
	}
	if foci.KindOf(err) == foci.NotFound {
		return nil
	}
	r.marker, r.isPending, r.meta = info.Version, info.Size > 0, info.Meta
	return err
}

// version returns the version of the bucket's marker or setting, or zero if there is none.
func (r *s3Records) version(ctx context.Context, prefix string) (foci.Version, error) {
	info, err := r.s.Stat(ctx, reserved.Name(prefix, r.bucket))
	if foci.KindOf(err) == foci.NotFound {
		return foci.Version{}, nil
	}
	return info.Version, err
}

func (r *s3Records) hasSettings() bool {
	return slices.ContainsFunc(r.settings, func(v foci.Version) bool { return !v.IsZero() })
}

// hasLegacyVersioning reports whether a gateway of release 0.3.0 has kept versions of the bucket.
func (r *s3Records) hasLegacyVersioning() bool {
	return r.hasVersions || !r.settings[slices.Index(reserved.Settings, reserved.Versioning)].IsZero()
}

func (r *s3Records) hasUploads() bool { return len(r.uploads) > 0 }

// bucketExists is like [Session.BucketExists], but does not repeat the reads of the snapshot. If it returns false, the
// snapshot's records all belong to an earlier bucket.
func (r *s3Records) bucketExists(ctx context.Context) (bool, error) {
	switch {
	case !r.marker.IsZero() && !r.isPending || r.hasVersions || r.s.client.HasBucket(r.bucket):
		return true, nil
	case r.hasSettings() || r.hasUploads():
		// A concurrent creator writes the marker before any setting except the publishers, so the marker must be read again.
		return r.s.BucketExists(ctx, r.bucket)
	}
	found, err := r.s.hasObjects(ctx, r.bucket)
	if r.s.client.HasBucket(r.bucket) { // The listing may have fetched a newer layout.
		return true, nil
	}
	return found, err
}

// confirm fails if the marker changed while the snapshot was taken. The snapshot may then hold
// records of a new bucket of the same name.
func (r *s3Records) confirm(ctx context.Context) error {
	marker, err := r.version(ctx, reserved.Marker)
	switch {
	case err != nil || marker == r.marker:
		return err
	case r.marker.IsZero():
		return r.errConcurrentChange()
	}
	return r.errAlreadyRemoved()
}

// ensureMarker writes the marker if the bucket has none. The setting of the publishers needs no marker, because it is harmless
// without its bucket, and the marker's tombstone would prevent a full restore.
func (r *s3Records) ensureMarker(ctx context.Context) error {
	others := *r
	others.settings = slices.Clone(r.settings)
	others.settings[slices.Index(reserved.Settings, reserved.Publishing)] = foci.Version{}
	if !r.isPending && (!r.marker.IsZero() || !others.hasSettings() && !r.hasUploads()) {
		return nil
	}
	if r.isPending { // A final marker would put the unfinished creation's ACL in force.
		if err := r.removeSetting(ctx, reserved.ACL, r.settings[slices.Index(reserved.Settings, reserved.ACL)]); err != nil {
			return err
		}
	}
	o := PutOptions{IfAbsent: r.marker.IsZero(), IfVersion: r.marker}
	if len(r.meta) > 0 {
		o.Meta = Meta(r.meta)
	}
	made, err := r.s.Put(ctx, reserved.Name(reserved.Marker, r.bucket), strings.NewReader(""), 0, o)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return r.errConcurrentChange()
	}
	r.marker = made.Version
	return err
}

func (r *s3Records) errConcurrentChange() error {
	return &foci.Error{Kind: foci.Busy, Where: "bucket " + r.bucket, Msg: "another client is changing the bucket's S3 settings", Fix: "try again"}
}

func (r *s3Records) errAlreadyRemoved() error {
	return &foci.Error{Kind: foci.NotFound, Where: "bucket " + r.bucket, Msg: "another client has just removed the bucket"}
}

// refuseVersions fails if the bucket has S3 versions. They are users' data, so only an
// explicit S3 request or a lifecycle rule deletes them.
func (r *s3Records) refuseVersions(msg string) error {
	if !r.hasVersions {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: "bucket " + r.bucket, Msg: msg + ": the bucket has S3 versions or delete markers",
		Fix: "list them with aws s3api list-object-versions, and delete each by its version ID",
	}
}

// clear aborts the uploads and removes the settings in the snapshot. It leaves records that were
// written after the snapshot, because they may belong to a new bucket of the same name. The parts of
// an aborted upload are unreachable and expire by age.
func (r *s3Records) clear(ctx context.Context) error {
	eg, aborting := errgroup.WithContext(ctx)
	eg.SetLimit(abortsAtOnce)
	for _, key := range r.uploads {
		eg.Go(func() error {
			if err := context.Cause(aborting); err != nil {
				return peer.Canceled(err)
			}
			_, err := r.s.Remove(aborting, foci.Name{Bucket: reserved.Bucket, Key: key})
			return err
		})
	}
	if err := eg.Wait(); err != nil {
		return err
	}
	if len(r.uploads) == maxClearedUploads {
		return &foci.Error{Kind: foci.Busy, Where: "bucket " + r.bucket, Msg: "the bucket has more open multipart uploads than one call can abort", Fix: "try again"}
	}
	for i, prefix := range reserved.Settings {
		if err := r.removeSetting(ctx, prefix, r.settings[i]); err != nil {
			return err
		}
	}
	return nil
}

// removeSetting removes one version of a setting. A newer version may belong to a new bucket
// of the same name, so it stays and the caller gets Busy.
func (r *s3Records) removeSetting(ctx context.Context, prefix string, v foci.Version) error {
	if v.IsZero() {
		return nil
	}
	_, err := r.s.RemoveIf(ctx, reserved.Name(prefix, r.bucket), Condition{IfVersion: v})
	if foci.KindOf(err) != foci.PreconditionFailed {
		return err
	}
	if v, err = r.version(ctx, prefix); err != nil || v.IsZero() {
		return err
	}
	return r.errConcurrentChange()
}

// removeMarker fails with NotFound if another client has removed the bucket first.
func (r *s3Records) removeMarker(ctx context.Context) error {
	if r.marker.IsZero() {
		return nil
	}
	_, err := r.s.RemoveIf(ctx, reserved.Name(reserved.Marker, r.bucket), Condition{IfVersion: r.marker})
	if foci.KindOf(err) == foci.PreconditionFailed {
		return r.errAlreadyRemoved()
	}
	return err
}

// awaitGateways waits until the removed settings have expired from every gateway's cache.
// Otherwise the caller's next object could be served under the old bucket's policy.
func (r *s3Records) awaitGateways(ctx context.Context) error {
	if !r.hasSettings() {
		return nil
	}
	if !wait.For(ctx, reserved.CacheTime) {
		return &foci.Error{
			Kind: foci.OutcomeUnknown, Where: "bucket " + r.bucket, Err: context.Cause(ctx),
			Msg: "the bucket's S3 settings were removed, but gateways may still have them cached", Fix: "wait a second before you reuse the name",
		}
	}
	return nil
}

// discard removes the records of a bucket that does not exist: those that an earlier bucket has left behind, as RemoveBucket
// of release 0.3.0 does, or those of an abandoned creation together with its claim.
func (r *s3Records) discard(ctx context.Context) error {
	if r.hasSettings() || r.hasUploads() {
		// A creator writes its claim before any setting except the publishers, so an unchanged marker proves that the records
		// are old.
		if marker, err := r.version(ctx, reserved.Marker); err != nil || marker != r.marker {
			return cmp.Or(err, errAgain)
		}
		if err := r.clear(ctx); err != nil {
			return err
		}
	}
	if err := r.removeMarker(ctx); err != nil && foci.KindOf(err) != foci.NotFound {
		return err
	}
	return r.awaitGateways(ctx)
}
