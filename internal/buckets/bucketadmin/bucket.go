package bucketadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// DefaultAge is the history age to use if only a number of versions is given. It gives reads of a
// replaced version time to finish.
const DefaultAge = time.Minute

// CheckHistoryLimit validates the history limit of a new bucket.
func CheckHistoryLimit(r client.Retention) error {
	if r.Versions < 0 || r.Versions > compaction.MaxVersions || r.Age < time.Millisecond {
		return foci.Errorf(foci.Invalid, "want 0 to %d versions, and at least 1ms", compaction.MaxVersions)
	}
	return nil
}

// Groups validates group numbers.
func Groups(all []uint) (groups []foci.Group, err error) {
	for _, g := range all {
		if g == 0 || g > 1<<31 {
			return nil, foci.Errorf(foci.Invalid, "group %d: group numbers start at 1; run foci layout show to list the groups", g)
		}
		groups = append(groups, foci.Group(g))
	}
	return groups, nil
}

// Create creates a bucket for an administrator; see [client.Session.MakeBucket]. It fails with Invalid if the bucket exists.
func Create(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	s := cl.Session(client.SessionOptions{})
	_, err := s.MakeBucket(ctx, name, client.BucketSpec{BucketOptions: o, AdminsPublish: true, Unmarked: mayPrecedeRestore(ctx, s, name, &o)})
	if e := cl.Bucket(name).Export; e != nil && errors.Is(err, client.ErrBucketExists) {
		return foci.Errorf(foci.Invalid, "bucket %s: the bucket already exists, as an export of file system %s", name, e.FileSystem)
	}
	if errors.Is(err, client.ErrBucketExists) {
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: "the bucket already exists", Fix: "use another name, or change the bucket", Command: "foci bucket set"}
	}
	return err
}

// mayPrecedeRestore reports whether a new bucket may only choose options for the restore of a whole cluster. Such a
// restore needs a cluster without markers, because the restored jobs and settings refer to the backup's markers.
func mayPrecedeRestore(ctx context.Context, s *client.Session, name string, o *client.BucketOptions) bool {
	l := peer.Of(s.Client()).Layout()
	_, isListed := l.Buckets[name]
	hasOptions := o.HasPlacement() || o.Retention != nil || o.Compression != "" || o.Encryption != nil
	if !hasOptions || isListed || o.DryRun || o.ObjectLock != nil || rights.IsReserved(name) {
		return false
	}
	markers, err := s.ListPage(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Marker, Limit: 1, Removed: true})
	if err != nil || len(markers.Items) > 0 {
		return false
	}
	keys, err := s.ListPage(ctx, name, client.ListOptions{Limit: 1, Removed: true})
	return err == nil && len(keys.Items) == 0
}

// WithoutDefaults clears the placement and the compression if they only repeat the cluster's defaults, so that the bucket
// needs no layout entry. Use it for input from a form that is prefilled with the defaults.
func WithoutDefaults(l *layout.Snapshot, o client.BucketOptions) client.BucketOptions {
	p := l.NewPlacement()
	sameGroups := len(o.Groups) == 0 || layout.SameGroups(o.Groups, p.Groups)
	sameCompression := l.CompressionFor(layout.Compression(o.Compression)) == l.CompressionFor("")
	hasOthers := o.Replicas != 0 || o.ErasureMinSize != 0 || o.Retention != nil || o.Encryption != nil || o.ObjectLock != nil
	if sameGroups && o.Erasure == p.Erasure() && sameCompression && !hasOthers {
		o.Groups, o.Erasure, o.Compression = nil, "", ""
	}
	return o
}

// Remove removes an empty bucket, and frees the parts of its open multipart uploads.
func Remove(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	uploads := upload.Store{Session: cl.Session(client.SessionOptions{})}
	aborted, err := uploads.RemoveBucket(ctx, name, o)
	_ = uploads.DiscardAll(ctx, aborted) // If this fails, the nodes free the parts when they expire.
	if err == nil || foci.KindOf(err) != foci.Invalid || cl.Bucket(name).ObjectLock == nil {
		return err
	}
	return fmt.Errorf("%w; the bucket has object lock, so its versions can be deleted only when their retention and legal hold have ended", err)
}

// HistoryText describes a bucket's history limit.
func HistoryText(b *client.Bucket) string {
	switch {
	case b.FileSystem || b.Export != nil:
		return "none"
	case b.Retention == nil:
		return "default"
	}
	return fmt.Sprintf("%d versions, %v", b.Retention.Versions, b.Retention.Age)
}
