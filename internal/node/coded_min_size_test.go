package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	backend "github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const smallSize = record.MinCodable + 1001 // smallSize is coded only in a bucket with a low minimum size.

// resize converts the bucket "moving" to 4+2 with a minimum size, and waits for the end of the conversion.
func (c *codedCluster) resize(minSize int64) {
	c.t.Helper()
	var p *report.GroupPlan
	testwait.Until(c.t, regroupPatience, "the conversion begins", func() (err error) {
		o := bucketlayout.GroupOptions{ErasureMinSize: minSize, AcceptLowerRedundancy: true}
		p, err = bucketlayout.SetErasure(c.t.Context(), c.client, "moving", "4+2", sixGroups, o)
		return err
	})
	c.finish(p)
}

// shardedVersions counts the versions of a key that the first node stores as shards. It does not count records, because a
// write that is repeated after a timeout can store one version several times.
func (c *codedCluster) shardedVersions(key string) int {
	c.t.Helper()
	b := c.Nodes[0].OwnBackend(c.Layout.Backends[0].ID)
	held, err := codableRecords(b)
	c.must(nil, err)
	versions := map[foci.Version]bool{}
	for _, h := range held {
		if h.ID != foci.ObjectID(moving(key)) || h.Entry.Shard.Form != record.FormShard {
			continue
		}
		shard, err := b.Forms().Read(h.ID, h.Entry.Version)
		if foci.KindOf(err) == foci.NotFound { // Compaction has dropped a superseded record.
			continue
		}
		c.must(nil, err)
		header, err := record.VersionHeaderOf(shard.Meta)
		c.must(nil, err)
		versions[header.ID] = true
	}
	return len(versions)
}

// TestSmallObjectsConvert converts small objects that use every feature to shards, and then back to full copies.
func TestSmallObjectsConvert(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startCodedCluster(t, client.BucketOptions{Groups: sixGroups[:3]}), t.Context()
		c.enableLock()
		encrypted := client.PutOptions{Encryption: client.Encryption{Key: testcluster.NamedKey}}
		c.put(moving("at the limit"), record.MinCodable, client.PutOptions{})
		c.put(moving("versions"), smallSize, client.PutOptions{})
		c.put(moving("versions"), smallSize, encrypted)
		c.put(moving(strings.Repeat("long/", 20)), smallSize, client.PutOptions{})
		held := c.put(moving("held"), smallSize, client.PutOptions{Lock: client.ObjectLock{LegalHold: true}})
		before := c.listVersions()

		c.resize(record.MinCodable)
		c.awaitForm(record.FormShard, sixGroups...)
		if after := c.listVersions(); !reflect.DeepEqual(before, after) {
			t.Errorf("the versions have changed from %+v to %+v", before, after)
		}
		for key, want := range map[string]int{"at the limit": 0, "versions": 2, strings.Repeat("long/", 20): 1, "held": 1} {
			if got := c.shardedVersions(key); got != want {
				t.Errorf("%d versions of %q are shards, want %d", got, key, want)
			}
		}
		if _, err := c.session.DeleteVersion(ctx, held.name, held.id); !errors.Is(err, foci.Denied) {
			t.Errorf("deleting the held version: %v, want denied", err)
		}
		c.without(func() {
			c.verify()
			c.verifyRanges()
			want := append(bytes.Clone(c.want[held]), 1)
			r, err := c.session.Update(ctx, held.name, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
				return append(bytes.Clone(old), 1), nil
			})
			c.must(nil, err)
			c.want[storedVersion{held.name, r.VersionID}] = want
		}, 0, 3)
		c.must(topology.Comparisons(ctx, c.client, true))
		c.awaitForm(record.FormShard, sixGroups...)

		c.resize(record.MinCoded)
		c.awaitForm(record.FormFull, sixGroups...)
		c.verify()
	})
}

// cachedDisk counts the work of a disk with read-ahead and a small cache. Concurrent requests arrive slightly out of
// order, which the exact model of package diskcost would count as seeks.
type cachedDisk struct {
	mu             sync.Mutex
	recent         []string // recent lists the blocks in the cache.
	misses, writes int
}

func (d *cachedDisk) count(op vfs.Op) error {
	const blockBytes, blocks = 128 << 10, 4
	if !strings.Contains(op.Path, "segments") {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch block := fmt.Sprint(op.Path, op.Offset/blockBytes); {
	case op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileWriteAt: // Each commit batch has a write and an fsync.
		d.writes++
	case op.Kind == errorfs.OpFileReadAt && !slices.Contains(d.recent, block):
		d.misses++
		d.recent = append(d.recent[max(0, len(d.recent)+1-blocks):], block)
	}
	return nil
}

// take returns the counts since the last call.
func (d *cachedDisk) take() (misses, writes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	misses, writes, d.misses, d.writes = d.misses, d.writes, 0, 0
	return misses, writes
}

// TestRebuildDoesNotSeekForEachShard replaces the shards of one group by stubs, in the order of the log.
func TestRebuildDoesNotSeekForEachShard(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		objects := testmain.Size(240, 300)
		c := &codedCluster{movingCluster: newMovingCluster(t, len(sixGroups))}
		var disks [6]cachedDisk
		for i := range disks {
			c.disks[i] = vfs.WithErrors(testcluster.Unsynced(vfs.NewCrashable()), disks[i].count)
		}
		// The replaced full copies are garbage, so compaction would seal and copy even the open segment after ten seconds.
		c.segmentBytes, c.hasQuietDisks = 64<<20, true
		c.start(len(sixGroups), 0, client.BucketOptions{Groups: sixGroups, Erasure: "4+2", ErasureMinSize: record.MinCodable})
		for i := range objects {
			c.put(moving(fmt.Sprint(i)), smallSize, client.PutOptions{})
		}
		c.awaitForm(record.FormShard, sixGroups...)

		b := c.Nodes[0].OwnBackend(c.Layout.Backends[0].ID)
		b.Forms().Watch(func(backend.HeldRecord) {}) // The coder finds the stubs only after the restart.
		held, err := codableRecords(b)
		c.must(nil, err)
		for _, h := range held {
			shard, err := b.Forms().Read(h.ID, h.Entry.Version)
			c.must(nil, err)
			c.must(storetest.PutStore(b, &wire.Store{
				Target: wire.Target{Epoch: c.Nodes[0].Layout().Epoch, Group: 1}, Record: shard.Stub(record.FormMissing), Repair: true, Reform: true, From: shard.Shard,
			}))
		}
		c.without(func() {
			for i := range disks {
				disks[i].take()
			}
		}, 0)
		c.awaitForm(record.FormShard, sixGroups...)
		for i := range disks {
			misses, writes := disks[i].take()
			t.Logf("disk %d: %d reads that miss the cache, %d writes", i, misses, writes)
			if i > 0 && misses > objects/4 || writes > objects/4 || i == 0 && writes == 0 {
				t.Errorf("rebuilding %d shards costs disk %d %d reads that miss the cache, and %d writes", objects, i, misses, writes)
			}
		}
		c.without(c.verify, 1, 2)
	})
}
