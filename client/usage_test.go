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
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// usageBucket is a bucket of a test cluster. Its session waits for all groups, so that their counters agree.
type usageBucket struct {
	*client.Session
	t *testing.T
}

func newUsageBucket(t *testing.T, c *cluster, settings client.BucketSettings) usageBucket {
	t.Helper()
	cl := c.dialWith(client.Config{})
	if err := cl.CreateBucket(t.Context(), "counted", client.BucketOptions{}); err != nil {
		t.Fatal(err)
	}
	if settings != (client.BucketSettings{}) {
		if err := cl.SetBucket(t.Context(), "counted", settings); err != nil {
			t.Fatal(err)
		}
	}
	return usageBucket{cl.Session(client.SessionOptions{Ack: foci.All}), t}
}

func (b usageBucket) name(key string) foci.Name { return foci.Name{Bucket: "counted", Key: key} }

func (b usageBucket) put(key string, size int, o client.PutOptions) error {
	_, err := b.Put(b.t.Context(), b.name(key), bytes.NewReader(make([]byte, size)), int64(size), o)
	return err
}

func (b usageBucket) store(key string, size int) {
	b.t.Helper()
	if err := b.put(key, size, client.PutOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

func (b usageBucket) remove(key string) {
	b.t.Helper()
	if _, err := b.Remove(b.t.Context(), b.name(key)); err != nil {
		b.t.Fatal(err)
	}
}

func (b usageBucket) wantUsage(want client.Usage) {
	b.t.Helper()
	if got, err := b.Usage(b.t.Context(), "counted"); err != nil || got != want {
		b.t.Fatalf("usage %+v, %v; want %+v", got, err, want)
	}
}

func (b usageBucket) wantRefusal(err error) {
	b.t.Helper()
	if !errors.Is(err, foci.ErrQuotaExceeded) || foci.KindOf(err) != foci.TooLarge || !strings.Contains(err.Error(), "bucket counted") {
		b.t.Fatalf("want a definite refusal because of the quota, got %v", err)
	}
}

func TestUsageSumsOneGroup(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 4, 2, nil)
		b := newUsageBucket(t, c, client.BucketSettings{})
		b.wantUsage(client.Usage{})
		for i := range 200 {
			b.store(fmt.Sprint("key-", i), 10)
		}
		const large = foci.MaxPayload + 5
		b.store("key-0", large)
		b.remove("key-1")
		want := client.Usage{Objects: 199, Bytes: 1980 + large, ChunkBytes: large, StoredBytes: 1980 + large}
		b.wantUsage(want)
		if all, err := b.Usages(t.Context()); err != nil || len(all) != 1 || all["counted"] != want {
			t.Fatalf("all buckets: %+v, %v", all, err)
		}
		for name, count := range map[string]int{"counted": 1, "other": 0} {
			usages, usageErr := b.UsagesOf(t.Context(), name, "empty")
			redundancies, err := bucketlayout.RedundanciesOf(t.Context(), b.Session, name, "empty")
			if usageErr != nil || err != nil || len(usages) != count || len(redundancies) != count {
				t.Fatalf("the selection of %s gives %+v (%v) and %+v (%v)", name, usages, usageErr, redundancies, err)
			}
		}
		c.stop(3)
		b.wantUsage(want)
		c.stop(2) // now each group lacks a backend
		got, err := b.Usage(t.Context(), "counted")
		if err != nil || !got.Estimated || got.Objects < 140 || got.Objects > 260 {
			t.Fatalf("estimate %+v, %v; want about 199 objects", got, err)
		}
	})
}

func TestQuotaRefusesOnlyGrowth(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newUsageBucket(t, newCluster(t, 3), client.BucketSettings{Quota: &client.Quota{Bytes: 100, Objects: 2}})
		b.store("a", 60)
		b.wantRefusal(b.put("b", 41, client.PutOptions{}))
		b.wantRefusal(b.put("b", 41, client.PutOptions{IfAbsent: true}))
		b.wantRefusal(b.put("b", foci.MaxPayload+1, client.PutOptions{}))
		b.store("b", 40)
		b.wantRefusal(b.put("c", 0, client.PutOptions{}))
		b.wantRefusal(b.put("a", 61, client.PutOptions{}))
		b.store("a", 60)
		b.remove("a")
		b.store("c", 60)
		if u, err := b.Usage(t.Context(), "counted"); err != nil || u.Objects != 2 || u.Bytes != 100 {
			t.Fatalf("usage %+v, %v", u, err)
		}
	})
}

