package coder

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// repairTimeout limits how long the repair of a wrong shard delays the read that has found the shard.
const repairTimeout = 3 * time.Second

// repairWrongShards replaces the shards with wrong content that a finished read has met. Such a shard has valid checksums, so
// neither its replica nor a scrub can detect it.
func (c *Coder) repairWrongShards(ctx context.Context, r *coded.Read) {
	full, wrong := r.WrongShards()
	for _, g := range wrong {
		if err := c.replaceShard(ctx, r.Config().Plan.Epoch, g, &full, repairTimeout); err != nil {
			c.log.Warn("cannot replace a shard that has wrong content; the next read tries again", "group", g, "object", full.Name, "err", err)
		}
	}
}

// replaceShard sends a verified full copy to a group whose shard has wrong content. That group later shrinks the copy to the right shard.
func (c *Coder) replaceShard(ctx context.Context, epoch foci.Epoch, g foci.Group, full *record.Record, timeout time.Duration) error {
	c.log.Warn("replacing a replica's shard that has wrong content", "group", g, "object", full.Name, "version", full.Version)
	p := c.host.Peer()
	q := &wire.Store{Target: wire.Target{Epoch: epoch, Group: g}, Repair: true, Held: true, Record: *full}
	_, _, err := p.Call(ctx, q, foci.Recovery, p.Now()+timeout)
	return err
}
