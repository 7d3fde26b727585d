package client_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

var enableVersioning = client.BucketSettings{Versioning: client.VersioningEnabled}

func registerBuckets(t *testing.T, s *client.Session, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := s.RegisterBucket(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
}

func listedBuckets(t *testing.T, s *client.Session) (names []string) {
	t.Helper()
	for b, err := range s.Buckets(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, b.Name+":"+string(b.Versioning))
	}
	return names
}

func TestSetBucketConcurrently(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, other, ctx := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{}), t.Context()
		if err := s.Client().SetBucket(ctx, "missing", enableVersioning); !errors.Is(err, foci.NotFound) {
			t.Errorf("a missing bucket: %v, want %v", err, foci.NotFound)
		}
		var eg errgroup.Group
		for i := range testmain.Size(8, 24) {
			name := fmt.Sprintf("bucket-%d", i)
			registerBuckets(t, s, name)
			eg.Go(func() error {
				if err := s.Client().SetBucket(ctx, name, enableVersioning); err != nil {
					return err
				}
				if b, err := other.StatBucket(ctx, name); err != nil || b.Versioning != client.VersioningEnabled {
					return fmt.Errorf("another client sees %+v: %w", b, err)
				}
				return nil
			})
		}
		if err := eg.Wait(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestSetBucketNeedsOnlyAMajority(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, ctx := c.dial(client.SessionOptions{}), t.Context()
		registerBuckets(t, s, "photos")
		checked(0, s.Client().SetBucket(ctx, "photos", client.BucketSettings{Quota: &client.Quota{Bytes: 5, Objects: 7}}))(t)
		c.stop(2)
		err := s.Client().SetBucket(ctx, "photos", client.BucketSettings{Versioning: client.VersioningSuspended, Quota: &client.Quota{Bytes: client.KeepLimit}})
		if b := s.Client().Bucket("photos"); err != nil || b.Versioning != client.VersioningSuspended || *b.Quota != (client.Quota{Bytes: 5}) {
			t.Fatalf("%+v, %v", b, err)
		}
	})
}

func TestLegacyVersioningIsReported(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 1).dial(client.SessionOptions{}), t.Context()
		registerBuckets(t, s, "new", "old")
		const setting = `<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>`
		if _, err := s.Put(ctx, foci.Name{Bucket: "foci.s3", Key: "versioning/old"}, strings.NewReader(setting), int64(len(setting)), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if got, want := listedBuckets(t, s), []string{"new:", "old:suspended"}; !slices.Equal(got, want) {
			t.Errorf("listed %q, want %q", got, want)
		}
		for _, name := range []string{"new", "old"} {
			if err := s.Client().SetBucket(ctx, name, enableVersioning); err != nil {
				t.Fatal(err)
			}
			if b, err := s.StatBucket(ctx, name); err != nil || b.Versioning != client.VersioningEnabled || b.Migrating != (name == "old") {
				t.Errorf("%+v, %v", b, err)
			}
		}
		if err := s.Client().RemoveBucket(ctx, "old", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Put(ctx, foci.Name{Bucket: "old", Key: "a"}, strings.NewReader("x"), 1, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if b, err := s.StatBucket(ctx, "old"); err != nil || b.Versioning != client.VersioningOff || b.Migrating {
			t.Errorf("created again: %+v, %v", b, err)
		}
	})
}

// A client sees the empty buckets that it may read, although it cannot read their markers.
func TestEmptyBucketsWithoutAdminRight(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		dial := func(rights string) *client.Session {
			return c.dialWith(client.Config{Credential: credential(t, rights)}).Session(client.SessionOptions{})
		}
		admin, ctx := dial("admin,*=rw"), t.Context()
		registerBuckets(t, admin, "aaa", "aaa-2", "gone", "secret")
		if _, err := admin.RegisterBucket(ctx, "aaa"); !errors.Is(err, foci.PreconditionFailed) {
			t.Errorf("created twice: %v, want %v", err, foci.PreconditionFailed)
		}
		if err := admin.Client().RemoveBucket(ctx, "gone", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		for rights, want := range map[string][]string{
			"admin,*=rw":                  {"aaa:", "aaa-2:", "secret:"},
			"*=r":                         {"aaa:", "aaa-2:", "secret:"},
			"aaa=r,gone=r,secret=w,sec=r": {"aaa:"},
		} {
			s := dial(rights)
			if got := listedBuckets(t, s); !slices.Equal(got, want) {
				t.Errorf("%s: listed %q, want %q", rights, got, want)
			}
			if b, err := s.StatBucket(ctx, "aaa"); err != nil || b.Created.IsZero() {
				t.Errorf("%s: %+v, %v", rights, b, err)
			}
			if found, err := s.BucketExists(ctx, "gone"); found || err != nil {
				t.Errorf("%s: the removed bucket exists: %v, %v", rights, found, err)
			}
		}
	})
}

