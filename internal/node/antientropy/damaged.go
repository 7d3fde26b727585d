package antientropy

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/store"
)

// replaceDamaged replaces the known damaged records of the node's backends with copies from other groups.
// A backend lists only a limited number of damaged records. If that list had overflowed and has
// room again, replaceDamaged requests a scrub to find the rest.
func (c *Repairer) replaceDamaged(ctx context.Context) {
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		all, more := b.Integrity().Repairable()
		replaced := 0
		for _, bad := range all {
			if ctx.Err() != nil {
				return
			}
			log := c.cfg.Log.With("backend", lb.ID.Short(), "segment", bad.Segment, "offset", bad.Offset, "id", bad.ID.Short(), "version", bad.Version)
			if err := c.replaceRecord(b, lb.Group, &bad); err != nil {
				log.Debug("bad record cannot be replaced yet", "err", err)
				continue
			}
			log.Info("bad record replaced with a copy from another group")
			replaced++
		}
		if more && replaced > 0 {
			if err := b.Integrity().RequestScrub(); err != nil {
				c.cfg.Log.Warn("cannot start the scrub that would find the bad records that did not fit in the backend's list", "backend", lb.ID.Short(), "err", err)
			}
		}
	})
}

func (c *Repairer) replaceRecord(b *store.Backend, own foci.Group, bad *damage.Record) error {
	type copied struct {
		rec *record.Record
		err error
	}
	ended := make(chan copied, 1)
	c.cfg.Host.Copy(bad.ID, bad.Version, own, timeout, func(r *record.Record, err error) { ended <- copied{r, err} })
	got := <-ended
	if got.err != nil {
		return got.err
	}
	var replaceErr error
	if err := c.cfg.Host.OnDisk(b.ID(), func() { replaceErr = b.Integrity().Repair(bad, got.rec) }); err != nil {
		return err
	}
	return replaceErr
}
