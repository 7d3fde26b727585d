package antientropy

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// difference is the result of a comparison.
type difference struct {
	ids  []foci.ID // objects that differ
	more bool      // further objects may differ
	err  error     // why the comparison or its repairs failed
}

// compare compares a pair of backends and returns the objects that differ. It returns at most
// maxObjects of them.
func (c *Repairer) compare(ctx context.Context, t *task, maxObjects int) difference {
	if t.store == nil {
		return difference{err: foci.Errorf(foci.NotReady, "the node is still opening backend %s", t.own.Backend.Short())}
	}
	var d difference
	if err := c.cfg.Host.OnDisk(t.own.Backend, func() { d = c.compareSets(ctx, t, maxObjects) }); err != nil {
		return difference{err: err}
	}
	return d
}

// compareSets does the work of compare, and may block on the disk.
func (c *Repairer) compareSets(ctx context.Context, t *task, maxObjects int) (d difference) {
	d.err = c.comparable(t)
	for i := 0; i < len(t.sets) && d.err == nil; i++ {
		if len(d.ids) == maxObjects {
			d.more = true
			break
		}
		var ids []foci.ID
		var more bool
		ids, more, d.err = c.differences(ctx, t, t.sets[i], maxObjects-len(d.ids))
		d.ids, d.more = append(d.ids, ids...), d.more || more
	}
	if d.err != nil {
		c.cfg.Log.Debug("replicas cannot be compared", "backend", t.own.Backend.Short(), "with", t.other.Backend.Short(), "err", d.err)
	}
	return d
}

// comparable returns an error if the pair cannot be compared at the moment.
func (c *Repairer) comparable(t *task) error {
	if err := c.cfg.Host.Lost(t.own.Backend); err != nil {
		return err
	}
	if !c.cfg.Host.Reachable(t.other.Group, anyOf(t)) {
		return foci.Errorf(foci.Unreachable, "node %s is unreachable", t.node)
	}
	// Only the hints for the other backend count. The group's other backends may be down for a long time.
	for _, a := range t.ranges {
		first, _ := a.IDs()
		hints, err := t.store.Hints().List(store.Hint{Group: t.other.Group, ID: first}, 1)
		if err != nil || len(hints) == 0 || hints[0].Group != t.other.Group {
			return err
		}
		if hints[0].ID.Prefix() <= a.Last {
			return foci.Errorf(foci.Busy, "hints for group %d must be delivered first", t.other.Group)
		}
	}
	return nil
}

// anyOf returns an arbitrary ID that both backends of the task own.
func anyOf(t *task) (id foci.ID) {
	binary.BigEndian.PutUint64(id[:], t.ranges[0].First)
	return id
}

// differences returns the differing objects of one set of groups. The more result reports whether
// further objects may differ.
func (c *Repairer) differences(ctx context.Context, t *task, set uint32, maxObjects int) (found []foci.ID, more bool, err error) {
	d := digest.NewDescent(digest.MaxDepth)
	for q := d.Next(); q != nil; q = d.Next() {
		ours, depth, err := t.store.Sums(set).Answer(digest.Live, q, t.ranges)
		if err != nil {
			return nil, false, err
		}
		theirs, err := ask[wire.SumsReply](ctx, c, &wire.Sums{Target: t.target(), Compared: wire.Compared{TokenRanges: t.ranges}, From: uint8(q.From), To: uint8(q.To), Cells: q.Cells, Set: set})
		if err == nil {
			err = d.Observe(q, min(depth, int(theirs.Depth)), ours, theirs.Sums)
		}
		if err != nil {
			return nil, false, err
		}
	}
	cells, level, more := d.Different()
	if len(cells) == 0 {
		return nil, false, nil
	}
	found, cut, err := c.objects(ctx, t, set, level, cells, maxObjects)
	return found, more || cut, err
}

