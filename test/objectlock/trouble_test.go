package objectlock

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// restart starts nodes again with a changed configuration.
func (c *cluster) restart(change func(*node.Config), nodes ...int) {
	c.t.Helper()
	c.change = change
	for _, i := range nodes {
		c.must(c.Stop(i))
		c.must(c.Start(i))
	}
	p := peer.Of(c.admin)
	for _, g := range p.Layout().GroupsOf(bucket) {
		testwait.Until(c.t, patience, "the group is in quorum", func() error {
			_, _, err := p.Call(c.t.Context(), &wire.Query{Target: wire.Target{Epoch: p.Layout().Epoch, Group: g}}, foci.Reg, p.Now()+time.Second)
			return err
		})
	}
}

func (c *cluster) lockRecords() (n int) {
	c.t.Helper()
	for _, err := range c.s.List(c.t.Context(), rights.LocksOf(bucket), client.ListOptions{}) {
		c.must(err)
		n++
	}
	return n
}

// fillable is a file system that reports less free space than a backend's reserve while full is set.
type fillable struct {
	vfs.FS
	full *atomic.Bool
}

func (f fillable) GetDiskUsage(path string) (pebblevfs.DiskUsage, error) {
	u, err := f.FS.GetDiskUsage(path)
	if f.full.Load() {
		u.AvailBytes = 48 << 20
	}
	return u, err
}

// Lock records are never removed, and may use the disk's reserve. A client that repeats a refused put
// must not use up the space that deletions need.
func TestRefusedPutsLeaveNoLockRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{Mode: client.Governance, Days: 1}), t.Context()
		old, current := c.put("doc", []byte("one"), client.ObjectLock{}), c.put("doc", []byte("two"), client.ObjectLock{})
		c.maintain()
		refused := func(want error) {
			t.Helper()
			before := c.lockRecords()
			if _, err := c.s.Put(ctx, name("more"), bytes.NewReader(make([]byte, 64<<10)), 64<<10, client.PutOptions{}); !errors.Is(err, want) {
				t.Errorf("a put: %v, want %v", err, want)
			}
			if after := c.lockRecords(); after != before {
				t.Errorf("%v: the number of lock records went from %d to %d", want, before, after)
			}
		}
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Quota: &client.Quota{Objects: 2}}))
		for i := range c.Nodes {
			testwait.True(t, patience, "the node has the quota", func() bool { return c.Nodes[i].Layout().Buckets[bucket].Quota.Objects == 2 })
		}
		refused(foci.ErrQuotaExceeded)
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Quota: &client.Quota{}}))

		var full atomic.Bool
		c.restart(func(cfg *node.Config) { cfg.FS = fillable{cfg.FS, &full} }, 0, 1, 2)
		full.Store(true)
		refused(foci.ErrNoSpace)
		c.put("lock", []byte("small"), client.ObjectLock{})
		c.must(c.s.SetLegalHold(ctx, old.name, old.id, false))
		c.must(errors.Join(c.delete(c.bypass, current), c.delete(c.bypass, old)))
	})
}

func TestEncryptedVersionsWithoutTheirKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{Mode: client.Governance, Days: 1}), t.Context()
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}}))
		noKeys := func(cfg *node.Config) { cfg.MasterKeys = nil }
		c.restart(noKeys, 0)
		for _, content := range [][]byte{[]byte("small"), large(1)} {
			v := c.put("doc", content, client.ObjectLock{})
			_, err := c.s.SetMeta(ctx, v.name, v.id, func([]byte) ([]byte, error) { return []byte(`{"tags":"a=1"}`), nil })
			c.must(err)
			c.must(c.delete(c.bypass, c.put("doc", []byte("newer"), client.ObjectLock{})))
			c.must(c.s.SetLegalHold(ctx, v.name, v.id, true))
			if err := c.delete(c.bypass, v); !errors.Is(err, foci.ErrLocked) {
				t.Errorf("delete: %v", err)
			}
			c.wantIntact(v)
		}

		c.restart(noKeys, 1, 2)
		_, err := c.s.Put(ctx, name("new"), bytes.NewReader(nil), 0, client.PutOptions{})
		if err == nil || !strings.Contains(err.Error(), "master key") {
			t.Errorf("a put without the key: %v", err)
		}
	})
}

func TestCopiedPartOutlivesItsSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{}), t.Context()
		source := c.put("source", large(3), client.ObjectLock{})
		from, err := c.s.Open(ctx, source.name, client.OpenOptions{})
		c.must(err)
		u, err := c.s.Upload(name("copy"))
		c.must(err)
		_, err = u.CopyPart(ctx, 1, from, 0, int64(len(source.content)))
		c.must(errors.Join(err, from.Close(), c.delete(c.s, source)))
		_, err = topology.Collect(ctx, c.admin, topology.CollectOptions{AwaitExpiry: true})
		c.must(err)
		r, err := u.Complete(ctx, nil, client.PutOptions{Lock: retained(client.Compliance, time.Hour)})
		c.must(err)
		c.maintain()
		c.wantIntact(version{name("copy"), r.VersionID, source.content})
	})
}

func TestLocksSurviveRebalancing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newClusterWithGroups(t, 3), t.Context()
		c.enable(client.BucketLock{Mode: client.Compliance, Days: 1})
		all := []version{c.put("big", large(1), client.ObjectLock{})}
		for _, old := range c.Layout.Backends {
			_, err := c.Nodes[0].ChangeLayout(ctx, &layout.Change{AddBackends: []layout.Backend{{Node: old.Node, Group: old.Group}}, Remove: []foci.BackendID{old.ID}}, true)
			c.must(err)
			testwait.True(t, patience, "the backend is replaced", func() bool {
				all = append(all, c.put("doc", []byte{byte(len(all))}, client.ObjectLock{}))
				return c.Nodes[0].Layout().Backend(old.ID) == nil
			})
		}
		c.wantIntact(all...)
		for _, v := range all {
			c.wantLocked("delete", c.delete(c.bypass, v))
		}
	})
}

func TestWritesAndRepairsWithOneNodeDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newLocked(t, client.BucketLock{Mode: client.Governance, Days: 1}), t.Context()
		c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}}))
		var kept []version
		for i := range c.Nodes { // Each round needs the replica that has missed the round before.
			c.must(c.Stop(i))
			kept = append(kept, c.put("doc", large(byte(i)), client.ObjectLock{}), c.put("doc", []byte{byte(i)}, client.ObjectLock{}))
			for _, v := range kept {
				_, err := c.s.SetMeta(ctx, v.name, v.id, func([]byte) ([]byte, error) { return fmt.Appendf(nil, `{"tags":"a=%d"}`, i), nil })
				c.must(err)
			}
			c.must(c.delete(c.bypass, c.put("doc", []byte("deleted"), client.ObjectLock{})))
			c.wantIntact(kept...)
			c.must(c.Start(i))
			c.restart(nil)
		}
		c.maintain()
		c.wantIntact(kept...)
	})
}
