package client_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// shares copies an object, and fails unless the copy shares the chunks.
func (c *collected) shares(to, from string) {
	c.t.Helper()
	if r, err := c.s.Copy(c.t.Context(), name(to), name(from), client.CopyOptions{}); err != nil || !r.Shared {
		c.t.Fatalf("copy %s to %s: %+v, %v", from, to, r, err)
	}
}

func (c *collected) enableVersioning(bucket string) {
	c.t.Helper()
	if err := c.conn.CreateBucket(c.t.Context(), bucket, client.BucketOptions{}); err != nil {
		c.t.Fatal(err)
	}
	if err := c.conn.SetBucket(c.t.Context(), bucket, client.BucketSettings{Versioning: client.VersioningEnabled}); err != nil {
		c.t.Fatal(err)
	}
}

func TestSharedChunksOutliveEitherObject(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		if err := c.conn.CreateBucket(t.Context(), name("").Bucket, client.BucketOptions{Groups: []foci.Group{2, 3}}); err != nil {
			t.Fatal(err)
		}
		for i, keys := range [][2]string{{"source", "copy"}, {"copy", "source"}} {
			content := random(twoChunks, uint64(i))
			put(t, c.s, "source", content)
			c.shares("copy", "source")
			c.remove(keys[0])
			c.collectAll(topology.CollectOptions{AbortUploads: true})
			c.has(keys[1], content)
			c.remove(keys[1])
			c.collectAll(topology.CollectOptions{})
			c.awaitLogs(0, true)
		}
	})
}

// TestCopyOfFreedContentFails: the replicas refuse a manifest record whose source was freed after it was read.
func TestCopyOfFreedContentFails(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		put(t, c.s, "source", random(twoChunks, 1))
		source := open(t, c.s, "source", client.OpenOptions{})
		c.remove("source")
		c.collectAll(topology.CollectOptions{})
		c.awaitLogs(0, true)
		if _, err := source.CopyTo(t.Context(), name("copy"), client.PutOptions{}); !errors.Is(err, foci.NotFound) {
			t.Errorf("copying freed content: %v", err)
		}
		if _, err := c.s.Stat(t.Context(), name("copy")); !errors.Is(err, foci.NotFound) {
			t.Errorf("the failed copy: %v", err)
		}
	})
}

// TestCopyRacesWithDeletion: a copy either fails or stays readable.
func TestCopyRacesWithDeletion(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		c.s = c.conn.Session(client.SessionOptions{Timeout: patience})
		content := random(foci.MaxPayload+1, 1)
		for range testmain.Size(2, 6) {
			put(t, c.s, "source", content)
			source := open(t, c.s, "source", client.OpenOptions{})
			c.remove("source")
			var copying sync.WaitGroup
			errs := make([]error, 3)
			for i := range errs {
				copying.Go(func() { _, errs[i] = source.CopyTo(t.Context(), name(fmt.Sprint("copy", i)), client.PutOptions{}) })
			}
			c.collect(topology.CollectOptions{DeletedOnly: true})
			copying.Wait()
			c.collect(topology.CollectOptions{AbortUploads: true})
			for i, err := range errs {
				if foci.KindOf(err) == foci.OutcomeUnknown { // A stalled request was resent, and then refused.
					err = failed(c.s.Stat(t.Context(), name(fmt.Sprint("copy", i))))
				}
				if err == nil {
					c.has(fmt.Sprint("copy", i), content)
				} else if !errors.Is(err, foci.NotFound) {
					t.Fatalf("copy %d: %v", i, err)
				}
				c.remove(fmt.Sprint("copy", i))
			}
		}
		c.collectAll(topology.CollectOptions{})
		c.awaitLogs(0, true)
	})
}

// TestCopyOutlivesTheUploadAge: the sweep by age respects copies, and old content can be copied.
func TestCopyOutlivesTheUploadAge(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		now, resume := pausedClock()
		c := newCollected(t, func(cfg *node.Config) { cfg.UploadAge, cfg.Now = 3*time.Second, now })
		early, late := random(twoChunks, 1), random(twoChunks, 2)
		put(t, c.s, "early", early)
		c.shares("early copy", "early")
		c.remove("early")
		put(t, c.s, "late", late)
		putPart(t, beginUpload(t, c.s, "abandoned"), 1, random(twoChunks, 3))
		resume()
		c.awaitLogs(2*twoChunks, true) // the sweep has reached the newest upload
		c.shares("late copy", "late")
		c.remove("late")
		c.collectAll(topology.CollectOptions{})
		c.has("early copy", early)
		c.has("late copy", late)
	})
}