// objects returns the differing objects in the given digest cells.
func (c *Repairer) objects(ctx context.Context, t *task, set uint32, level int, cells []uint32, maxObjects int) (found []foci.ID, more bool, err error) {
	q := wire.Objects{Target: t.target(), Compared: wire.Compared{TokenRanges: t.ranges}, Level: uint8(level), Cells: cells, Set: set}
	for {
		page, err := ask[wire.ObjectsReply](ctx, c, &q)
		if err != nil {
			return nil, false, err
		}
		if n := len(page.Objects); page.More && (n == 0 || bytes.Compare(page.Objects[n-1].ID[:], q.After[:]) <= 0) {
			return nil, false, foci.Errorf(foci.Protocol, "the object listing does not advance to the next page")
		}
		pairing := digest.Pair(page.Objects, maxObjects-len(found))
		last := len(page.Objects) - 1
		err = t.store.Sums(set).Objects(digest.Live, level, cells, t.ranges, q.After, func(o *wire.ObjectSum) bool {
			if page.More && bytes.Compare(o.ID[:], page.Objects[last].ID[:]) > 0 {
				return false // this object belongs to the next page
			}
			return pairing.Own(o)
		})
		if err != nil {
			return nil, false, err
		}
		found = append(found, pairing.End()...)
		if !page.More || len(found) == maxObjects {
			return found, page.More || len(found) == maxObjects, nil
		}
		q.After = page.Objects[last].ID
	}
}

func (t *task) target() wire.Target {
	return wire.Target{Epoch: t.epoch, Group: t.other.Group, Backend: t.other.Backend}
}

// ask sends a request to the other backend and checks the type of the response.
func ask[A any, PA interface {
	*A
	codec.Message
}](ctx context.Context, c *Repairer, q codec.Message) (PA, error) {
	m, err := c.cfg.Host.Call(ctx, q, timeout)
	if err != nil {
		return nil, err
	}
	a, ok := m.(PA)
	if !ok {
		return nil, foci.Errorf(foci.Protocol, "unexpected response type %T", m)
	}
	return a, nil
}

// renumberBatch limits the number of objects in one request, because each object may cost a few seeks.
const renumberBatch = 128

// renumber corrects the set numbers of differing objects on both backends, and returns the objects that had a wrong number.
//
// When an empty bucket gets other groups, its freed chunks and reference records keep their old set number. Renumbering
// them in a sweep would read the header of every chunk in the cluster. A move or an index rebuild then gives one
// replica the new number, and an ordinary repair cannot remove that difference.
func (c *Repairer) renumber(ctx context.Context, t *task, ids []foci.ID) map[foci.ID]bool {
	if c.cfg.Host.Layout().Regroup != nil {
		return nil
	}
	renumbered := map[foci.ID]bool{}
	for _, target := range []wire.Target{{Epoch: t.epoch, Group: t.own.Group, Backend: t.own.Backend}, t.target()} {
		for some := range slices.Chunk(ids, renumberBatch) {
			reply, err := ask[wire.Verdicts](ctx, c, &wire.Renumber{Target: target, IDs: some})
			if err != nil || len(reply.Yes) != len(some) { // The repairs must not depend on this step.
				c.cfg.Log.Debug("cannot check the set numbers of differing objects", "backend", target.Backend.Short(), "err", err)
				break
			}
			for i, id := range some {
				renumbered[id] = renumbered[id] || reply.Yes[i]
			}
		}
	}
	return renumbered
}

// repairAll repairs the differing objects, up to maxRepairs at a time, and returns the number
// repaired. It records the first failure in d.err.
func (c *Repairer) repairAll(ctx context.Context, t *task, d *difference) int {
	var repaired atomic.Int64
	var eg errgroup.Group
	eg.SetLimit(maxRepairs)
	renumbered := c.renumber(ctx, t, d.ids)
	for _, id := range d.ids {
		if ctx.Err() != nil {
			break
		}
		if renumbered[id] {
			repaired.Add(1)
			continue
		}
		eg.Go(func() error {
			ended := make(chan error, 1)
			c.cfg.Host.Repair(id, t.own.Group, t.other.Group, timeout, func(err error) { ended <- err })
			err := <-ended
			if err == nil {
				repaired.Add(1)
			}
			return err
		})
	}
	if err := eg.Wait(); err != nil && ctx.Err() == nil {
		d.err = foci.Errorf(foci.KindOf(err), "%d of %d objects are not repaired yet: %w", len(d.ids)-int(repaired.Load()), len(d.ids), err)
		c.cfg.Log.Warn("replicas differ", "backend", t.own.Backend.Short(), "with", t.other.Backend.Short(), "err", d.err)
	}
	return int(repaired.Load())
}
