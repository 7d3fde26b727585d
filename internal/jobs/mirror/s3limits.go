package mirror

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// probeInterval is how long a target trusts a probe. A store can be upgraded or replaced while its mirror runs.
const probeInterval = 10 * time.Minute

// probed holds the result of the latest probe.
type probed struct {
	mu      wait.Mutex // mu is held during a probe, so that concurrent keys share the result.
	support s3store.Support
	at      time.Time // at is zero before the first probe.
	// readOnly reports that the store has refused the probe's uploads, so that only the findings of its reads are known.
	readOnly atomic.Bool
}

// probe probes the store, and remembers the result. The caller must hold t.probed.mu, or be the target's only user.
func (t *s3Target) probe(ctx context.Context, during func() error) (s3store.Support, error) {
	o := s3store.ProbeOptions{Key: t.probeKey(), Encryption: t.settings.Load().encryption, During: during}
	support, err := t.store.Probe(ctx, t.spec.Bucket, o)
	if err == nil || s3store.Classify(err) == s3store.Refused {
		t.probed.support, t.probed.at = support, time.Now()
		t.probed.readOnly.Store(err != nil)
	}
	return support, err
}

// lacks reports whether the store lacks a feature. Call it only if a key needs the feature, because it may probe the store.
func (t *s3Target) lacks(ctx context.Context, f s3store.Feature) (bool, error) {
	t.probed.mu.Lock()
	defer t.probed.mu.Unlock()
	if time.Since(t.probed.at) > probeInterval {
		// A key pair that has lost its write permission can still verify and fail back, with the findings of the
		// probe's reads.
		if _, err := t.probe(ctx, nil); err != nil && s3store.Classify(err) != s3store.Refused {
			return false, err
		}
	}
	return t.probed.support.Lacks(f), nil
}

// omitHeaders removes the headers for which the store would refuse an upload.
func (t *s3Target) omitHeaders(ctx context.Context, o *minio.PutObjectOptions) error {
	omit := func(isSet bool, f s3store.Feature, remove func()) error {
		if !isSet {
			return nil
		}
		lacks, err := t.lacks(ctx, f)
		if lacks {
			remove()
		}
		return err
	}
	if err := omit(len(o.UserTags) > 0, s3store.Tags, func() { o.UserTags = nil }); err != nil {
		return err
	}
	if err := omit(o.WebsiteRedirectLocation != "", s3store.Redirects, func() { o.WebsiteRedirectLocation = "" }); err != nil {
		return err
	}
	return omit(o.ServerSideEncryption != nil, s3store.EncryptionHeader, func() { o.ServerSideEncryption = nil })
}

// omitsFolder reports whether a key ends in a slash although the store does not support such keys. Any request for the
// key would then reach another object. It fails if the key has content, which a mirror must not omit silently.
func (t *s3Target) omitsFolder(ctx context.Context, key string) (bool, error) {
	if !strings.HasSuffix(key, "/") {
		return false, nil
	}
	if lacks, err := t.lacks(ctx, s3store.FolderKeys); !lacks {
		return false, err
	}
	info, err := t.src.Session.Stat(ctx, t.src.Name(key))
	switch {
	case isKind(foci.NotFound, err):
		return true, nil
	case err == nil && info.Size > 0:
		err = runner.Refused(withFix(foci.Errorf(foci.Invalid, "the destination cannot store a key that ends in a slash"), "rename the object"))
	}
	return true, err
}

// omitTags treats the source's versions as untagged if the store has no tags. It returns a difference for each such version.
func (k *s3Key) omitTags(ctx context.Context) (skipped []Difference, err error) {
	for i := range k.details {
		d := &k.details[i]
		if d.tags == (mirrorplan.Sum{}) && !d.badTags {
			continue
		}
		if lacks, err := k.lacks(ctx, s3store.Tags); !lacks {
			return skipped, err
		}
		d.tags, d.badTags = mirrorplan.Sum{}, false
		skipped = append(skipped, Difference{Key: k.work.Key, Kind: Skipped, Version: string(k.sourceID(i)), Detail: s3store.Tags.Limit()})
	}
	return skipped, nil
}

// refuseHidden fails for a key that is missing from its listing because the key's folder is an object too. MinIO hides
// such keys. A plan would copy their versions again and again.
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
