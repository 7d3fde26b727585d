package rebalance

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	requestTimeout = 30 * time.Second // timeout of one request
	// unlinkedTimeout is the timeout for the first response of a node without a link. The node may be gone for
	// good, and other owners have the same data.
	unlinkedTimeout = 3 * time.Second
	maxPulls        = 4  // concurrent pulls, of up to 4 MiB each
	idsPerPull      = 64 // objects per pull, and per outline request
	minIDsPerPull   = 8

	// headerCost is the number of bytes that the rate limit charges for each object on top of its content.
	headerCost = 512

	// topLevel is the tree level at which a comparison is split into parts, each small enough to find
	// all its differences. A single comparison of the whole tree would stop at its limit, at the same
	// objects every time.
	topLevel = 12
	topCells = digest.MaxRequestCells >> (digest.MaxDepth - topLevel) // cells per part
)

// puller copies token ranges from a source backend (from) to a local backend (to).
type puller struct {
	cfg    *Config
	pace   *pace.Task
	to     *store.Backend
	group  foci.Group // group is the local backend's group.
	from   ring.Member
	epoch  foci.Epoch
	ranges []ring.TokenRange
	wait   time.Duration // request timeout; requestTimeout after the first response
	sets   []uint32      // group sets that contain both groups; see [layout.Snapshot.SharedSets]
	set    uint32        // the set that is being compared
	depth  int           // depth of the shallower digest tree, once known
	// history makes the puller also fetch earlier versions, which digest sums do not cover.
	history     bool
	promises    *promiseTracker       // nil in the copy stage, while the old owner is still in quorum
	promised    foci.Version          // the compare-and-set promise that the source reported in its first response
	hasPromised bool                  // hasPromised reports whether the promised field has been set.
	unreadable  atomic.Pointer[error] // error of the first object that the source cannot read, or nil
	moved       atomic.Int64          // number of objects that received new records
	count       *atomic.Int64
	merger      *merger  // merger is nil in a range move.
	rescuer     *rescuer // rescuer is nil in a prefill, which leaves damaged records to the pull.
}

// run pulls the ranges and returns the number of objects that received new records. If err is nil,
// the local backend has everything that the source had when run began. If err is Corrupt, it has
// everything except the objects that the source cannot read.
func (p *puller) run(ctx context.Context) (moved int, err error) {
	for i := 0; i < len(p.sets) && err == nil; i++ {
		p.set = p.sets[i]
		err = p.differing(ctx, func(level int, cells []uint32) error { return p.pullCells(ctx, level, cells) })
		if err == nil && p.history {
			err = p.pullHistory(ctx)
		}
	}
	if err == nil && p.promises != nil {
		err = p.finishHandoff(ctx)
	}
	if bad := p.unreadable.Load(); err == nil && bad != nil {
		err = *bad
	}
	return int(p.moved.Load()), err
}

// differing invokes the callback with batches of the cells whose sums differ.
func (p *puller) differing(ctx context.Context, found func(level int, cells []uint32) error) error {
	cells, level, err := p.descend(ctx, descentInto(p.ranges))
	for len(cells) > 0 && err == nil {
		n := min(len(cells), topCells)
		var leaves []uint32
		var depth int
		leaves, depth, err = p.descend(ctx, digest.NewDescentFrom(level, cells[:n], p.depth))
		if err == nil && len(leaves) > 0 {
			err = found(depth, leaves)
		}
		cells = cells[n:]
	}
	return err
}

// descentInto starts a comparison directly at the cells that cover ranges, if there are few of them,
// because each level costs a round trip. The starting level is shallow enough that the first
// request fits every digest tree.
func descentInto(ranges []ring.TokenRange) *digest.Descent {
	const level, few = digest.MinDepth - 4, 16
	var cells []uint32
	for _, a := range ranges { // ascending
		for c := uint32(a.First >> (64 - level)); c <= uint32(a.Last>>(64-level)); c++ {
			if n := len(cells); n == 0 || cells[n-1] != c {
				cells = append(cells, c)
			}
			if len(cells) > few {
				return digest.NewDescent(topLevel)
			}
		}
	}
	return digest.NewDescentFrom(level, cells, topLevel)
}

// descend finds the cells whose sums differ.
func (p *puller) descend(ctx context.Context, d *digest.Descent) (cells []uint32, level int, err error) {
	for q := d.Next(); q != nil; q = d.Next() {
		ours, depth, err := p.localSums(ctx, q)
		if err != nil {
			return nil, 0, err
		}
		theirs, _, err := ask[wire.SumsReply](ctx, p, &wire.Sums{Target: p.target(), Compared: p.compared(), From: uint8(q.From), To: uint8(q.To), Cells: q.Cells, Set: p.set})
		if err == nil {
			err = p.to.Watermarks().RaiseRanges(p.ranges, theirs.Watermark)
		}
		if err == nil && p.merger == nil { // A change of groups inherits promises in a stage of its own.
			err = p.to.Promises().Inherit(&theirs.HandoffState)
		}
		if err == nil && theirs.KeepsHistory {
			err = p.to.Directory().KeepHistory()
		}
		if err == nil && !p.hasPromised {
			p.promised, p.hasPromised = theirs.Promised, true
		}
		if err == nil {
			p.wait = requestTimeout
			p.depth = min(depth, int(theirs.Depth))
			err = d.Observe(q, p.depth, ours, theirs.Sums)
		}
		if err != nil {
			return nil, 0, err
		}
	}
	cells, level, more := d.Different()
	if more {
		err = foci.Errorf(foci.Internal, "more than %d digest cells differ in one part of a replica comparison", digest.MaxRequestCells)
	}
	return cells, level, err
}

