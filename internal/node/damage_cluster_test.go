package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// findInLog returns the segment of a node that holds the given bytes, and their offset. The path is empty if no segment holds them.
func (c *movingCluster) findInLog(node int, stored []byte) (path string, offset int) {
	c.t.Helper()
	dir := filepath.Join(c.Dir(node), "backend-"+c.Layout.Backends[node].ID.Short(), "segments")
	names, err := c.disks[node].List(dir)
	c.must(nil, err)
	for _, name := range names {
		path = filepath.Join(dir, name)
		log, err := vfs.ReadFile(c.disks[node], path, 1<<30)
		if offset = bytes.Index(log, stored); err == nil && offset >= 0 && strings.HasSuffix(name, ".seg") {
			return path, offset
		}
	}
	return "", 0
}

// spoil flips a bit in the place where a node's log holds the given bytes.
func (c *movingCluster) spoil(node int, stored []byte) {
	c.t.Helper()
	path, offset := c.findInLog(node, stored)
	if path == "" {
		c.t.Fatalf("the log of node %d does not hold the bytes", node)
	}
	f, err := c.disks[node].OpenReadWrite(path, "")
	c.must(nil, err)
	c.must(f.WriteAt([]byte{stored[0] ^ 1}, int64(offset)))
	c.must(nil, f.Close())
}

// damagedRecords returns the number of damaged records that all nodes report.
func (c *movingCluster) damagedRecords() (n uint64) {
	for _, node := range c.Nodes {
		for _, b := range node.Status().Backends {
			n += b.Damaged
		}
	}
	return n
}

func (c *movingCluster) wantCorrupt(names []foci.Name) {
	c.t.Helper()
	for _, name := range names {
		r, err := c.session.Get(c.t.Context(), name, client.GetOptions{})
		if err == nil {
			_, err = io.ReadAll(r)
			_ = r.Close()
		}
		if !errors.Is(err, foci.Corrupt) || foci.KindOf(err) == foci.NotFound {
			c.t.Errorf("reading %v: %v, want corrupt", name, err)
		}
	}
}

// TestDamagedVersionDoesNotStopGrowth damages the only header of a current version, whose key is too long for its index row.
func TestDamagedVersionDoesNotStopGrowth(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1)
		c.must(nil, c.client.SetBucket(t.Context(), "moving", client.BucketSettings{Versioning: client.VersioningEnabled}))
		c.put(moving("intact"), 100, client.PutOptions{})
		name, meta := moving(strings.Repeat("long", 20)), randomBytes(32)
		delete(c.want, c.put(name, 100, client.PutOptions{Meta: client.Meta(meta)}))
		c.spoil(0, meta)
		c.finish(c.begin(2, 3))
		c.verify()
		c.wantCorrupt([]foci.Name{name})
		all, err := topology.Scrubs(t.Context(), c.client, false)
		c.must(nil, err)
		named := 0
		for _, n := range all {
			if n.Is != nil && slices.ContainsFunc((*n.Is)[0].Bad, func(b report.BadRecord) bool { return b.Key == name.Key }) {
				named++
			}
		}
		if named < 2 {
			t.Errorf("%d nodes name the damaged object, want at least the two new replicas: %+v", named, all)
		}
	})
}

// TestDamagedObjectsDoNotStopGrowth damages the only copies of a small object, of a chunk and of a record's header.
func TestDamagedObjectsDoNotStopGrowth(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1)
		c.put(moving("intact"), 100, client.PutOptions{})
		c.put(moving("small"), 100, client.PutOptions{}) // No read may return this older version.
		var damaged []foci.Name
		for key, size := range map[string]int{"small": 100, "large": foci.MaxPayload + 100, "without a head": 100} {
			v := c.put(moving(key), size, client.PutOptions{})
			if key == "without a head" {
				c.spoil(0, []byte(key))
			} else {
				c.spoil(0, c.want[v][size-32:])
			}
			damaged = append(damaged, v.name)
			delete(c.want, v)
		}
		for _, groups := range [][]foci.Group{{1, 2, 3}, {2, 3}} {
			c.finish(c.begin(groups...))
			c.verify()
			c.wantCorrupt(damaged)
		}
		if c.damagedRecords() == 0 {
			t.Error("no node reports the damage")
		}
		for _, name := range damaged {
			c.put(name, 10, client.PutOptions{})
		}
		c.verify()
		testwait.Until(t, regroupPatience, "the damage in the overwritten objects raises no alarm", func() error {
			if _, err := topology.Comparisons(t.Context(), c.client, true); err != nil {
				return err
			}
			for i := 1; i < len(c.Nodes); i++ {
				if n := c.Nodes[i].Status().Backends[0].Damaged; n > 0 {
					return fmt.Errorf("group %d reports %d damaged records", i+1, n)
				}
			}
			return nil
		})
	})
}

