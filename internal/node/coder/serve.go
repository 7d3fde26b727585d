package coder

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

// This file has the work that a node does for the requests of other processes.

// decodeTimeout limits a read on behalf of a requester, who then tries another group.
const decodeTimeout = 10 * time.Second

// The blocks of the shards must be those of the frames.
var _ *[erasure.BlockSize]byte = (*[frame.MaxFragment]byte)(nil)

// Spread stores a validated chunk in all groups of its bucket, as [wire.Store.Spread] describes.
func (c *Coder) Spread(ctx context.Context, class foci.Class, m *wire.Store) error {
	p, r := c.host.Peer(), &m.Record
	cfg, err := p.Config(r.Name.Bucket, r.ID, m.Level, p.Now()+requestTimeout)
	if err != nil {
		return err
	}
	cfg.Access, cfg.LockOptions = m.Access, m.LockOptions
	var shards []record.Record
	memory := new(peer.Bodies)
	memory.Hold()
	situation := coded.Situation{
		Down: p.Down(r.Name.Bucket, r.ID), Earlier: int(c.spreading.Add(1) - 1),
		MachineOf: func(g foci.Group) string { return machineOf(c.host.Layout(), g, r.ID) },
	}
	defer c.spreading.Add(-1)
	payload := peer.NewPayload(memory.Release)
	defer payload.Release()
	if s := cfg.Plan.Erasure; situation.NeedsShards(s) && r.IsCodable() {
		sums := make([][]uint32, s.Code.Shards()) // The frames and the logs of the replicas use these checksums.
		shards = erasure.EncodeBlocks(r, s.Code, memory.Alloc, func(i int, block []byte) { sums[i] = append(sums[i], frame.Checksum(0, block)) })
		for i := range shards {
			payload.Summed(shards[i].Payload, sums[i])
		}
	}
	w := coded.NewWrite(cfg, *r, shards, situation)
	p.RunAndWait(ctx, w, peer.Op{ID: r.ID, Bucket: r.Name.Bucket, Class: class, Deadline: cfg.Deadline, Trace: m.Trace, Payload: payload})
	isCoded, err := w.Result()
	if err == nil && isCoded {
		c.codedWrites.Add(1)
	} else if err == nil {
		c.fallbackWrites.Add(1)
	}
	return err
}

// machineOf names the machine of an object's owner in a group. A node whose machine is unknown counts as a machine.
func machineOf(l *layout.Snapshot, g foci.Group, id foci.ID) string {
	backend, node, _ := l.Owner(g, id)
	return cmp.Or(l.Ring.SiteOf(backend).Machine, string(node[:]))
}

// Decode fills dst with the payload of a record from the given offset on. It reads the payload from the record's replicas.
// It fails with Gone if the record cannot be decoded and no reader can need it.
func (c *Coder) Decode(ctx context.Context, class foci.Class, bucket string, id foci.ID, e *record.Entry, offset uint32, dst []byte) error {
	// The first attempt does not wait for groups that are down, because the other groups may prove that the record is not needed.
	w := coded.Want{Subject: c.subjectOf(bucket, id, e), Offset: offset, Length: uint32(len(dst)), SkipsDown: true}
	err := c.decode(ctx, class, bucket, w, e, dst)
	if err != nil && foci.KindOf(err) != foci.Gone && len(w.Down) > 0 {
		w.SkipsDown = false
		err = c.decode(ctx, class, bucket, w, e, dst)
	}
	return err
}

func (c *Coder) decode(ctx context.Context, class foci.Class, bucket string, w coded.Want, e *record.Entry, dst []byte) error {
	p, bodies := c.host.Peer(), new(peer.Bodies)
	bodies.Hold()
	defer bodies.Release()
	op := peer.Op{ID: w.ID, Bucket: bucket, Class: class, Deadline: p.Now() + decodeTimeout, Bodies: bodies}
	err := p.ReadCoded(ctx, w, op, func(r *coded.Read) error {
		c.repairWrongShards(ctx, r)
		_, content, err := r.Content()
		for at, i := 0, 0; err == nil && i < len(content); i++ {
			at += copy(dst[at:], content[i])
		}
		return err
	})
	if err == nil {
		c.decoded.Add(1)
		return nil
	}
	census, censusErr := c.takeCensus(ctx, bucket, w.Subject, false)
	if censusErr != nil { // An empty census proves nothing.
		census = &erasure.Census{}
	}
	return census.DecodeError(*e, err)
}

// ForPull changes a stored record into the form that a pull requests; see [wire.Pull.For]. The "from" argument is the
// source's group, and the "to" argument is the receiver's group. ForPull returns false if the record cannot be decoded
// and is not needed.
func (c *Coder) ForPull(ctx context.Context, from, to foci.Group, r *record.Record) (bool, error) {
	bucket := r.Name.Bucket
	if to == 0 {
		return c.makeFull(ctx, r)
	}
	switch s := c.host.Layout().SchemeOf(bucket); s.ForPull(r.Shard, s.Codes(&r.Entry), from, to) {
	case erasure.SendStub:
		*r = r.Stub(record.FormMissing)
	case erasure.SendShardIfSafe:
		census, err := c.takeCensus(ctx, bucket, c.subjectOf(bucket, r.ID, &r.Entry), false)
		if err == nil {
			err = r.Check()
		}
		if err != nil {
			return false, err
		}
		if s := census.Scheme; s.ForPull(r.Shard, true, from, to) == erasure.SendShardIfSafe && s.MayGrowBy(census) {
			*r = erasure.Derive(r, s.ShardOf(to))
		}
	}
	return true, nil
}

// makeFull replaces a shard or stub by the full copy. Its results are those of [Coder.ForPull].
func (c *Coder) makeFull(ctx context.Context, r *record.Record) (bool, error) {
	if r.Shard.IsFull() {
		return true, nil
	}
	payload := make([]byte, r.StoredSize())
	err := c.Decode(ctx, foci.Recovery, r.Name.Bucket, r.ID, &r.Entry, 0, payload)
	if err != nil && foci.KindOf(err) == foci.Gone {
		return false, nil
	}
	r.Entry, r.Payload = r.Full(), payload
	return true, err
}
