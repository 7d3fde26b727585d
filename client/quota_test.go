package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// quotaWrite is one way to add size bytes to a bucket.
type quotaWrite struct {
	label    string
	size     int
	isCoded  bool
	settings client.BucketSettings
	options  client.PutOptions
	sameKey  bool // sameKey makes each write replace or extend the previous object.
	appends  bool
}

var quotaWrites = []quotaWrite{
	{label: "put", size: 100},
	{label: "overwrite", size: 100, sameKey: true},
	{label: "append", size: 100, sameKey: true, appends: true},
	{label: "conditional", size: 100, options: client.PutOptions{IfAbsent: true}},
	{label: "version", size: 100, sameKey: true, settings: client.BucketSettings{Versioning: client.VersioningEnabled}},
	{label: "locked", size: 100, settings: client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}}},
	{label: "forwarded", size: 200 << 10, isCoded: true},
	{label: "chunked", size: 300 << 10, isCoded: true},
}

// write performs write number i, after the given number of successful writes. It returns the object's name, and the size that
// the object has if the write succeeds.
func (w quotaWrite) write(t *testing.T, s *client.Session, bucket string, i, stored int) (n foci.Name, size int, err error) {
	n, size = foci.Name{Bucket: bucket, Key: fmt.Sprint("key-", i)}, w.size
	if w.sameKey {
		n.Key = "key"
	}
	if w.sameKey && w.settings.Versioning == "" {
		size *= stored + 1
	}
	if w.appends {
		_, err = s.Append(t.Context(), n, bytes.NewReader(make([]byte, w.size)), int64(w.size))
	} else {
		_, err = s.Put(t.Context(), n, bytes.NewReader(make([]byte, size)), int64(size), w.options)
	}
	return n, size, err
}

func (w quotaWrite) createBucket(t *testing.T, cl *client.Client, bucket, code string) {
	o := client.BucketOptions{Erasure: client.ErasureOff}
	if w.isCoded {
		o = client.BucketOptions{Erasure: code, AcceptLowerRedundancy: true}
	}
	checked(0, cl.CreateBucket(t.Context(), bucket, o))(t)
}

func (w quotaWrite) configure(t *testing.T, cl *client.Client, bucket string, quota *client.Quota) {
	settings := w.settings
	settings.Quota = quota
	if settings != (client.BucketSettings{}) {
		checked(0, cl.SetBucket(t.Context(), bucket, settings))(t)
	}
}

// awaitLayout waits until all nodes have the client's layout, and so enforce its quotas.
func (c *cluster) awaitLayout(cl *client.Client) {
	for _, n := range c.Nodes {
		testwait.True(c.t, patience, "the node has the layout", func() bool { return n.Layout().Epoch >= peer.Of(cl).Layout().Epoch })
	}
}

// TestQuotaFinishesAdmittedWrites gives two of three replicas an object that fills the quota. Only the third replica admits a write.
func TestQuotaFinishesAdmittedWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery = -1 })
		s, ctx := c.dial(client.SessionOptions{Timeout: patience}), t.Context()
		p := peer.Of(s.Client())
		for _, w := range quotaWrites {
			w.createBucket(t, s.Client(), w.label, "2+1")
			filler := record.Record{Name: foci.Name{Bucket: w.label, Key: "filler"}, Payload: make([]byte, w.size)}
			filler.Entry = record.Entry{Op: record.OpPut, Version: foci.Version{Time: time.Now().UnixNano(), Nonce: 1}, Size: uint64(w.size)}
			filler.ID = foci.ObjectID(filler.Name)
			filler.Seal()
			for _, g := range p.Layout().GroupsOf(w.label)[:2] {
				_, _, err := p.Call(ctx, &wire.Store{Target: wire.Target{Epoch: p.Layout().Epoch, Group: g}, Record: filler}, foci.Reg, p.Now()+patience)
				checked(0, err)(t)
			}
			w.configure(t, s.Client(), w.label, &client.Quota{Bytes: int64(w.size)})
			c.awaitLayout(s.Client())
			n, size, err := w.write(t, s, w.label, 0, 0)
			if err != nil {
				t.Errorf("%s: %v", w.label, err)
			} else if info, err := s.Stat(ctx, n); err != nil || info.Size != int64(size) {
				t.Errorf("%s: the object has %d bytes, want %d: %v", w.label, info.Size, size, err)
			}
		}
	})
}

// TestQuotaOnFourDisks writes until a quota refuses. It then empties the bucket, and uses the whole quota at once.
func TestQuotaOnFourDisks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, testcluster.Config{Disks: [][]int64{{1 << 30, 1 << 30, 1 << 30, 1 << 30}}})
		s := c.dial(client.SessionOptions{Read: foci.All, Timeout: patience})
		for _, w := range quotaWrites {
			limit := int64(5 * w.size)
			own, tenant := "own-"+w.label, "tenant-"+w.label
			w.createBucket(t, s.Client(), own, "2+2")
			w.configure(t, s.Client(), own, &client.Quota{Bytes: limit})
			w.createBucket(t, s.Client(), tenant, "2+2")
			w.configure(t, s.Client(), tenant, nil)
			checked(0, bucketlayout.SetPrefixQuota(t.Context(), s.Client(), tenant, bucketlayout.PrefixQuotaOptions{Bytes: &limit}))(t)
			for _, bucket := range []string{own, tenant} {
				t.Log(bucket)
				w.fill(t, s, bucket)
				emptyBucket(t, s, bucket, w.settings.Versioning != "")
				wantCause(t, "a put after the deletes", putZeros(t, s, bucket, "whole", int(limit)), nil)
			}
		}
	})
}

