package mirror

import (
	"context"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// noTags describes a store without tags, such as Garage.
const noTags = "the destination does not support tags, so tags are not copied"

// lacksTags reports whether the store does not implement tags. It asks for the tags of a key that does not exist, and keeps
// the result until the next Check. It returns false if the store is down, so that the next request reports the outage.
func (t *s3Target) lacksTags(ctx context.Context) bool {
	known := &t.settings.Load().untagged
	if lacks := known.Load(); lacks != nil {
		return *lacks
	}
	_, err := t.store.Client.GetObjectTagging(ctx, t.spec.Bucket, t.probeKey(), minio.GetObjectTaggingOptions{})
	class := s3store.Classify(err)
	if class != s3store.Down && class != s3store.Local {
		known.Store(new(class == s3store.Unsupported))
	}
	return class == s3store.Unsupported
}

// omitTags treats the source's versions as untagged if the store has no tags. It returns a difference for each such version.
func (k *s3Key) omitTags(ctx context.Context) (skipped []Difference) {
	for i := range k.details {
		d := &k.details[i]
		if d.tags == (mirrorplan.Sum{}) && !d.badTags {
			continue
		}
		if !k.lacksTags(ctx) {
			break
		}
		d.tags, d.badTags = mirrorplan.Sum{}, false
		skipped = append(skipped, Difference{Key: k.work.Key, Kind: Skipped, Version: string(k.sourceID(i)), Detail: noTags})
	}
	return skipped
}

// refuseHidden explains why a key that exists is missing from its listing, if its folder is an object too. MinIO hides such
// keys. A plan would copy their versions again and again.
func (k *s3Key) refuseHidden(ctx context.Context) error {
	end := strings.LastIndexByte(k.work.Key, '/')
	if end <= 0 {
		return nil
	}
	folder := k.work.Key[:end]
	if info, err := k.store.Stat(ctx, k.spec.Bucket, folder, minio.StatObjectOptions{}); err != nil && !info.IsDeleteMarker {
		return nil
	}
	err := foci.Errorf(foci.Conflict, "the destination does not list the versions of this key, because it also has the object %q", foci.Clip(folder))
	return runner.Refused(withFix(err, "MinIO cannot list a key below an object: rename that object, and delete all its versions at the destination"))
}
