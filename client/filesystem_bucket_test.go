package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

var asFileSystem = client.BucketOptions{FileSystem: true}

// newFileSystem creates the bucket of [name] as a file system, and returns a session that may change it.
func newFileSystem(t *testing.T, c *cluster, o client.BucketOptions) *client.Session {
	t.Helper()
	s := peer.With(c.dial(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessData})
	o.FileSystem = true
	if err := s.Client().CreateBucket(t.Context(), "test-bucket", o); err != nil {
		t.Fatal(err)
	}
	return s
}

func putSize(t *testing.T, s *client.Session, key string, size int, o client.PutOptions) error {
	return failed(s.Put(t.Context(), name(key), bytes.NewReader(make([]byte, size)), int64(size), o))
}

func wantFileSystemRefusal(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, foci.ErrFileSystem) || foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), "foci mount") {
		t.Errorf("%s: %v (%v), want a certain refusal that names foci mount", what, err, foci.KindOf(err))
	}
}

func TestFileSystemRefusesObjectWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3), t.Context()
		s := c.dial(client.SessionOptions{}) // This client's layout lacks the file system.
		fs := newFileSystem(t, c, client.BucketOptions{})
		large := random(foci.MaxPayload+1, 1)
		v := put(t, fs, "small", []byte("one")).Version
		put(t, fs, "large", large)
		small := map[string]func() error{
			"put":       func() error { return putSize(t, s, "small", 1, client.PutOptions{}) },
			"CAS":       func() error { return putSize(t, s, "small", 1, client.PutOptions{IfVersion: v}) },
			"append":    func() error { return failed(s.Append(ctx, name("small"), strings.NewReader("x"), 1)) },
			"remove":    func() error { return failed(s.Remove(ctx, name("small"))) },
			"remove if": func() error { return failed(s.RemoveIf(ctx, name("small"), client.Condition{IfVersion: v})) },
			"void":      func() error { return failed(s.Void(ctx, name("small"), v)) },
			"check":     func() error { return s.CheckWritable(ctx, "test-bucket") },
		}
		wantFileSystemRefusal(t, "large put", putSize(t, s, "large", 2*foci.MaxPayload, client.PutOptions{}))
		wantFileSystemRefusal(t, "shared copy", failed(s.Copy(ctx, name("copy"), name("large"), client.CopyOptions{})))
		wantFileSystemRefusal(t, "versioning", s.Client().SetBucket(ctx, "test-bucket", enableVersioning))
		wantFileSystemRefusal(t, "bucket removal", s.Client().RemoveBucket(ctx, "test-bucket", client.BucketOptions{}))
		c.stop(2) // The outcome stays certain while a group is down.
		for what, change := range small {
			wantFileSystemRefusal(t, what, change())
		}
		if string(get(t, s, "small", client.GetOptions{})) != "one" || !bytes.Equal(get(t, s, "large", client.GetOptions{}), large) {
			t.Error("a refused write has changed an object")
		}
		if err := putSize(t, fs, "small", 1, client.PutOptions{IfVersion: v}); err != nil {
			t.Error(err)
		}
	})
}

// Neither readers nor nodes have the access of a file system, but both must be able to repair it.
func TestFileSystemIsRepairedAndMoved(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, nil)
		newFileSystem(t, c, client.BucketOptions{})
		c.stop(2)
		fs := peer.With(c.dial(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata})
		const objects = 20
		for i := range objects {
			if err := putSize(t, fs, fmt.Sprint(i), 10, client.PutOptions{IfAbsent: i%2 == 0}); err != nil {
				t.Fatal(err)
			}
		}
		c.start(2)
		all := c.dial(client.SessionOptions{Read: foci.All})
		readAll := func() error {
			for i := range objects {
				if _, err := all.Stat(t.Context(), name(fmt.Sprint(i))); err != nil {
					return err
				}
			}
			return nil
		}
		testwait.Until(t, time.Minute, "reads that repair all groups", readAll)
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[0].ID, Group: 1}}})
		testwait.Until(t, time.Minute, "the end of the move", func() error {
			if l := c.Nodes[0].Layout(); len(l.Backends) != 4 || len(l.Moves) > 0 {
				return errors.New("the move is running")
			}
			return readAll()
		})
	})
}