// fill writes until the quota has refused two writes, and checks that each write has either succeeded or had no effect.
func (w quotaWrite) fill(t *testing.T, s *client.Session, bucket string) {
	sizes, stored := map[foci.Name]int{}, 0
	for i := 0; i < stored+2; i++ {
		n, size, err := w.write(t, s, bucket, i, stored)
		switch {
		case stored > 100:
			t.Fatal("the quota refuses nothing")
		case err == nil:
			sizes[n] = size
			stored++
		case stored < 5 || foci.KindOf(err) != foci.TooLarge || !errors.Is(err, foci.ErrQuotaExceeded):
			t.Fatalf("after %d writes: %v", stored, err)
		}
		if info, err := s.Stat(t.Context(), n); info.Size != int64(sizes[n]) || err != nil && foci.KindOf(err) != foci.NotFound {
			t.Fatalf("%v has %d bytes, want %d: %v", n, info.Size, sizes[n], err)
		}
	}
}

func emptyBucket(t *testing.T, s *client.Session, bucket string, isVersioned bool) {
	if isVersioned {
		for v, err := range s.ListVersions(t.Context(), bucket, client.ListVersionsOptions{}) {
			checked(0, err)(t)
			checked(s.DeleteVersion(t.Context(), foci.Name{Bucket: bucket, Key: v.Key}, v.ID))(t)
		}
		return
	}
	for e, err := range s.List(t.Context(), bucket, client.ListOptions{}) {
		checked(0, err)(t)
		checked(s.Remove(t.Context(), foci.Name{Bucket: bucket, Key: e.Key}))(t)
	}
}

// syncGate delays a disk's fsyncs while it is locked.
type syncGate struct{ wait.Mutex }

func (g *syncGate) Begin(c diskhealth.Call) (none diskhealth.Ticket) {
	if c.Op == diskhealth.Sync {
		g.Lock()
		defer g.Unlock()
	}
	return none
}

func (g *syncGate) End(diskhealth.Ticket) {}

// TestQuotaIgnoresAReplicaThatIsStillDeleting checks that the outdated counters of a slow disk refuse no write.
func TestQuotaIgnoresAReplicaThatIsStillDeleting(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var gates [3]syncGate
		c := newClusterWith(t, 3, func(i int, cfg *node.Config) { cfg.FS = vfs.Observe(cfg.FS, &gates[i]) })
		s, all := c.dial(client.SessionOptions{Timeout: patience}), c.dial(client.SessionOptions{Ack: foci.All, Timeout: patience})
		checked(0, bucketlayout.SetPrefixQuota(t.Context(), s.Client(), "acme-", bucketlayout.PrefixQuotaOptions{Bytes: new(int64(100))}))(t)
		c.awaitLayout(s.Client())
		for i := range 9 {
			old := foci.Name{Bucket: "acme-a", Key: fmt.Sprint("old-", i)}
			wantCause(t, "the old object", putZeros(t, all, old.Bucket, old.Key, 100), nil)
			gates[i%3].Lock()
			_, err := s.Remove(t.Context(), old)
			err = errors.Join(err, putZeros(t, s, old.Bucket, "new", 100))
			gates[i%3].Unlock()
			wantCause(t, "a put after the delete", err, nil)
			checked(all.Remove(t.Context(), old))(t)
			checked(all.Remove(t.Context(), foci.Name{Bucket: old.Bucket, Key: "new"}))(t)
		}
	})
}

// TestQuotaCountersWaitForDeletes checks that a backend does not report an object at once while the object's delete waits for the disk.
func TestQuotaCountersWaitForDeletes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var gate syncGate
		c := newClusterWith(t, 1, func(_ int, cfg *node.Config) { cfg.FS = vfs.Observe(cfg.FS, &gate) })
		b := newUsageBucket(t, c, client.BucketSettings{Quota: &client.Quota{Bytes: 100}})
		b.store("old", 100)
		removed := make(chan error, 1)
		gate.Lock()
		go func() {
			_, err := b.With(client.SessionOptions{Timeout: patience}).Remove(t.Context(), b.name("old"))
			removed <- err
		}()
		func() {
			defer gate.Unlock()
			testwait.True(t, patience, "the backend delays its counters", func() bool {
				began := time.Now()
				checked(b.Usage(t.Context(), "counted"))(t)
				return time.Since(began) >= time.Second
			})
		}()
		checked(0, <-removed)(t)
		b.wantUsage(client.Usage{})
	})
}

// TestQuotaRefusalDoesNotWaitForAStoppedNode checks that a replica refuses a write before the writer resends it. After a
// resend, the writer might have to report an unknown outcome instead of the refusal.
func TestQuotaRefusalDoesNotWaitForAStoppedNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 6, 3, nil)
		newUsageBucket(t, c, client.BucketSettings{Quota: &client.Quota{Bytes: 10}})
		c.stop(5)
		majority := usageBucket{c.dial(client.SessionOptions{}), t}
		for i := range 20 {
			err := majority.put(fmt.Sprint("key-", i), 11, client.PutOptions{})
			if !errors.Is(err, foci.ErrQuotaExceeded) {
				t.Fatalf("put %d: %v", i, err)
			}
			time.Sleep(time.Second) // The relays to the stopped node leave their backoff at different times.
		}
		if stalls := peer.Of(majority.Client()).Txns().Counters.Stalls; stalls > 0 {
			t.Errorf("%d requests got no response in time", stalls)
		}
	})
}
