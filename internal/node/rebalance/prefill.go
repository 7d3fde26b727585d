package rebalance

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A prefill copies records in the order of an old owner's log, so that the owner's disk does not seek. It has these steps:
//
//  1. The owner lists its records with their positions. It scans its index in the order of the IDs, and the backend
//     looks the records up in the same order.
//  2. The backend sorts the records that it lacks by position; see [rangetransfer.Window].
//  3. The backend requests those records by position, and stores them in large batches.
//
// These invariants make a prefill safe:
//
//  1. The pulls that follow decide whether a transfer is complete. A prefill may skip any record.
//  2. Each record was in the owner's index at some time during this stage, so a pull at that time could have stored it.
//     No tombstone is destroyed during a transfer, so the pulls bring every later deletion.
//  3. A record below the owner's base is stored only after that base or a newer base has been stored. An interrupted
//     prefill therefore never leaves replaced or deleted content as the object's content.
//
// A prefill saves no position. After a restart, step 1 skips the records that the backend has.

const (
	// windowRecords is the number of missing records, of 32 bytes each, that a backend sorts at a time. Each window
	// costs a scan of the old owners' indexes.
	windowRecords = 4 << 20
	// minRequestBytes is the payload of a request while the backend takes small steps.
	minRequestBytes = 1 << 20
	// maxFetches limits the responses, of up to 8 MiB each, that a backend awaits or holds for all its sources together.
	maxFetches = 8
)

// prefill runs the prefills that are due before a pull from the given old owner. It returns the number of objects that
// are new to the backend, and the error of that owner's prefill.
func (f *Filler) prefill(ctx context.Context, w *filling, l *layout.Snapshot, at *stage, t task, from ring.Member) (int, error) {
	if !t.copiesMuch() {
		return 0, nil
	}
	plans := at.machine.BeginPrefill()
	if len(plans) == 0 {
		return 0, nil
	}
	f.checkpoint(w, at, false)
	sharers := 1 // The backends of a disk share the memory for windows.
	if b := l.Backend(w.to.ID()); b != nil {
		sharers = len(l.BackendsOn(b.DiskID()))
	}
	round := newPrefillRound(f.windowRecords / sharers / len(plans))
	saveOnce := sync.OnceFunc(func() { f.checkpoint(w, at, false) })
	round.advanced = func(copied float64) {
		at.machine.PrefillsAdvanced(plans, copied)
		t.report(at.machine, "")
		saveOnce()
	}
	for _, plan := range plans {
		p := f.newPuller(w, l, plan.From, plan.TokenRanges)
		if t.configure(l, p) {
			round.sources = append(round.sources, &prefiller{puller: p, wantsHistory: plan.History, round: round})
		}
	}
	moved := round.run(ctx)
	var failed error
	for _, s := range round.sources {
		f.cfg.Log.Debug("a prefill from a source backend has ended", "backend", w.to.ID().Short(), "from", s.from.Backend.Short(), "err", s.err)
		if s.err == nil {
			at.machine.Prefilled(s.from)
		} else if s.from == from {
			failed = s.err
		}
	}
	if failed == nil && moved > 0 {
		at.machine.SizePulls(w.to.Stats().Objects)
	}
	return moved, failed
}

// prefillRound is the concurrent prefills from the backends of one group.
type prefillRound struct {
	sources  []*prefiller
	capacity int           // capacity is the size of each source's window.
	expected atomic.Int64  // expected estimates the number of missing content records.
	fetches  chan struct{} // fetches has an element for each request whose records have not reached the writer.
	// advanced is called after each batch that has added records, with the share of the expected records that are stored.
	advanced func(copied float64)
}

func newPrefillRound(capacity int) *prefillRound {
	return &prefillRound{capacity: capacity, fetches: make(chan struct{}, maxFetches)}
}

// run copies the content and then the history, and sets the error of each source. It returns the number of new objects.
func (r *prefillRound) run(ctx context.Context) (moved int) {
	for _, history := range []bool{false, true} {
		sources := slices.DeleteFunc(slices.Clone(r.sources), func(s *prefiller) bool { return s.err != nil || history && !s.wantsHistory })
		if len(sources) > 0 {
			moved += r.sweep(ctx, sources, history)
		}
	}
	return moved
}

// sweep copies either the content or the history from the given sources, and returns the number of new objects.
func (r *prefillRound) sweep(ctx context.Context, sources []*prefiller, history bool) int {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fetched := make(chan []fetchedRecord, 1)
	var reading sync.WaitGroup
	for _, s := range sources {
		reading.Go(func() { s.err = s.sweep(ctx, rangetransfer.NewWindow(r.capacity), history, fetched) })
	}
	go func() {
		reading.Wait()
		close(fetched)
	}()
	w := batchWriter{puller: sources[0].puller, advanced: func(records int) {
		r.advanced(float64(records) / float64(max(r.expected.Load(), 1)))
	}}
	if err := w.run(ctx, fetched); err != nil {
		cancel()
		for range fetched { // Wait for the sources.
		}
		for _, s := range sources {
			s.err = err
		}
	}
	return w.moved
}

// prefiller reads from one old owner.
type prefiller struct {
	*puller
	wantsHistory bool
	round        *prefillRound
	lastMissing  foci.ID // lastMissing is the object of the record that was last added to a window.
	err          error
}

