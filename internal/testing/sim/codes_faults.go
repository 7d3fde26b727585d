package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// interruptWrite sends only some shards of a chunk, like a node that dies together with its client. It often begins to
// move one of those shards.
func (c *client) interruptWrite(ch *chunk) {
	s := c.layouts[c.epoch].coding.scheme
	shards, reached := c.encode(ch, s.Code), c.Rand.Perm(len(s.Groups))[:1+c.Rand.IntN(len(s.Groups)-1)]
	c.Code.Interrupted++
	for _, position := range reached {
		g := s.Groups[position]
		q := &wire.Store{Target: wire.Target{Epoch: c.epoch, Group: g}, Record: shards[position]}
		c.runAmong(quorum.NewSingle(g, q), c.Now+time.Second, nil, func() {})
	}
	if g := s.Groups[reached[0]]; c.Chance(0.5) && c.Now >= c.keepersDownUntil && slices.Contains(c.members(), g) {
		c.beginMove(rangeOf(ch.ID), g, c.Rand.IntN(len(c.nodes)), false)
	}
}

// overtakeMove is called for each record that a move has copied. If the record is a shard of an interrupted write, overtakeMove
// may repeat the write before the owners switch, while exactly a quorum is up. That quorum includes the former owner.
func (p *pull) overtakeMove(r *record.Record) {
	if !p.codes || p.faultsEnded || p.move.switched != 0 || r.Op != record.OpChunk || r.Shard.Form != record.FormShard {
		return
	}
	ch, owners := p.chunkOf(r), p.owners(p.move.tokenRange)
	if ch.acked || ch.freed || p.Chance(0.3) {
		return
	}
	p.Code.Overtaken++
	p.keepersDownUntil = max(p.keepersDownUntil, p.Now+100*time.Millisecond)
	minority := len(owners) - foci.Quorum.Need(len(owners))
	owners = slices.DeleteFunc(owners, func(n *node) bool { return n.at == p.move.from })
	for _, i := range p.Rand.Perm(len(owners))[:minority] {
		p.After(0, func() {
			p.crashFor(owners[i], len(owners[i].disk.unsynced), p.Between(300*time.Millisecond, time.Second))
		})
	}
	cl := p.clients[p.Rand.IntN(len(p.clients))]
	p.After(time.Millisecond, cl.proc.During(func() { cl.writeChunk(ch) }))
}

// loseCopy is called when a wide code has acknowledged a chunk with full copies. It often crashes one holder of those
// copies, which may lose its disk. It also stops further nodes for a longer time: either the other holders, or the
// owners that lack the chunk. In the first case, a census finds a quorum without a full copy. In the second case, the
// lost copy is still needed.
func (c *cluster) loseCopy(ch *chunk) {
	if !c.coding.isWide && !c.coding.recodes || c.faultsEnded || c.healing != nil || c.Chance(0.6) {
		return
	}
	hidesCopies, isFirst := c.Chance(0.5), true
	for _, n := range c.owners(rangeOf(ch.ID)) {
		r, held := n.disk.log(ch.ID).Get(ch.Version)
		hasCopy, downtime := held && r.Shard.IsFull(), c.Between(time.Second, 2*time.Second)
		switch {
		case hasCopy && isFirst:
			isFirst, downtime = false, c.UpTo(20*time.Millisecond)
		case hidesCopies && hasCopy, !hidesCopies && !held:
		default:
			continue
		}
		c.After(0, func() { c.crashFor(n, 0, downtime) })
	}
}
