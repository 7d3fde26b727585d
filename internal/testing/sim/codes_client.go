package sim

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/compress"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// chunk is one chunk of a coded run.
type chunk struct {
	record.Record
	acked bool
	freed bool // freed reports that a collector has begun to free the chunk.
	// flipped is the position whose shard a writer may get wrong, or -1.
	flipped int
	// flawed reports that the chunk was acknowledged with a wrong shard. The switches field is the value of
	// Counts.Switches before the first write.
	flawed   bool
	switches int
	losses   int // losses is the number of lost disks before the first write.
}

func chunkID(i int) foci.ID { return foci.ChunkID(bucket, foci.UploadID{1}, uint32(i)) }

// actOnChunks decides at random whether to start an operation on a chunk, and reports whether it started one.
func (c *client) actOnChunks() bool {
	all, k := c.coding.chunks, c.Rand.IntN(20)
	switch {
	case k < 6:
		return false
	case len(all) == 0 || k < 13 && len(all) < maxChunks && len(all) < 2+int(c.Now*maxChunks/codesTime):
		if ch := c.newChunk(); c.layouts[c.epoch].coding.scheme.IsCoding() && c.Chance(0.2) {
			c.interruptWrite(ch)
		} else {
			c.writeChunk(ch)
		}
	default:
		switch ch := all[c.Rand.IntN(len(all))]; {
		case k == 13 && c.Chance(0.7) && c.layouts[c.cluster.epoch].regroup == nil:
			c.freeChunk(ch)
		case k == 14 && !ch.freed: // The client repeats a write because it did not get the response.
			c.writeChunk(ch)
		case ch.acked:
			c.running = 1
			c.readChunk(ch, c.config(foci.Quorum), func(error) { c.ended() })
			return true
		}
	}
	c.running = 1
	c.ended()
	return true
}

func (c *client) newChunk() *chunk {
	i := len(c.coding.chunks)
	ch := &chunk{flipped: -1, switches: c.Switches, losses: c.Emptied + c.PutBack, Record: record.Record{
		Entry: record.Entry{Op: record.OpChunk, Version: foci.Version{Time: 1, Nonce: 1}, Size: uint64(minChunk + c.Rand.IntN(20))},
		ID:    chunkID(i), Name: foci.Name{Bucket: bucket, Key: chunkKeys[i]}, Meta: (&record.ChunkMeta{Upload: foci.UploadID{1}, Index: uint32(i)}).Append(nil),
	}}
	ch.Payload = make([]byte, ch.Size)
	_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(ch.Payload) // never fails
	if c.coding.resizes && i%2 == 1 {
		markCompressed(&ch.Record)
	}
	if ch.Seal(); c.coding.flips && c.Chance(0.5) {
		ch.flipped = c.Rand.IntN(3)
	}
	c.coding.chunks, c.coding.originals[keyOf(&ch.Record)] = append(c.coding.chunks, ch), ch.Payload
	return ch
}

// markCompressed makes a random payload look like a compressed payload with one block. Replicas validate only the table.
func markCompressed(r *record.Record) {
	r.Compressed, r.Size = uint32(len(r.Payload)), 3*r.Size
	table := codec.AppendU32([]byte{1}, uint32(r.Size))
	copy(r.Payload, codec.AppendU32(table, r.Compressed-compress.TableLength(uint32(r.Size))))
}

// writeChunk stores a chunk. In a coding bucket, the client asks a node to spread the chunk.
func (c *client) writeChunk(ch *chunk) {
	cfg := c.config(foci.Quorum)
	w := coded.NewDelegate(cfg, ch.Record, coded.Delegates{Down: c.down(ch.ID)})
	c.run(w, cfg.Deadline, func() {
		if _, err := w.Result(); err == nil {
			c.Acked++
			c.wroteChunk(ch)
		}
	})
}

// spread stores a chunk in all groups, as coder.Coder.Spread does. The node sometimes crashes midway.
func (n *node) spread(m *wire.Store, reply func(quorum.Answer)) {
	ch, cl := n.chunkOf(&m.Record), n.ownClient()
	cfg := cl.config(m.Level)
	var shards []record.Record
	var situation coded.Situation
	if cfg.Plan.Erasure.IsCoding() {
		situation = coded.Situation{Down: cl.down(ch.ID), MachineOf: func(g foci.Group) string { return fmt.Sprint(g / 2) }}
	}
	if s := cfg.Plan.Erasure; situation.NeedsShards(s) {
		shards = n.encode(ch, s.Code)
	}
	w := coded.NewWrite(cfg, m.Record, shards, situation)
	cl.runAmong(w, cfg.Deadline, nil, func() {
		isCoded, err := w.Result()
		switch {
		case err != nil:
			reply(quorum.Answer{Err: err})
			return
		case isCoded:
			n.Code.CodedWrites++
			ch.flawed = ch.flipped >= 0
		default:
			n.Code.FallbackWrites++
			n.loseCopy(ch)
		}
		n.wroteChunk(ch)
		reply(quorum.Answer{Msg: &wire.StoreReply{Epoch: m.Epoch}})
	})
	switch {
	case n.faultsEnded:
	case shards != nil && ch.flipped >= 0 && n.Chance(0.5): // The owner of the wrong shard misses the full copy.
		owner := n.nodes[n.layouts[cl.epoch].owners[rangeOf(ch.ID)][cfg.Plan.Erasure.Groups[ch.flipped]]]
		n.After(n.UpTo(5*time.Millisecond), func() { n.crashFor(owner, len(owner.disk.unsynced), n.UpTo(time.Second)) })
	case n.Chance(0.05):
		n.After(n.UpTo(3*time.Millisecond), func() { n.crashFor(n, n.unsyncedKept(), n.UpTo(100*time.Millisecond)) })
	}
}

