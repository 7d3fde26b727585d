package node_test

import (
	"bytes"
	"context"
	"crypto/rand"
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
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const regroupPatience = 3 * time.Minute

// movingCluster is a cluster on in-memory disks in which the bucket "moving" changes its groups.
type movingCluster struct {
	*testcluster.Cluster
	t       *testing.T
	disks   []vfs.FS
	client  *client.Client
	session *client.Session
	want    map[storedVersion][]byte

	segmentBytes int64
	// hasQuietDisks turns compaction and scrubs off, for a test that counts disk operations.
	hasQuietDisks bool
}

type storedVersion struct {
	name foci.Name
	id   client.VersionID
}

func moving(key string) foci.Name { return foci.Name{Bucket: "moving", Key: key} }

func startMovingCluster(t *testing.T, nodes int, uploadAge time.Duration, bucketGroups ...foci.Group) *movingCluster {
	c := newMovingCluster(t, nodes)
	c.start(3, uploadAge, client.BucketOptions{Groups: bucketGroups})
	return c
}

func newMovingCluster(t *testing.T, nodes int) *movingCluster {
	return &movingCluster{t: t, disks: make([]vfs.FS, nodes), want: map[storedVersion][]byte{}, segmentBytes: 1 << 20}
}

// start starts the nodes, and creates the bucket.
func (c *movingCluster) start(groups int, uploadAge time.Duration, bucket client.BucketOptions) {
	t := c.t
	var err error
	var thinOnce sync.Once
	c.Cluster = testcluster.Start(t, testcluster.Config{Dir: "/cluster", Tables: testcluster.Nodes(len(c.disks)), Groups: groups, Change: func(i int, cfg *node.Config) {
		thinOnce.Do(func() { thinPoints(cfg.Layout, groups) }) // The nodes share the layout.
		if c.disks[i] == nil {
			c.disks[i] = newBlockingDisk()
		}
		cfg.FS, cfg.FillRate, cfg.HistoryAge = c.disks[i], 1<<30, time.Millisecond
		cfg.SegmentBytes, cfg.UploadAge = c.segmentBytes, uploadAge
		if c.hasQuietDisks {
			cfg.NoCompaction, cfg.ScrubEvery = true, -1
		}
	}})
	c.client, err = client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
	c.must(nil, err)
	t.Cleanup(func() { c.must(nil, c.client.Close()) })
	c.session = c.client.Session(client.SessionOptions{Timeout: regroupPatience})
	for _, n := range c.Nodes {
		awaitQuorum(t, n)
	}
	c.must(nil, c.client.CreateBucket(t.Context(), "moving", bucket))
}

// thinPoints removes most ring points, because every layout change encodes and parses all points on each node. The two
// backends of a group keep points at different offsets, so that their shares stay similar.
func thinPoints(l *layout.Layout, groups int) {
	stride := testmain.Size(8, 1)
	for i := range l.Backends {
		b := &l.Backends[i]
		var kept []layout.Point
		for k := i / groups * stride / 2 % stride; k < len(b.Points); k += stride {
			kept = append(kept, b.Points[k])
		}
		b.Points = kept
	}
}

func (c *movingCluster) must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data) // Read never fails.
	return data
}

func (c *movingCluster) put(n foci.Name, size int, o client.PutOptions) storedVersion {
	c.t.Helper()
	data := randomBytes(size)
	r, err := c.session.Put(c.t.Context(), n, bytes.NewReader(data), int64(size), o)
	c.must(nil, err)
	v := storedVersion{n, r.VersionID}
	c.want[v] = data
	return v
}

// begin starts a change as soon as the nodes accept it. A node that has just started may still count as down.
func (c *movingCluster) begin(groups ...foci.Group) (p *report.GroupPlan) {
	c.t.Helper()
	testwait.Until(c.t, regroupPatience, "the change begins", func() (err error) {
		p, err = bucketlayout.ChangeGroups(c.t.Context(), c.client, "moving", groups, bucketlayout.GroupOptions{AcceptLowerRedundancy: true})
		return err
	})
	return p
}

func (c *movingCluster) finish(p *report.GroupPlan) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), regroupPatience)
	defer cancel()
	if err := bucketlayout.WaitForGroups(ctx, c.client, p, func(*bucketlayout.GroupChange, error) {}); err != nil {
		c.t.Fatalf("%v: %+v", err, bucketlayout.BucketGroupChange(c.t.Context(), c.client, "moving"))
	}
}

func (c *movingCluster) verify() {
	c.t.Helper()
	for v, want := range c.want {
		var got []byte
		r, err := c.session.Get(c.t.Context(), v.name, client.GetOptions{VersionID: v.id})
		if err == nil {
			got, err = io.ReadAll(r)
			_ = r.Close()
		}
		if err != nil || !bytes.Equal(got, want) {
			c.t.Errorf("%v: read %d bytes (%v) that differ from the %d written", v, len(got), err, len(want))
		}
	}
}