// TestLostChunkReadsAsCorrupt damages the header of a chunk, which the new replicas cannot store without its bucket.
func TestLostChunkReadsAsCorrupt(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startMovingCluster(t, 3, 0, 1)
		v := c.put(moving("large"), foci.MaxPayload+100, client.PutOptions{})
		tail := c.want[v][foci.MaxPayload:]
		path, offset := c.findInLog(0, tail)
		log, err := vfs.ReadFile(c.disks[0], path, 1<<30)
		c.must(nil, err)
		c.spoil(0, log[offset-1:offset+len(tail)]) // The header ends where the payload starts.
		c.finish(c.begin(2, 3))
		c.wantCorrupt([]foci.Name{v.name})
	})
}

func TestReadRepairsDamagedShards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		content := c.want[c.put(moving("object"), mediumSize, client.PutOptions{})]
		c.awaitForm(record.FormShard, sixGroups...)
		shardLength := int(record.Code{Data: 4, Parity: 2}.ShardLen(mediumSize))
		starts := [][]byte{content[:32], content[shardLength:][:32]}
		for node, start := range starts {
			for path, _ := c.findInLog(node, start); path != ""; path, _ = c.findInLog(node, start) { // A replaced full copy holds the bytes too.
				c.spoil(node, start)
			}
		}
		c.verify()
		testwait.True(t, regroupPatience, "both shards are stored again", func() bool {
			first, _ := c.findInLog(0, starts[0])
			second, _ := c.findInLog(1, starts[1])
			return first != "" && second != "" && c.damagedRecords() == 0
		})
		c.awaitForm(record.FormShard, sixGroups...)
		c.without(c.verify, 2, 3)
	})
}

// TestReadRepairsAShardWithWrongContent gives the first group a shard of zeros with valid checksums.
func TestReadRepairsAShardWithWrongContent(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.put(moving("object"), mediumSize, client.PutOptions{})
		c.awaitForm(record.FormShard, sixGroups...)
		b := c.Nodes[0].OwnBackend(c.Layout.Backends[0].ID)
		held, err := codableRecords(b)
		c.must(nil, err)
		right, err := b.Forms().Read(held[0].ID, held[0].Entry.Version)
		c.must(nil, err)
		from := right.Shard // A backend never replaces a shard by the same form, so a stub comes in between.
		for _, r := range []record.Record{right.Stub(record.FormMissing), right.InForm(right.Shard, make([]byte, right.Length))} {
			stored, target := make(chan error, 1), wire.Target{Epoch: c.Nodes[0].Layout().Epoch, Group: 1}
			b.Put(&wire.Store{Target: target, Record: r, Checked: true, Repair: true, Reform: true, From: from}, func(_ bool, err error) { stored <- err })
			c.must(nil, <-stored)
			from = r.Shard
		}
		testwait.Until(t, regroupPatience, "the first group has the right shard again", func() error {
			c.verify()
			got, err := b.Forms().Read(right.ID, right.Version)
			if err == nil && !bytes.Equal(got.Payload, right.Payload) {
				return fmt.Errorf("the group holds other bytes in the form %v", got.Shard)
			}
			return err
		})
	})
}

// TestSupersededAppendsDoNotWaitForShrinking appends to a version while a group is down. Each append stores the version again, and
// repair does not send the superseded records to that group.
func TestSupersededAppendsDoNotWaitForShrinking(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.must(nil, c.client.SetBucket(t.Context(), "moving", client.BucketSettings{Versioning: client.VersioningEnabled}))
		c.without(func() {
			for _, size := range []int{mediumSize, 1, 1, 1} {
				c.must(c.session.Append(t.Context(), moving("log"), bytes.NewReader(randomBytes(size)), int64(size)))
			}
		}, 5)
		c.must(topology.Comparisons(t.Context(), c.client, true))
		testwait.Until(t, regroupPatience, "the bucket reports no conversion", func() error {
			if change := bucketlayout.BucketGroupChange(t.Context(), c.client, "moving"); change != nil {
				return fmt.Errorf("%+v", *change)
			}
			return nil
		})
	})
}
