package peer

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Down returns the bucket's groups in which the owner of id is known to be unreachable, both directly and through
// relays. A node that this process has not tried to reach yet is not down. An owner that is merging the ID's token
// range also counts as down, because it refuses requests until its merge has finished.
func (p *Peer) Down(bucket string, id foci.ID) (down []foci.Group) {
	l := p.Layout()
	if l == nil {
		return nil
	}
	for _, g := range l.GroupsOf(bucket) {
		if _, node, ok := l.Owner(g, id); !ok || p.IsDown(node) || l.Merging(g, id.Prefix()) {
			down = append(down, g)
		}
	}
	return down
}

// IsDown reports whether a node is known to be unreachable, both directly and through relays.
func (p *Peer) IsDown(node foci.NodeID) bool {
	return !p.paths.IsUp(node) && p.paths.WhyDown(node) != nil && p.paths.Relay(node).IsZero()
}

// Delegates returns the nodes that a [coded.Delegate] should prefer for a chunk. A storage node prefers itself, which
// saves one transfer of the chunk.
func (p *Peer) Delegates(bucket string, id foci.ID) coded.Delegates {
	nodes := coded.Delegates{Down: p.Down(bucket, id)}
	if l := p.Layout(); l != nil {
		for _, b := range l.BackendsOf(p.cfg.Mesh.Node) {
			if slices.Contains(l.GroupsOf(bucket), b.Group) {
				nodes.Local = wire.Target{Group: b.Group, Backend: b.ID}
				break
			}
		}
	}
	return nodes
}

// ReadCoded runs a [coded.Read] in the bucket op.Bucket. It then calls the take function to extract the content from
// the finished read, and returns that function's error. If take fails with [erasure.ErrUndecodable], ReadCoded reads
// the shards of all groups and calls take again.
func (p *Peer) ReadCoded(ctx context.Context, w coded.Want, op Op, take func(*coded.Read) error) error {
	cfg, err := p.codedConfig(&op, &w)
	if err != nil {
		return err
	}
	if mayBalance(&w, &cfg.Plan) {
		var end func()
		w.Down, end = p.balanceShards(op.Bucket, w.ID)
		defer end()
	}
	return p.RunCoded(ctx, cfg, w, op, take)
}

// codedConfig is [Peer.ReadConfig] for a [coded.Read].
func (p *Peer) codedConfig(op *Op, w *coded.Want) (quorum.Config, error) {
	bytes := w.Length
	if l := p.Layout(); l != nil {
		if s := l.SchemeOf(op.Bucket); s != nil {
			bytes = min(bytes, s.Code.ShardLen(w.Size))
		}
	}
	return p.ReadConfig(op, foci.Quorum, path.ForShards, int(bytes))
}

// RunCoded is like [Peer.ReadCoded], but uses the given configuration.
func (p *Peer) RunCoded(ctx context.Context, cfg quorum.Config, w coded.Want, op Op, take func(*coded.Read) error) error {
	w.Alloc = op.Bodies.Alloc
	for {
		r := coded.NewRead(cfg, w)
		p.RunAndWait(ctx, r, op)
		if err := take(r); w.All || !errors.Is(err, erasure.ErrUndecodable) {
			return err
		}
		cfg, w.All = *r.Config(), true
		cfg.Hedge, cfg.Hedging = max(cfg.Hedge, path.CautiousHedge), quorum.Hedging{} // Every shard may be needed.
	}
}