// localSums returns the local backend's sums. It waits while they are rebuilt from the index after a
// crash.
func (p *puller) localSums(ctx context.Context, q *digest.Request) (sums []record.Sum, depth int, err error) {
	for {
		sums, depth, err = p.to.Sums(p.set).Answer(digest.All, q, p.ranges)
		var e *foci.Error
		if !errors.As(err, &e) || e.Kind != foci.Busy {
			return sums, depth, err
		}
		if err := pause(ctx, e.RetryAfter); err != nil {
			return nil, 0, err
		}
	}
}

// pullCells pulls the objects in the given cells for which the source has more or different records.
func (p *puller) pullCells(ctx context.Context, level int, cells []uint32) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(maxPulls)
	err := p.lacking(ctx, level, cells, false, func(ids []foci.ID) {
		batchSize := min(idsPerPull, max(minIDsPerPull, len(ids)/maxPulls)) // spread even a few large objects over several pulls
		for len(ids) > 0 {
			n := min(len(ids), batchSize)
			some := ids[:n]
			eg.Go(func() error { return p.pull(ctx, some) })
			ids = ids[n:]
		}
	})
	if pulled := eg.Wait(); pulled != nil {
		return pulled // this error also canceled the search
	}
	return err
}

// lacking invokes the callback, one page at a time, with the objects for which the source may have
// records that are missing locally. If bothWays is true, it also includes the objects for which the
// source lacks records.
func (p *puller) lacking(ctx context.Context, level int, cells []uint32, bothWays bool, found func([]foci.ID)) error {
	q := wire.Objects{Target: p.target(), Compared: p.compared(), Level: uint8(level), Cells: cells, Set: p.set}
	for {
		page, _, err := ask[wire.ObjectsReply](ctx, p, &q)
		if err != nil {
			return err
		}
		last := foci.ID{}
		if n := len(page.Objects); n > 0 {
			last = page.Objects[n-1].ID
		}
		if page.More && bytes.Compare(last[:], q.After[:]) <= 0 {
			return foci.Errorf(foci.Protocol, "the object listing does not advance to the next page")
		}
		pairing := digest.PairLacking(page.Objects)
		if bothWays {
			pairing = digest.Pair(page.Objects, math.MaxInt)
		}
		err = p.to.Sums(p.set).Objects(digest.All, level, cells, p.ranges, q.After, func(o *wire.ObjectSum) bool {
			return (bothWays && !page.More || bytes.Compare(o.ID[:], last[:]) <= 0) && pairing.Own(o)
		})
		if err != nil {
			return err
		}
		found(pairing.End())
		if !page.More {
			return nil
		}
		q.After = last
	}
}

// pull fetches and stores the logs of the given objects.
func (p *puller) pull(ctx context.Context, ids []foci.ID) error {
	if p.merger != nil {
		return p.merger.pullMissing(ctx, ids)
	}
	return p.pullLogs(ctx, ids, foci.Version{}, nil)
}

// pullLogs fetches and stores logs. The first log starts at the version in the "from" argument. If the "until" argument
// has a version for an object, pullLogs skips the pages that start at or above that version.
func (p *puller) pullLogs(ctx context.Context, ids []foci.ID, from foci.Version, until map[foci.ID]foci.Version) error {
	q := wire.Pull{Target: p.target(), IDs: ids, From: from, For: p.group, LossMarkers: p.rescuer != nil}
	for len(q.IDs) > 0 {
		reply, body, err := ask[wire.Pulled](ctx, p, &q)
		if p.skips(q.IDs[0], err) {
			q.IDs, q.From = q.IDs[1:], foci.Version{}
			continue
		}
		if err != nil {
			return err
		}
		if len(reply.Logs) == 0 || len(reply.Logs) > len(q.IDs) {
			return foci.Errorf(foci.Protocol, "the response has %d logs for %d objects", len(reply.Logs), len(q.IDs))
		}
		if err := p.store(ctx, q.IDs, reply, body); err != nil {
			return err
		}
		q.From = foci.Version{}
		last := reply.Logs[len(reply.Logs)-1]
		q.IDs = q.IDs[len(reply.Logs)-1:]
		if !last.More {
			q.IDs = q.IDs[1:]
		} else if n := len(last.Entries); n == 0 {
			return foci.Errorf(foci.Protocol, "the object's log does not advance to the next page")
		} else {
			q.From = last.Entries[n-1].Version.Next()
			if end, bounded := until[q.IDs[0]]; bounded && !q.From.Less(end) {
				q.IDs, q.From = q.IDs[1:], foci.Version{}
			}
		}
		if err := p.pace.Charge(ctx, int64(len(body)+headerCost*len(reply.Logs))); err != nil {
			return err
		}
	}
	return nil
}

func (p *puller) target() wire.Target {
	return wire.Target{Epoch: p.epoch, Group: p.from.Group, Backend: p.from.Backend}
}

func (p *puller) compared() wire.Compared { return wire.Compared{TokenRanges: p.ranges, Removed: true} }

// ask sends a request to the source and checks the type of the response.
func ask[A any, PA interface {
	*A
	codec.Message
}](ctx context.Context, p *puller, q codec.Message) (PA, []byte, error) {
	m, body, err := p.cfg.Host.Call(ctx, q, p.wait)
	if err != nil {
		return nil, nil, err
	}
	a, ok := m.(PA)
	if !ok {
		return nil, nil, foci.Errorf(foci.Protocol, "unexpected response type %T", m)
	}
	return a, body, nil
}
