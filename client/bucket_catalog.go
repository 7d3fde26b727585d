package client

import (
	"context"
	"encoding/xml"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// This file decides which buckets exist, for the CLI, the Go client and the S3 gateway alike. A bucket
// exists if at least one of these holds:
//
//  1. The layout lists the bucket: it has its own groups, history limit, versioning or quota, or
//     CreateBucket created it.
//  2. The bucket has a marker, which is an empty record in the reserved bucket. A marker with content is
//     pending, and does not count; see bucket_create.go.
//  3. The bucket has objects, or versions that release 0.3.0 stored in the reserved bucket.

// BucketExists reports whether a bucket exists: it was created and not removed, or it has objects or
// versions. It needs the right to read the bucket, unless the layout lists the bucket.
func (s *Session) BucketExists(ctx context.Context, name string) (bool, error) {
	if err := foci.ValidateBucket(name); err != nil {
		return false, err
	}
	if s.client.HasBucket(name) {
		return true, nil
	}
	created, err := s.markerTime(ctx, name)
	if err != nil || !created.IsZero() {
		return err == nil, err
	}
	found, err := s.hasContent(ctx, name)
	if s.client.HasBucket(name) { // The reads may have fetched a newer layout.
		return true, nil
	}
	return found, err
}

// StatBucket describes an existing bucket, or fails with NotFound. Unlike [Client.Bucket], it reads
// from the cluster, so it sees a versioning state that another client has just set.
func (s *Session) StatBucket(ctx context.Context, name string) (Bucket, error) {
	if err := s.requireBucket(ctx, name); err != nil {
		return Bucket{}, err
	}
	if b := s.client.Bucket(name); b.Creating {
		return b, nil
	}
	created, err := s.markerTime(ctx, name)
	if err != nil {
		return Bucket{}, err
	}
	legacy, err := s.legacyVersioning(ctx, name)
	if err != nil {
		return Bucket{}, err
	}
	b := s.client.Bucket(name) // If the client's layout was outdated, the reads above have refreshed it.
	b.Created = created
	if b.Versioning == VersioningOff {
		b.Versioning = legacy
	}
	return b, nil
}

// requireBucket fails with NotFound unless the bucket exists.
func (s *Session) requireBucket(ctx context.Context, name string) error {
	if found, err := s.BucketExists(ctx, name); err != nil || found {
		return err
	}
	return layout.NoSuchBucket(name)
}

// markerTime returns when the bucket's marker was written, or the zero time if there is no marker.
func (s *Session) markerTime(ctx context.Context, name string) (time.Time, error) {
	info, err := s.Stat(ctx, reserved.Name(reserved.Marker, name))
	switch {
	case err == nil && info.Size == 0:
		return time.Unix(0, info.Version.Time), nil
	case err == nil, foci.KindOf(err) == foci.NotFound:
		return time.Time{}, nil
	case foci.KindOf(err) != foci.Denied:
		return time.Time{}, err
	}
	// Only an administrator can read the marker directly. Other clients get it from the nodes' listing of bucket names.
	for startAfter := name[:len(name)-1]; ; {
		page, err := s.reportedBuckets(ctx, name, startAfter)
		if err != nil || page.next == "" || page.next >= name {
			return page.created[name], err
		}
		startAfter = page.next
	}
}

// hasContent reports whether a bucket has objects or legacy versions.
func (s *Session) hasContent(ctx context.Context, name string) (bool, error) {
	if found, err := s.hasObjects(ctx, name); err != nil || found {
		return found, err
	}
	found, err := s.hasLegacyVersions(ctx, name)
	if foci.KindOf(err) == foci.Denied {
		return false, nil
	}
	return found, err
}

// hasObjects reports whether a bucket has objects. A listing may have to skip very many removed keys before it finds an
// object, so hasObjects first checks the key that its previous call found.
func (s *Session) hasObjects(ctx context.Context, name string) (bool, error) {
	if key, known := s.client.seenKeys.byBucket.Load(name); known {
		if _, err := s.Stat(ctx, foci.Name{Bucket: name, Key: key.(string)}); err == nil {
			return true, nil
		}
	}
	page, err := s.ListPage(ctx, name, ListOptions{Limit: 1})
	if err != nil || len(page.Items) == 0 {
		return false, err
	}
	s.client.seenKeys.remember(name, page.Items[0].Key)
	return true, nil
}

// hasLegacyVersions reports whether the reserved bucket holds versions of the bucket.
func (s *Session) hasLegacyVersions(ctx context.Context, name string) (bool, error) {
	page, err := s.ListPage(ctx, reserved.Bucket, ListOptions{Prefix: reserved.Versions + name + "/", Limit: 1})
	return len(page.Items) > 0, err
}

// maxLegacySetting is the size limit of a setting that a gateway has stored, in bytes.
const maxLegacySetting = 64 << 10

// legacyVersioning returns the versioning state that a gateway of release 0.3.0 has stored. Only an
// administrator can read that state; any other client gets VersioningOff.
func (s *Session) legacyVersioning(ctx context.Context, name string) (Versioning, error) {
	r, err := s.Get(ctx, reserved.Name(reserved.Versioning, name), GetOptions{})
	if k := foci.KindOf(err); k == foci.NotFound || k == foci.Denied {
		return VersioningOff, nil
	}
	if err != nil {
		return VersioningOff, err
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, maxLegacySetting))
	if err != nil {
		return VersioningOff, err
	}
	var setting struct{ Status string }
	err = xml.Unmarshal(text, &setting)
	if v := Versioning(strings.ToLower(setting.Status)); err == nil && (v == VersioningEnabled || v == VersioningSuspended) {
		return v, nil
	}
	return VersioningOff, &foci.Error{
		Kind: foci.Internal, Where: "bucket " + name, Err: err,
		Msg: "the stored S3 versioning setting is not valid", Fix: "set the state with foci bucket set --versioning",
	}
}

// maxSeenKeys limits the size of a seenKeys cache.
const maxSeenKeys = 10_000

// seenKeys caches one key per bucket that was recently found to exist.
type seenKeys struct {
	byBucket sync.Map
	added    atomic.Int64
}

func (k *seenKeys) remember(bucket, key string) {
	if k.added.Add(1)%maxSeenKeys == 0 {
		k.byBucket.Clear()
	}
	k.byBucket.Store(strings.Clone(bucket), strings.Clone(key))
}