func TestBucketMovesBesideAppendsAndCAS(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startMovingCluster(t, 6, 0, 1), t.Context()
		for _, name := range []string{"staying", "empty"} {
			c.must(nil, c.client.CreateBucket(ctx, name, client.BucketOptions{Groups: []foci.Group{1}}))
		}
		large, shared := c.put(moving("large"), foci.MaxPayload+1, client.PutOptions{}), foci.Name{Bucket: "staying", Key: "copy"}
		c.must(c.session.Copy(ctx, shared, large.name, client.CopyOptions{}))
		c.want[storedVersion{name: shared}] = c.want[large]
		log, counter := storedVersion{name: moving("log")}, storedVersion{name: moving("counter")}
		write := func(size int) error {
			data := randomBytes(size)
			c.want[log], c.want[counter] = append(c.want[log], data...), append(c.want[counter], 1)
			if _, err := c.session.Append(ctx, log.name, bytes.NewReader(data), int64(size)); err != nil {
				return err
			}
			_, err := c.session.Update(ctx, counter.name, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
				return append(slices.Clone(old), 1), nil
			})
			return err
		}
		for range 70 {
			c.must(nil, write(70<<10))
		}
		var writer sync.WaitGroup
		writing, stop := context.WithCancel(ctx)
		defer writer.Wait()
		defer stop()
		writer.Go(func() {
			for i := 0; i < testmain.Size(50, 300) && writing.Err() == nil; i++ {
				if err := write(10); err != nil {
					t.Error(err)
					return
				}
			}
		})
		c.finish(c.begin(2, 3))
		stop()
		writer.Wait()
		c.verify()

		// The creation of a bucket on other groups asks those groups whether they have swept.
		creating, cancel := context.WithTimeout(ctx, regroupPatience)
		defer cancel()
		c.must(nil, c.client.RemoveBucket(creating, "empty", client.BucketOptions{}))
		c.must(nil, c.client.CreateBucket(creating, "empty", client.BucketOptions{Groups: []foci.Group{2}}))
	})
}

func TestVersionsMoveBesideANewBackend(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startMovingCluster(t, 3, 0, 1), t.Context()
		c.put(moving("plain"), 10, client.PutOptions{})
		c.must(nil, c.client.SetBucket(ctx, "moving", client.BucketSettings{Versioning: client.VersioningEnabled}))
		encrypted := client.PutOptions{Encryption: client.Encryption{Key: testcluster.NamedKey}}
		c.put(moving("large"), foci.MaxPayload+1, encrypted)
		for range 70 {
			c.put(moving("long"), 64<<10, encrypted)
		}
		c.must(c.session.Delete(ctx, moving("large"), client.Condition{}))
		for _, key := range []string{"plain", "long", "erased"} {
			v := c.put(moving(key), 10, encrypted)
			c.must(c.session.DeleteVersion(ctx, v.name, v.id))
			delete(c.want, v)
		}
		p := c.begin(2)
		c.must(topology.ChangeLayout(ctx, c.client, &topology.LayoutChange{AddBackends: []topology.NewBackend{
			{Node: c.Layout.Nodes[0].ID, Group: 1}, {Node: c.Layout.Nodes[1].ID, Group: 2},
		}}))
		c.finish(p)
		c.verify()
	})
}

// TestRemovedObjectStaysRemovedWhenAGroupReturns drops group 3 while it is down. The group returns after the
// others have removed an object and destroyed its tombstone.
func TestRemovedObjectStaysRemovedWhenAGroupReturns(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startMovingCluster(t, 3, 7*time.Second, 1, 2, 3), t.Context() // A short upload age makes collections frequent.
		n, old := moving("removed"), foci.Version{Time: time.Now().Add(-72 * time.Hour).UnixNano(), Nonce: 1}
		c.must(nil, c.StoreAt(ctx, n, record.OpPut, old, strings.Repeat("x", 2<<20))) // The content fills a segment.
		c.must(nil, c.Stop(2))
		c.finish(c.begin(1, 2))
		testwait.True(t, regroupPatience, "the first node knows the new groups", func() bool { return !c.Nodes[0].Layout().Retains(3, "moving") })
		c.must(nil, c.StoreAt(ctx, n, record.OpRemove, old.Next(), ""))
		testwait.Until(t, regroupPatience, "the tombstone is destroyed", func() error {
			_, _ = topology.Compactions(ctx, c.client, true) // The request fails on the stopped node.
			state, err := c.Nodes[0].OwnBackend(c.Layout.Backends[0].ID).ReplicaState(foci.ObjectID(n))
			if err == nil && !state.Newest.IsZero() {
				err = fmt.Errorf("the backend has %d records", c.Nodes[0].Status().Backends[0].Records)
			}
			return err
		})
		c.must(nil, c.Start(2))
		c.finish(c.begin(1, 2, 3))
		if _, err := c.client.Session(client.SessionOptions{Read: foci.All, Timeout: regroupPatience}).Stat(ctx, n); !errors.Is(err, foci.NotFound) {
			t.Errorf("stat of the removed object: %v, want not found", err)
		}
	})
}