func TestEmptyBucketsArePaged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		admin := c.dialWith(client.Config{Credential: credential(t, "admin,*=rw")}).Session(client.SessionOptions{})
		var want []string
		var eg errgroup.Group
		eg.SetLimit(32)
		for i := range 1100 {
			name := fmt.Sprintf("bucket-%04d", i)
			want = append(want, name+":")
			n := foci.Name{Bucket: "foci.s3", Key: "bucket/" + name}
			if i%100 == 0 {
				n = foci.Name{Bucket: name, Key: "a"}
			}
			eg.Go(func() error {
				_, err := admin.Put(t.Context(), n, strings.NewReader(""), 0, client.PutOptions{})
				return err
			})
		}
		if err := eg.Wait(); err != nil {
			t.Fatal(err)
		}
		for _, s := range []*client.Session{admin, c.dialWith(client.Config{Credential: credential(t, "*=r")}).Session(client.SessionOptions{})} {
			if got := listedBuckets(t, s); !slices.Equal(got, want) {
				t.Errorf("listed %d buckets, want %d in order", len(got), len(want))
			}
		}
	})
}

func TestBucketWithVersionsCannotBeRemoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 3).dial(client.SessionOptions{}), t.Context()
		n := foci.Name{Bucket: "photos", Key: "a"}
		registerBuckets(t, s, n.Bucket)
		if err := s.Client().SetBucket(ctx, n.Bucket, enableVersioning); err != nil {
			t.Fatal(err)
		}
		put, err := s.Put(ctx, n, strings.NewReader("x"), 1, client.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
		marker, err := s.Delete(ctx, n, client.Condition{})
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range []client.VersionID{put.VersionID, marker.VersionID} {
			if err := s.Client().RemoveBucket(ctx, n.Bucket, client.BucketOptions{}); !errors.Is(err, foci.Invalid) {
				t.Fatalf("while version %s exists: %v, want %v", id, err, foci.Invalid)
			}
			if _, err := s.DeleteVersion(ctx, n, id); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Client().RemoveBucket(ctx, n.Bucket, client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.StatBucket(ctx, n.Bucket); !errors.Is(err, foci.NotFound) {
			t.Errorf("after the removal: %v, want %v", err, foci.NotFound)
		}
		// An object creates the bucket again, without versioning.
		for range 2 {
			if _, err := s.Put(ctx, n, strings.NewReader("y"), 1, client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.Remove(ctx, n); err != nil {
			t.Fatal(err)
		}
		for v, err := range s.ListVersions(ctx, n.Bucket, client.ListVersionsOptions{}) {
			t.Errorf("the new bucket has kept %+v, %v", v, err)
		}
	})
}

// The next command may get its layout from any node, including a node with a slow disk.
func TestEveryConnectedNodeKnowsACreatedBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(i int, cfg *node.Config) {
			cfg.FS = vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
				if i == 2 && strings.HasSuffix(op.Path, "layout.json.tmp") {
					time.Sleep(100 * time.Millisecond) // The pause simulates the slow disk.
				}
				return nil
			})
		})
		s := c.dial(client.SessionOptions{Ack: foci.All, Timeout: patience})
		put(t, s, "key", nil) // The put connects the client to all nodes.
		checked(0, s.Client().CreateBucket(t.Context(), "photos", client.BucketOptions{}))(t)
		for i, n := range c.Nodes {
			if _, known := n.Layout().Buckets["photos"]; !known {
				t.Errorf("node %d does not know the bucket", i+1)
			}
		}
	})
}