// sweep sends the missing content or history to the out channel, in the order of the source's log.
func (p *prefiller) sweep(ctx context.Context, w *rangetransfer.Window, history bool, out chan<- []fetchedRecord) (err error) {
	q := wire.Places{Target: p.target(), Compared: p.compared(), Sets: p.sets, For: p.group, History: history}
	if !history {
		q.Sets, err = p.differingSets(ctx)
	}
	for more := len(q.Sets) > 0; more && err == nil; more = w.Advance() {
		if err := p.list(ctx, q, w); err != nil {
			return err
		}
		if w.From == 0 && !history {
			p.round.expected.Add(int64(w.Estimate()))
		}
		err = p.fetchAll(ctx, w.Sorted(), out)
	}
	return err
}

// differingSets returns the group sets whose sums differ. Like every comparison, it adopts the source's watermark and
// the source's rule for history. The backend must have both before it stores the first record.
func (p *prefiller) differingSets(ctx context.Context) (sets []uint32, err error) {
	for _, p.set = range p.sets {
		cells, _, err := p.descend(ctx, descentInto(p.ranges))
		if err != nil {
			return nil, err
		}
		if len(cells) > 0 {
			sets = append(sets, p.set)
		}
	}
	return sets, nil
}

// list fills the window with the records that the backend lacks.
func (p *prefiller) list(ctx context.Context, q wire.Places, w *rangetransfer.Window) error {
	for {
		q.From, q.To = w.From, w.To
		page, _, err := ask[wire.PlacesReply](ctx, p.puller, &q)
		if err == nil {
			err = p.addMissing(ctx, &q, page.Places, w)
		}
		if err != nil || !page.More {
			return err
		}
		if order := bytes.Compare(page.Next.ID[:], q.Start.ID[:]); order < 0 || order == 0 && !q.Start.Version.Less(page.Next.Version) {
			return foci.Errorf(foci.Protocol, "the listing of positions does not advance to the next page")
		}
		q.Start = page.Next
		if !w.EndPage(int(page.Rows), rangetransfer.Listed(p.ranges, page.Next.ID.Prefix())) {
			return nil
		}
	}
}

// addMissing adds the records of the page for request q to the window, unless the backend has them.
func (p *prefiller) addMissing(ctx context.Context, q *wire.Places, places []wire.Place, w *rangetransfer.Window) error {
	turns := p.pace.Loop(ctx.Done())
	defer turns.Release()
	for i := range places {
		if !turns.Next(0) {
			return context.Cause(ctx)
		}
		place := &places[i]
		state, holds, err := p.to.Holding(&place.RecordKey)
		if err != nil {
			return err
		}
		if holds || q.History && state.Base.Less(place.Base) {
			continue
		}
		w.Add(rangetransfer.Missing{Extent: place.Extent, IsNew: place.ID != p.lastMissing && state.Newest.IsZero()})
		p.lastMissing = place.ID
	}
	return nil
}

// fetchAll sends the given records to the out channel, in order. It keeps two requests in flight, so that the source
// reads the next records while it sends the previous ones.
func (p *prefiller) fetchAll(ctx context.Context, missing []rangetransfer.Missing, out chan<- []fetchedRecord) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(2)
	previous := make(chan struct{})
	close(previous)
	for len(missing) > 0 && ctx.Err() == nil {
		select { // Requests acquire their slots in order, so no request holds a slot that an earlier request needs.
		case p.round.fetches <- struct{}{}:
		case <-ctx.Done():
			continue
		}
		n := rangetransfer.Request(missing, max(p.pace.StepBytes(), minRequestBytes))
		some, turn, sent := missing[:n], previous, make(chan struct{})
		eg.Go(func() error {
			defer close(sent)
			records, err := p.fetch(ctx, some)
			<-turn
			out <- records
			<-p.round.fetches
			return err
		})
		missing, previous = missing[n:], sent
	}
	canceled := context.Cause(ctx)
	return cmp.Or(eg.Wait(), canceled)
}

// fetch requests records that fit into one request, and returns those that the source can read.
func (p *prefiller) fetch(ctx context.Context, missing []rangetransfer.Missing) (records []fetchedRecord, err error) {
	for len(missing) > 0 {
		q := wire.PullAt{Target: p.target(), For: p.group, Extents: make([]wire.Extent, len(missing))}
		for i := range missing {
			q.Extents[i] = missing[i].Extent
		}
		reply, body, err := ask[wire.PulledAt](ctx, p.puller, &q)
		if err != nil {
			return records, err
		}
		if len(reply.Records) == 0 || len(reply.Records) > len(missing) {
			return records, foci.Errorf(foci.Protocol, "the response has %d records for %d positions", len(reply.Records), len(missing))
		}
		for i, r := range reply.Records {
			if r == nil {
				continue
			}
			if int(r.Length) > len(body) || r.ID.Prefix() != missing[i].Prefix {
				return records, foci.Errorf(foci.Protocol, "the response does not have the requested record of object %s", r.ID.Short())
			}
			r.Payload, body = body[:r.Length:r.Length], body[r.Length:]
			if r.Check() == nil && !r.Shard.Form.IsLossMarker() { // The pull reports an invalid record.
				s := p.storeOf(r)
				s.Checked = true
				records = append(records, fetchedRecord{store: s, isNew: missing[i].IsNew})
			}
		}
		missing = missing[len(reply.Records):]
	}
	return records, nil
}
