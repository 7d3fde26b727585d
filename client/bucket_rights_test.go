package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

// The S3 records of a bucket need no right beyond those that the layout change and the listing need.
func TestBucketRemovalNeedsOnlyAdminAndRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		admin := c.dialWith(client.Config{Credential: credential(t, "photos=r,admin")})
		user := c.dialWith(client.Config{Credential: credential(t, "*=rw")})
		s, ctx := admin.Session(client.SessionOptions{}), t.Context()
		if err := admin.CreateBucket(ctx, "photos", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		upload := foci.Name{Bucket: "foci.s3", Key: "upload/photos/a"}
		if _, err := s.Put(ctx, upload, strings.NewReader("{}"), 2, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := user.RemoveBucket(ctx, "photos", client.BucketOptions{}); !errors.Is(err, foci.Denied) {
			t.Errorf("without admin: %v, want %v", err, foci.Denied)
		}
		if err := admin.RemoveBucket(ctx, "photos", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Stat(ctx, upload); !errors.Is(err, foci.NotFound) {
			t.Errorf("the upload after the removal: %v, want %v", err, foci.NotFound)
		}
	})
}

func TestVersionedWritesNeedTheReadRight(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		keepVersions(t, c.dialWith(client.Config{Credential: credential(t, "*=rw,admin")}).Session(client.SessionOptions{}), client.VersioningEnabled)
		writer := c.dialWith(client.Config{Credential: credential(t, "*=w")}).Session(client.SessionOptions{})
		_, err := writer.Put(t.Context(), name("k"), strings.NewReader("x"), 1, client.PutOptions{})
		if wantKind(t, foci.Denied, err); !strings.Contains(err.Error(), "versioned bucket needs both") {
			t.Errorf("the error does not name the cause: %v", err)
		}
	})
}

func TestDeletingAVersionNeedsTheWriteRight(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		admin := c.dialWith(client.Config{Credential: credential(t, "*=rw,admin")}).Session(client.SessionOptions{})
		keepVersions(t, admin, client.VersioningEnabled)
		ctx, n := t.Context(), name("k")
		old := checked(admin.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{}))(t).VersionID
		marker := checked(admin.Delete(ctx, n, client.Condition{}))(t).VersionID
		reader := c.dialWith(client.Config{Credential: credential(t, "*=r")}).Session(client.SessionOptions{})
		for _, id := range []client.VersionID{old, marker} {
			wantKind(t, foci.Denied, failed(reader.DeleteVersion(ctx, n, id)))
			checked(admin.StatVersion(ctx, n, id))(t)
		}
		wantKind(t, foci.Denied, failed(reader.Undelete(ctx, n)))
		wantKind(t, foci.Denied, reader.ExpireVersion(ctx, n, old))
	})
}