func (c *cluster) chunkOf(r *record.Record) *chunk {
	return c.coding.chunks[slices.Index(chunkKeys, r.Name.Key)]
}

// encode returns the shards of a chunk. A wrong shard has a valid checksum, as if a bit had flipped in the encoder's memory.
func (c *cluster) encode(ch *chunk, code record.Code) []record.Record {
	shards := erasure.Encode(&ch.Record, code, nil)
	if ch.flipped >= 0 {
		s := &shards[ch.flipped]
		s.Payload[0] ^= 1
		*s = s.InForm(s.Shard, s.Payload)
		c.Code.Flipped++
	}
	return shards
}

// wroteChunk makes the checks require a chunk whose write has succeeded.
func (c *cluster) wroteChunk(ch *chunk) {
	if !ch.acked && !ch.freed {
		c.coding.needed = append(c.coding.needed, keyOf(&ch.Record))
	}
	ch.acked = true
	c.checkDecodable(ch.ID)
}

// freeChunk overwrites a chunk with an empty record, as the collector does. Runs with a seed of [Copies] or higher test when a chunk may be freed.
func (c *client) freeChunk(ch *chunk) {
	empty := record.Record{Entry: record.Entry{Op: record.OpChunk, Version: ch.Version}, ID: ch.ID, Name: ch.Name, Meta: ch.Meta}
	empty.Version.Time++
	empty.Seal()
	ch.freed = true
	c.coding.needed = slices.DeleteFunc(c.coding.needed, func(k recordKey) bool { return k.id == ch.ID })
	cfg := c.config(foci.Quorum)
	w := quorum.NewChunk(cfg, empty)
	c.run(w, cfg.Deadline, func() {
		if _, err := w.Result(); err == nil {
			c.Code.ChunksFreed++
		}
	})
}

// readChunk reads a range of an acknowledged chunk, and checks the result. Only a complete read can detect a wrong shard.
func (c *client) readChunk(ch *chunk, cfg quorum.Config, then func(error)) {
	w := coded.Want{Subject: c.subjectOf(&ch.Record), Length: ch.Length}
	w.Hash = record.Hash{}
	if ch.flipped < 0 && c.Chance(0.5) { // A manifest record does not list the hashes of its chunks.
		w.Offset = c.Rand.Uint32N(w.Length)
		w.Length = 1 + c.Rand.Uint32N(w.Length-w.Offset)
	}
	w.Size, w.OfContent = ch.Size, true // Like a real reader, this client does not know whether the chunk is compressed.
	c.readRange(ch, cfg, w, then)
}

// readRange performs one read of a chunk. If the chunk turns out to be compressed, it reads the same range of the payload.
func (c *client) readRange(ch *chunk, cfg quorum.Config, w coded.Want, then func(error)) {
	c.readCoded(cfg, w, func(r *coded.Read) error {
		_, content, err := r.Content()
		isRight := bytes.Equal(bytes.Join(content, nil), ch.Payload[w.Offset:][:w.Length]) && !(w.OfContent && ch.IsCompressed())
		if err == nil && !isRight {
			c.violate(ch.ID, "a read of %d bytes from offset %d returned wrong content", w.Length, w.Offset)
		}
		return err
	}, func(err error) {
		switch found, isCompressed := errors.AsType[*coded.Compressed](err); {
		case isCompressed:
			w.Size, w.Hash, w.OfContent = found.Entry.StoredSize(), found.Entry.Hash, false
			c.readRange(ch, cfg, w, then)
			return
		case err == nil:
			c.Acked++
			c.Code.ChunksRead++
		case foci.KindOf(err) == foci.NotFound && !ch.freed:
			c.violate(ch.ID, "a read reported an acknowledged chunk as deleted: %v", err)
		}
		then(err)
	})
}

// readCoded mirrors peer.Peer.ReadCoded.
func (c *client) readCoded(cfg quorum.Config, w coded.Want, take func(*coded.Read) error, then func(error)) {
	cfg.Hedge += 5 * time.Millisecond
	r := coded.NewRead(cfg, w)
	c.runAmong(r, cfg.Deadline, nil, func() {
		if err := take(r); w.All || !errors.Is(err, erasure.ErrUndecodable) || c.Now >= cfg.Deadline {
			then(err)
			return
		}
		w.All, cfg.Plan = true, r.Config().Plan
		c.readCoded(cfg, w, take, then)
	})
}

func (c *client) subjectOf(r *record.Record) coded.Subject {
	return coded.Subject{ID: r.ID, Version: r.Version, Size: r.StoredSize(), Hash: r.Hash, Down: c.down(r.ID)}
}

// down returns the groups whose owner of an ID is merging, or is down. The client sometimes has not noticed a crash yet.
func (c *client) down(id foci.ID) (groups []foci.Group) {
	l := c.layouts[c.epoch]
	for _, g := range l.set {
		if n := c.nodes[l.owners[rangeOf(id)][g]]; l.isMerging(n.at, rangeOf(id)) || !n.up && (c.faultsEnded || c.Chance(0.7)) {
			groups = append(groups, g)
		}
	}
	return groups
}

// ownClient returns the node's client, with a layout that is at least as new as the node's.
func (n *node) ownClient() *client {
	n.hints.client.adopt(n.epoch)
	return n.hints.client
}
