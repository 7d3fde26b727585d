package container

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/operate/topology"
)

// diskLimit is the configured limit of each of a node's disks.
type diskLimit struct {
	bytes   int64  // bytes is 0 for no limit.
	setting string // setting names the variable or the chart's value.
}

// check refuses a limit for a disk with manual placement.
func (d diskLimit) check(isManual bool) error {
	if d.bytes == 0 || !isManual {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: d.setting + " needs automatic placement, but the node's disks belong to a group",
		Fix: "remove the limit or the group; a running cluster switches with foci layout placement automatic",
	}
}

// applyLimit sets the limit of the node's disks if the setting has changed. A restart with the same setting therefore
// keeps a limit that an administrator has set.
func (n *Node) applyLimit(ctx context.Context) {
	if n.limit.bytes == n.vol.state().Limit {
		return
	}
	err := retry(ctx, n.log, "the limit of the node's disks cannot be set yet", func() error {
		err := n.requestLimit(ctx)
		if IsRefusal(err) {
			return fatal{err}
		}
		return err
	})
	if err == nil {
		err = n.vol.update(func(s *volumeState) { s.Limit = n.limit.bytes })
	}
	if err != nil && ctx.Err() == nil {
		n.log.Error(n.limit.setting+" cannot be applied; the node tries again in a minute", "err", err)
	}
}

func (n *Node) requestLimit(ctx context.Context) error {
	l := n.served.Layout()
	change := &topology.LayoutChange{Limits: map[foci.BackendID]int64{}, Why: "node " + n.config.Name + " applies " + n.limit.setting}
	for _, b := range l.DisksOf(n.served.ID()) {
		if err := n.limit.check(b.Disk.IsZero()); err != nil {
			return err
		}
		if b.IsMain() && b.Limit != n.limit.bytes {
			change.Limits[b.ID] = n.limit.bytes
		}
	}
	if len(change.Limits) == 0 {
		return nil
	}
	return n.shrink(ctx, change, "foci backend limit")
}