func TestFileSystemIsRemovedAndCreatedAgain(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, groups := range [][]foci.Group{nil, {2}} {
			c, ctx := newCluster(t, 3), t.Context()
			s := c.dial(client.SessionOptions{})
			for range 2 {
				fs := newFileSystem(t, c, client.BucketOptions{Groups: groups})
				put(t, fs, "a", nil)
				if b, err := s.StatBucket(ctx, "test-bucket"); err != nil || !b.FileSystem {
					t.Fatalf("%+v, %v", b, err)
				}
				wantFileSystemRefusal(t, "put", putSize(t, s, "a", 1, client.PutOptions{}))
				if err := fs.Client().RemoveBucket(ctx, "test-bucket", asFileSystem); !errors.Is(err, foci.Invalid) {
					t.Fatalf("removing a file system that has objects: %v", err)
				}
				if err := errors.Join(failed(fs.Remove(ctx, name("a"))), fs.Client().RemoveBucket(ctx, "test-bucket", asFileSystem)); err != nil {
					t.Fatal(err)
				}
				testwait.Until(t, time.Minute, "all nodes have the removal", func() error {
					for _, n := range c.Nodes {
						if n.Layout().Buckets["test-bucket"].FileSystem {
							return errors.New("a node has the file system")
						}
					}
					return nil
				})
				// The client's layout may still have the flag. A client that knows of the removal refuses to reuse other groups.
				if err := putSize(t, s, "b", 0, client.PutOptions{}); groups != nil && err != nil && strings.Contains(err.Error(), "its former redundancy") {
					continue
				} else if err != nil {
					t.Fatal(err)
				}
				if err := s.Client().CreateBucket(ctx, "test-bucket", asFileSystem); !errors.Is(err, foci.Invalid) {
					t.Fatalf("a file system in a bucket that has objects: %v", err)
				}
				if _, err := s.Remove(ctx, name("b")); err != nil {
					t.Fatal(err)
				}
			}
			if err := s.Client().CreateBucket(ctx, "test-bucket", client.BucketOptions{}); err != nil {
				t.Fatal(err)
			}
			if err := s.Client().RemoveBucket(ctx, "test-bucket", asFileSystem); !errors.Is(err, foci.Invalid) {
				t.Errorf("removing an ordinary bucket as a file system: %v", err)
			}
		}
	})
}

func TestFileSystemCreationIsChecked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 1), t.Context()
		cl := c.dial(client.SessionOptions{}).Client()
		if err := cl.CreateBucket(ctx, "home", client.BucketOptions{FileSystem: true, Retention: &client.Retention{Versions: 1}}); !errors.Is(err, foci.Invalid) {
			t.Errorf("with a retention: %v", err)
		}
		if cl.HasBucket("home") {
			t.Error("the bucket was created")
		}
	})
}

func TestFileSystemPrioritiesAndQuota(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 1), t.Context()
		fs := newFileSystem(t, c, client.BucketOptions{})
		registerBuckets(t, fs, "plain")
		for _, bucket := range []string{"test-bucket", "plain"} {
			if err := fs.Client().SetBucket(ctx, bucket, client.BucketSettings{Quota: &client.Quota{Bytes: 10}}); err != nil {
				t.Fatal(err)
			}
		}
		for _, access := range []wire.Access{wire.AccessData, wire.AccessAccepted, wire.AccessMetadata} {
			s := peer.With(fs, peer.Options{FileSystem: access})
			for _, cas := range []bool{false, true} {
				err := putSize(t, s, fmt.Sprint(access, cas), 11, client.PutOptions{IfAbsent: cas})
				if access == wire.AccessData && !errors.Is(err, foci.ErrQuotaExceeded) || access != wire.AccessData && err != nil {
					t.Errorf("access %d, CAS %t: %v", access, cas, err)
				}
			}
			if _, err := s.Put(ctx, foci.Name{Bucket: "plain", Key: "a"}, strings.NewReader("eleven byte"), 11, client.PutOptions{}); !errors.Is(err, foci.ErrQuotaExceeded) {
				t.Errorf("access %d in an ordinary bucket: %v", access, err)
			}
		}
	})
}

func TestFreeSpace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		dial := func(rights string) *client.Session {
			return c.dialWith(client.Config{Credential: credential(t, rights)}).Session(client.SessionOptions{})
		}
		reader, ctx := dial("three=r,one=r"), t.Context()
		if err := dial("admin,*=rw").Client().CreateBucket(ctx, "one", client.BucketOptions{Groups: []foci.Group{1}}); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, time.Minute, "three replicas share the test's disk", func() error {
			three, err3 := reader.FreeSpace(ctx, "three")
			one, err1 := reader.FreeSpace(ctx, "one")
			if three.Free <= 0 || three.Free > three.Total || (one.Total+3)/three.Total != 3 {
				return fmt.Errorf("one replica: %+v, three replicas: %+v, %w", one, three, errors.Join(err1, err3))
			}
			return nil
		})
		if _, err := reader.FreeSpace(ctx, "other"); foci.KindOf(err) != foci.Denied {
			t.Errorf("without a right: %v", err)
		}
		c.stop(0)
		if space, err := reader.FreeSpace(ctx, "three"); err != nil || space.Free <= 0 {
			t.Errorf("with a node down: %+v, %v", space, err)
		}
		if _, err := reader.FreeSpace(ctx, "one"); foci.KindOf(err) != foci.NoQuorum {
			t.Errorf("with the only replica down: %v", err)
		}
	})
}
