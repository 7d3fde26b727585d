package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestBucketIsCreatedDuringPuts: whether a bucket gets other groups or has an object before,
// each put that was acknowledged is read, by its writer and by the client that created the
// bucket. No put fails.
func TestBucketIsCreatedDuringPuts(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		admin, writer := c.dialWith(client.Config{}), c.dialWith(client.Config{})
		const maxBuckets = 30
		made, buckets := 0, 0
		for ; buckets < maxBuckets && (buckets < testmain.Size(8, maxBuckets) || made == 0 || made == buckets); buckets++ {
			i := buckets
			bucket := fmt.Sprintf("bucket-%d", i)
			o := client.BucketOptions{Groups: []foci.Group{foci.Group(i%3 + 1)}, NoWait: true}
			var err error
			if i%2 == 0 { // the puts come when the creation has begun; else they race with that, too
				err = admin.CreateBucket(t.Context(), bucket, o)
			}
			written := putsTo(t, writer, bucket)
			if i%2 != 0 {
				err = admin.CreateBucket(t.Context(), bucket, o)
			}
			if err == nil {
				err = admin.AwaitBucket(t.Context(), bucket)
			}
			switch {
			case err == nil:
				made++
			case !errors.Is(err, foci.Invalid):
				t.Errorf("create %s: %v", bucket, err)
			}
			for _, n := range written() {
				for who, from := range map[string]*client.Client{"its writer": writer, "the creator": admin} {
					obj, err := from.Session(client.SessionOptions{}).Get(t.Context(), n, client.GetOptions{})
					if err != nil {
						t.Fatalf("%v on groups %v: %s gets: %v", n, from.Bucket(bucket).Groups, who, err)
					}
					_ = obj.Close()
				}
			}
		}
		t.Logf("%d of %d were created", made, buckets)
		if made == 0 || made == buckets {
			t.Error("the test does not try both")
		}
	})
}

// putsTo begins some puts. The function that it returns waits for them.
func putsTo(t *testing.T, cl *client.Client, bucket string) (written func() []foci.Name) {
	s := cl.Session(client.SessionOptions{})
	var names []foci.Name
	var writing sync.WaitGroup
	for k := range 4 {
		n := foci.Name{Bucket: bucket, Key: fmt.Sprint(k)}
		names = append(names, n)
		writing.Go(func() {
			if _, err := s.Put(t.Context(), n, bytes.NewReader([]byte(bucket)), int64(len(bucket)), client.PutOptions{}); err != nil {
				t.Errorf("put %v: %v", n, err)
			}
		})
	}
	return func() []foci.Name {
		writing.Wait()
		return names
	}
}

// TestBucketOnOneGroup stores all kinds of objects in a bucket on one group, and lists buckets.
func TestBucketOnOneGroup(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		cl := c.dialWith(client.Config{})
		s := cl.Session(client.SessionOptions{})
		keep := &client.Retention{Versions: 2, Age: time.Hour}
		if err := cl.CreateBucket(t.Context(), "scratch", client.BucketOptions{Groups: []foci.Group{2}, Retention: keep}); err != nil {
			t.Fatal(err)
		}
		large := random(twoChunks, 5)
		n := foci.Name{Bucket: "scratch", Key: "large"}
		if _, err := s.Put(t.Context(), n, bytes.NewReader(large), int64(len(large)), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		put(t, s.With(ackAll), "small", []byte("content")) // The count below needs the object in group 2.
		obj, err := s.Get(t.Context(), n, client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(obj)
		if err := errors.Join(err, obj.Close()); err != nil || !bytes.Equal(got, large) {
			t.Errorf("%d bytes, %v", len(got), err)
		}
		if c.objects(0, 1) > 1 || c.objects(1, 2) < 4 || c.objects(2, 3) > 1 {
			t.Errorf("groups have %d, %d and %d objects and chunks", c.objects(0, 1), c.objects(1, 2), c.objects(2, 3))
		}
		var names []string
		for b, err := range s.Buckets(t.Context()) {
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, b.Name)
			if b.Name == "scratch" && (!slices.Equal(b.Groups, []foci.Group{2}) || *b.Retention != *keep) {
				t.Errorf("listed as %+v", b)
			}
		}
		if !slices.Equal(names, []string{"scratch", "test-bucket"}) {
			t.Errorf("buckets are %q", names)
		}
	})
}