// TestQuotaSpansBackends checks that a backend counts the objects of its group's other backends.
func TestQuotaSpansBackends(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newUsageBucket(t, newManual(t, 3, 1, nil), client.BucketSettings{Quota: &client.Quota{Bytes: 1000}})
		b.store("full", 1000)
		for i := range 12 { // the keys are on all backends
			key := fmt.Sprint("key-", i)
			testwait.Until(t, patience, "a refusal of "+key, func() error {
				if err := b.put(key, 1, client.PutOptions{}); err != nil {
					b.wantRefusal(err)
					return nil
				}
				b.remove(key)
				return errors.New("the put was accepted")
			})
		}
		b.remove("full")
		for i := range 12 {
			testwait.Until(t, patience, "a put after the remove", func() error { return b.put(fmt.Sprint("key-", i), 1, client.PutOptions{}) })
		}
	})
}

// TestQuotaDoesNotStopRepair restarts a replica that missed a write to a bucket that is now over its quota.
func TestQuotaDoesNotStopRepair(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		b := newUsageBucket(t, c, client.BucketSettings{Quota: &client.Quota{Bytes: 1000}})
		c.stop(2)
		usageBucket{c.dial(client.SessionOptions{}), t}.store("a", 500)
		majority := usageBucket{c.dial(client.SessionOptions{Timeout: time.Hour}), t} // the refusal must not wait for the timeout
		if err := majority.put("b", 501, client.PutOptions{}); !errors.Is(err, foci.ErrQuotaExceeded) {
			t.Fatalf("a put above the quota while a group is down: %v", err)
		}
		if err := b.Client().SetBucket(t.Context(), "counted", client.BucketSettings{Quota: &client.Quota{Bytes: 10}}); err != nil {
			t.Fatal(err)
		}
		c.start(2)
		all := c.dial(client.SessionOptions{Read: foci.All})
		testwait.Until(t, patience, "a read that repairs all groups", func() error {
			_, err := all.Stat(t.Context(), b.name("a"))
			return err
		})
	})
}

func TestQuotaCountsVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newUsageBucket(t, newCluster(t, 1), client.BucketSettings{Versioning: client.VersioningEnabled, Quota: &client.Quota{Bytes: 100}})
		b.store("a", 60)
		b.store("a", 40)
		b.wantUsage(client.Usage{Objects: 1, Bytes: 40, Versions: 1, VersionBytes: 60, StoredBytes: 100})
		b.wantRefusal(b.put("a", 1, client.PutOptions{}))
		b.remove("a")
		b.wantUsage(client.Usage{Versions: 3, VersionBytes: 100, StoredBytes: 100})
		b.wantRefusal(b.put("b", 1, client.PutOptions{}))
		current, err := b.Undelete(t.Context(), b.name("a")) // stores the 40 bytes again
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.DeleteVersion(t.Context(), b.name("a"), current.ID); err != nil {
			t.Fatal(err)
		}
		b.wantUsage(client.Usage{Objects: 1, Bytes: 60, StoredBytes: 60})
		b.store("b", 40)
	})
}

// TestUsageAfterAMove checks that the old owner of a token range stops counting the range's objects.
func TestUsageAfterAMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 1, 1, nil)
		b := newUsageBucket(t, c, client.BucketSettings{})
		for i := range 100 {
			b.store(fmt.Sprint("key-", i), 10)
		}
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[0].ID, Group: 1}}})
		testwait.Until(t, patience, "the exact usage", func() error {
			if u, err := b.Usage(t.Context(), "counted"); err != nil || u != (client.Usage{Objects: 100, Bytes: 1000, StoredBytes: 1000}) {
				return fmt.Errorf("usage %+v, %w", u, err)
			}
			return nil
		})
	})
}