// TestOldVersionBecomesCurrentAgain deletes the newer of two versions. The older version's upload has expired, so only the
// replica's own record proves that its chunks exist.
func TestOldVersionBecomesCurrentAgain(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		now, resume := pausedClock()
		c := newCollectedOn(t, 1, func(cfg *node.Config) { cfg.UploadAge, cfg.Now = 3*time.Second, now })
		c.enableVersioning(name("").Bucket)
		content := random(twoChunks, 1)
		put(t, c.s, "key", content)
		newer := put(t, c.s, "key", []byte("newer"))
		putPart(t, beginUpload(t, c.s, "abandoned"), 1, random(twoChunks, 2))
		resume()
		c.awaitLogs(twoChunks, true) // The sweep has reached the newest upload.
		if _, err := c.s.DeleteVersion(t.Context(), name("key"), newer.VersionID); err != nil {
			t.Fatal(err)
		}
		c.has("key", content)
	})
}

func TestErasedVersionIsFreed(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		c.enableVersioning(name("").Bucket)
		content := random(twoChunks, 1)
		ids := []client.VersionID{put(t, c.s, "key", content).VersionID}
		for i := range 2 {
			ids = append(ids, put(t, c.s, "key", random(twoChunks, uint64(2+i))).VersionID)
		}
		if r := c.collectAll(topology.CollectOptions{AbortUploads: true}); r.Released > 0 || r.Abandoned > 0 {
			t.Fatalf("versions were freed: %+v", r)
		}
		for _, id := range ids[1:] {
			if _, err := c.s.DeleteVersion(t.Context(), name("key"), id); err != nil {
				t.Fatal(err)
			}
		}
		c.collectAll(topology.CollectOptions{})
		c.awaitLogs(twoChunks, true)
		c.has("key", content)
		if _, err := c.s.DeleteVersion(t.Context(), name("key"), ids[0]); err != nil {
			t.Fatal(err)
		}
		c.awaitLogs(0, true)
	})
}

// TestCopiesBeyondTheLimitAreStreamed: the reference record stays bounded, and all copies are readable.
func TestCopiesBeyondTheLimitAreStreamed(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		if testing.Short() {
			t.Skip("a thousand copies take long under the race detector")
		}
		c := newCollectedOn(t, testmain.Size(1, 3), nil)
		content := []byte("one small chunk")
		u := beginUpload(t, c.s, "source")
		if _, err := u.Complete(t.Context(), []client.Part{putPart(t, u, 1, content)}, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		source := open(t, c.s, "source", client.OpenOptions{})
		for i := 1; i <= claims.MaxClaims+1; i++ { // the source has the first claim
			if r, err := source.CopyTo(t.Context(), name(fmt.Sprint(i)), client.PutOptions{}); err != nil || r.Shared != (i < claims.MaxClaims) {
				t.Fatalf("copy %d: %+v, %v", i, r, err)
			}
		}
		c.remove("source")
		c.collectAll(topology.CollectOptions{AbortUploads: true})
		c.has("1", content)
		c.has(fmt.Sprint(claims.MaxClaims), content)
	})
}

func TestNewClusterSharesWithANodeDown(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		c.stop(2)
		c.s = c.conn.Session(client.SessionOptions{Timeout: patience})
		content := random(twoChunks, 1)
		put(t, c.s, "source", content)
		if r, err := c.s.Copy(t.Context(), name("copy"), name("source"), client.CopyOptions{}); err != nil || !r.Shared {
			t.Fatalf("%+v, %v", r, err)
		}
		c.has("copy", content)
	})
}

// TestReferenceRecordsCannotBeDeleted: without its record, an upload would count as unshared, and be
// freed together with the source.
func TestReferenceRecordsCannotBeDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCollected(t, nil)
		content := random(twoChunks, 1)
		put(t, c.s, "source", content)
		c.shares("copy", "source")
		bucket := rights.ReferencesOf(name("").Bucket)
		page := checked(c.s.ListPage(t.Context(), bucket, client.ListOptions{}))(t)
		if len(page.Items) != 1 {
			t.Fatalf("%d reference records, want 1", len(page.Items))
		}
		if _, err := c.s.Remove(t.Context(), foci.Name{Bucket: bucket, Key: page.Items[0].Key}); !errors.Is(err, foci.Denied) {
			t.Errorf("removing the record: %v, want %v", err, foci.Denied)
		}
		c.remove("source")
		c.collectAll(topology.CollectOptions{})
		c.awaitLogs(twoChunks, true)
		c.has("copy", content)
	})
}