// objectsIn puts some objects into a bucket.
func objectsIn(t *testing.T, s *client.Session, bucket string, from, n int) {
	t.Helper()
	for i := range n {
		if _, err := s.Put(t.Context(), foci.Name{Bucket: bucket, Key: fmt.Sprint(from + i)}, bytes.NewReader([]byte(bucket)), int64(len(bucket)), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

// readsAll gets as many objects of a bucket.
func readsAll(t *testing.T, s *client.Session, bucket string, n int) {
	t.Helper()
	for i := range n {
		obj, err := s.Get(t.Context(), foci.Name{Bucket: bucket, Key: fmt.Sprint(i)}, client.GetOptions{})
		if err != nil {
			t.Fatalf("%s/%d: %v", bucket, i, err)
		}
		_ = obj.Close()
	}
}

// TestBucketsAreCompared: a node has forgotten objects of a bucket on its group and one other,
// and of one on all. The nodes find and repair both, and nothing else.
func TestBucketsAreCompared(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery = -1 })
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience})
		for bucket, groups := range map[string][]foci.Group{"pair": {1, 3}, "single": {2}} {
			if err := conn.CreateBucket(t.Context(), bucket, client.BucketOptions{Groups: groups}); err != nil {
				t.Fatal(err)
			}
			objectsIn(t, s, bucket, 0, 20)
		}
		objectsIn(t, s, "usual", 0, 20)
		c.forget(2, func() {
			objectsIn(t, s, "pair", 20, 20)
			objectsIn(t, s, "usual", 20, 10)
		})
		if n := c.compared(conn); n < 30 {
			t.Errorf("%d objects were repaired, want 30", n)
		}
		if one, two, three := c.objects(0, 1), c.objects(1, 2), c.objects(2, 3); one != 70 || two != 50 || three != 70 {
			t.Errorf("the groups have %d, %d and %d objects, want 70, 50 and 70", one, two, three)
		}
		c.stop(0)
		readsAll(t, conn.Session(client.SessionOptions{Read: foci.One}), "pair", 40)
	})
}

// TestBucketsMove: a new backend takes over a part of its group's objects, whatever groups their
// buckets are on, and none of others.
func TestBucketsMove(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, nil)
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{})
		if err := conn.CreateBucket(t.Context(), "single", client.BucketOptions{Groups: []foci.Group{2}}); err != nil {
			t.Fatal(err)
		}
		objectsIn(t, s, "single", 0, 200)
		objectsIn(t, s, "usual", 0, 20)
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Nodes[0].ID(), Group: 2}}})
		if n := c.objects(0, 2); n < 50 {
			t.Errorf("the new backend of group 2 has %d objects of 220, want about half", n)
		}
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Nodes[1].ID(), Group: 1}}})
		if n := c.objects(1, 1); n == 0 || n > 20 {
			t.Errorf("the new backend of group 1 has %d objects, want about half of 20", n)
		}
		readsAll(t, s, "single", 200)
		readsAll(t, s, "usual", 20)
	})
}

// TestBucketCreationWaits: while too few groups can say that they have nothing of a bucket, it is
// being created. That can be given up, or ends when the nodes are back, for every client that asked for it.
func TestBucketCreationWaits(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 5, 3, nil)
		conn := c.dialWith(client.Config{})
		o := client.BucketOptions{Groups: []foci.Group{3}, NoWait: true}
		buckets := []string{"later", "never"}
		for _, bucket := range buckets { // the layout knows them, so that nothing is listed before
			err := conn.CreateBucket(t.Context(), bucket, client.BucketOptions{Retention: &client.Retention{Versions: 1}})
			if err == nil {
				err = conn.RemoveBucket(t.Context(), bucket, client.BucketOptions{})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		c.stop(3)
		c.stop(4) // groups 1 and 2 are not whole
		for _, bucket := range buckets {
			if err := conn.CreateBucket(t.Context(), bucket, o); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := conn.AwaitBucket(ctx, "later"); err == nil || !strings.Contains(err.Error(), "still being created") {
			t.Fatalf("with two groups down: %v", err)
		}
		if err := conn.CreateBucket(t.Context(), "later", o); !errors.Is(err, foci.Busy) {
			t.Errorf("created twice: %v, want %v", err, foci.Busy)
		}
		if err := conn.RemoveBucket(t.Context(), "never", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		if b := conn.Bucket("never"); b.Creating || len(b.Groups) != 3 || conn.HasBucket("never") {
			t.Errorf("after it was given up: %+v", b)
		}
		written := putsTo(t, conn, "later") // they wait, too
		c.start(3)
		if err := conn.AwaitBucket(t.Context(), "later"); err != nil {
			t.Error(err)
		}
		written()
		readsAll(t, conn.Session(client.SessionOptions{}), "later", 4)
	})
}

// TestUploadBeforeItsBucket: an upload begins on the default groups, and then its bucket gets
// another one. It cannot be completed, and its chunks are freed in all groups.
func TestUploadBeforeItsBucket(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.UploadAge, cfg.HistoryAge, cfg.SegmentBytes = 3*time.Second, time.Millisecond, 1<<20
		})
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{Timeout: patience})
		const size = twoChunks
		u := beginUpload(t, s, "large")
		part := putPart(t, u, 1, random(size, 4))
		if err := conn.CreateBucket(t.Context(), name("large").Bucket, client.BucketOptions{Groups: []foci.Group{2}}); err != nil {
			t.Fatal(err)
		}
		if _, err := u.Complete(t.Context(), []client.Part{part}, client.PutOptions{}); !errors.Is(err, foci.Gone) {
			t.Errorf("completed: %v, want %v", err, foci.Gone)
		}
		soon(t, "the chunks are freed", func() bool {
			all, err := topology.Compactions(t.Context(), conn, true)
			if err != nil {
				t.Fatal(err)
			}
			return !slices.ContainsFunc(all, func(n peer.ProcessStatus[[]report.CompactionReport]) bool {
				return n.Is == nil || (*n.Is)[0].Log > size/10
			})
		})
	})
}
