package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// shardsOfNewChunk returns the shards of a chunk that no group has.
func shardsOfNewChunk() []record.Record {
	chunk := newChunk()
	return shardsOf(&chunk)
}

func shardsOf(r *record.Record) []record.Record {
	return erasure.Encode(r, record.Code{Data: 4, Parity: 2}, nil)
}

func newChunk() record.Record {
	place := record.ChunkMeta{Upload: foci.UploadID(randomBytes(len(foci.UploadID{})))}
	r := record.Record{
		Entry: record.Entry{Op: record.OpChunk, Version: foci.Version{Time: time.Now().UnixNano(), Nonce: 1}, Size: mediumSize},
		ID:    foci.ChunkID("moving", place.Upload, 0), Name: moving("upload"), Meta: place.Append(nil), Payload: randomBytes(mediumSize),
	}
	r.Seal()
	return r
}

// plant stores the given shards directly, to simulate a node that crashes while it writes a chunk.
func (c *codedCluster) plant(shards []record.Record) {
	for i, r := range shards {
		stored, l := make(chan error, 1), c.Nodes[i].Layout()
		q := &wire.Store{Target: wire.Target{Epoch: l.Epoch, Group: sixGroups[i]}, Record: r, Checked: true}
		q.Evidence.Held = r.Version.Time
		c.Nodes[i].OwnBackend(c.Layout.Backends[i].ID).Put(q, func(_ bool, err error) { stored <- err })
		c.must(nil, <-stored)
	}
}

func (c *codedCluster) putSeveral() {
	for i := range 8 {
		c.put(moving(fmt.Sprint("object", i)), mediumSize, client.PutOptions{})
	}
	c.awaitForm(record.FormShard, sixGroups...)
}

// TestShardsMove drains a backend, and then replaces a lost node. A chunk with too few shards blocks neither move.
func TestShardsMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.putSeveral()
		c.plant(shardsOfNewChunk()[:2])
		c.change(&topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: c.Layout.Nodes[0].ID, Group: 1}}})
		c.change(&topology.LayoutChange{Remove: []foci.BackendID{c.Layout.Backends[0].ID}})
		c.without(c.verify, 1, 2)

		c.change(&topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: c.Layout.Nodes[4].ID, Group: 4}}})
		c.must(nil, c.Stop(3))
		c.change(&topology.LayoutChange{LostNodes: []foci.NodeID{c.Layout.Nodes[3].ID}})
		testwait.Until(t, regroupPatience, "the lost shards are rebuilt", func() error {
			if counts, err := c.forms(4); err != nil || counts[record.FormShard] != len(c.want) {
				return fmt.Errorf("group 4 has the forms %v (%w)", counts, err)
			}
			return nil
		})
		c.without(c.verify, 1, 5)
	})
}

// TestUndecodableChunkDoesNotBlockAMove drains a group that a failed upload has not reached. The upload has left k shards, of which one is wrong.
func TestUndecodableChunkDoesNotBlockAMove(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		shards := shardsOfNewChunk()[:4]
		shards[1] = shards[1].InForm(shards[1].Shard, make([]byte, shards[1].Length))
		c.plant(shards)
		c.change(&topology.LayoutChange{AddBackends: []topology.NewBackend{{Node: c.Layout.Nodes[4].ID, Group: 5}}})
		c.change(&topology.LayoutChange{Remove: []foci.BackendID{c.Layout.Backends[4].ID}})
		if counts, err := c.forms(5); err != nil || counts[record.FormUnwritten] != 1 {
			t.Errorf("group 5 has the forms %v (%v), want one unwritten stub", counts, err)
		}
	})
}

func TestClientCannotStoreAShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		shard, link := shardsOfNewChunk()[0], dial(t, c.Nodes[0])
		for _, r := range []record.Record{shard, shard.Stub(record.FormUnwritten)} {
			for _, repair := range []bool{false, true} {
				q := &wire.Store{Target: wire.Target{Epoch: c.Nodes[0].Layout().Epoch, Group: 1}, Record: r, Repair: repair}
				if _, err := call(t, link, q); !errors.Is(err, foci.Denied) {
					t.Errorf("storing the form %v, repair %v: %v, want denied", r.Shard, repair, err)
				}
			}
		}
	})
}

// TestWrongShardIsReplacedBeforeShrinking gives one group a shard with wrong content and a valid checksum.
func TestWrongShardIsReplacedBeforeShrinking(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		full := newChunk()
		right := shardsOf(&full)
		planted := append([]record.Record{right[0].InForm(right[0].Shard, make([]byte, right[0].Length))}, right[1:5]...)
		c.plant(append(planted, full))
		c.awaitForm(record.FormShard, sixGroups...)
		got, err := c.Nodes[0].OwnBackend(c.Layout.Backends[0].ID).Forms().Read(full.ID, full.Version)
		if err != nil || !bytes.Equal(got.Payload, right[0].Payload) {
			t.Errorf("the first group still has the wrong shard (%v)", err)
		}
	})
}

// TestSpreadInLockedBucket resends two chunks while one group is down. The first writes have stored some or all of the shards.
// The node must accept the same content, and refuse forged content.
func TestSpreadInLockedBucket(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.enableLock()
		c.put(moving("direct"), mediumSize, client.PutOptions{})
		partial, complete := newChunk(), newChunk()
		c.plant(shardsOf(&partial)[:2])
		c.plant(shardsOf(&complete))
		forged := complete
		forged.Payload = randomBytes(mediumSize)
		forged.Seal()
		c.must(nil, c.Stop(5))
		link := dial(t, c.Nodes[0])
		spread := func(r record.Record) error {
			_, err := call(t, link, &wire.Store{Target: wire.Target{Epoch: c.Nodes[0].Layout().Epoch, Group: 1}, Record: r, Spread: true})
			return err
		}
		testwait.Until(t, regroupPatience, "both chunks are stored", func() error { return errors.Join(spread(partial), spread(complete)) })
		if err := spread(forged); !errors.Is(err, foci.Denied) {
			t.Errorf("other content for a stored chunk: %v, want denied", err)
		}
	})
}

// TestBackupSkipsPartlyReclaimedHistory leaves three shards of replaced content, as if the other replicas had compacted their logs.
func TestBackupSkipsPartlyReclaimedHistory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, old := startCodedCluster(t, coded42()), newChunk()
		old.Op, old.ID, old.Meta = record.OpPut, foci.ObjectID(old.Name), nil
		old.Seal()
		c.plant(shardsOf(&old)[:3])
		for range 12 {
			c.put(old.Name, 10, client.PutOptions{})
		}
		m, err := backup.SaveTo(t.Context(), c.client, repo.Directory(t.TempDir()), backup.Plan{}, backup.Options{Patience: 5 * time.Second})
		if c.must(nil, err); m.Live != 1 {
			t.Errorf("the backup has %d objects, want 1", m.Live)
		}
	})
}
