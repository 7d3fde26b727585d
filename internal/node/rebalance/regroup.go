package rebalance

import (
	"cmp"
	"context"
	"reflect"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/report"
)

// regroupTask is one backend's work in one stage of a change of groups. See package regroup.
type regroupTask struct {
	stage
	f        *Filler
	w        *filling
	change   *layout.Regroup
	cfg      rangetransfer.Config
	promised map[foci.BackendID]foci.Version // promised holds the first promise that each source has reported.
}

// regroup does a backend's work in the current stage of the layout's change of groups.
func (f *Filler) regroup(ctx context.Context, w *filling, l *layout.Snapshot, b *layout.Backend) {
	if dir := w.to.Directory(); dir.IsNew() && l.NeedsGeneration(b) {
		f.propose(ctx, w, l, func() (*layout.Layout, error) { return l.EditGroups().RecordGeneration(b.ID, dir.Birth()) })
		return
	}
	r := l.Regroup
	t := &regroupTask{f: f, w: w, change: r, cfg: regroupConfig(l, b), promised: map[foci.BackendID]foci.Version{}}
	t.machine, t.of = rangetransfer.New(t.cfg), stageOf(&layout.Move{Began: r.Since, Birth: b.Birth}, &t.cfg)
	if r.Stage == regroup.Inherit {
		t.promises = new(promiseTracker)
	}
	defer w.regrouping.Store(nil)
	f.transfer(ctx, w, l, &t.stage, t)
}

func regroupConfig(l *layout.Snapshot, b *layout.Backend) rangetransfer.Config {
	var owned []ring.Held
	for _, a := range l.Ring.Owned(ring.Member{Group: b.Group, Backend: b.ID}) {
		owned = append(owned, ring.Held{Range: ring.Range{From: a.First, To: a.Last + 1}, By: b.ID})
	}
	cfg := l.Regroup.Transfer(b.Group, l.Ring.Fragments(b.Group, owned))
	cfg.Parts = parts
	return cfg
}

func (t *regroupTask) isCurrent(l *layout.Snapshot) bool {
	b := l.Backend(t.w.to.ID())
	return l.HasRegroupWork(b) && l.MoveTo(b.ID) == nil && l.Regroup.Since == t.change.Since && reflect.DeepEqual(regroupConfig(l, b), t.cfg)
}

func (t *regroupTask) report(m *rangetransfer.Machine, waiting string) {
	stuck := cmp.Or(m.Stuck(), t.shards.stuck)
	t.w.report(nil, cmp.Or(waiting, t.shards.waiting), stuck)
	t.w.regrouping.Store(&report.GroupWork{Fraction: m.Fraction(), Stuck: stuck != ""})
}

func (t *regroupTask) copiesMuch() bool {
	return t.change.Stage != regroup.Merge && t.change.Stage != regroup.Inherit
}

func (t *regroupTask) configure(l *layout.Snapshot, p *puller) bool {
	p.sets = []uint32{l.SetOf(t.change.Bucket)}
	p.set, p.merger = p.sets[0], &merger{puller: p, layout: l, bytes: &t.w.copied.bytes}
	p.count = &t.w.copied.objects
	if t.copiesMuch() {
		p.pace = t.w.pace
	}
	return !t.isAbsent(p.from) && p.from.Backend != p.to.ID()
}

func (t *regroupTask) pull(ctx context.Context, l *layout.Snapshot, p *puller) (int, error) {
	t.configure(l, p)
	p.rescuer = t.f.newRescuer(t.cfg.Fragments, func(o ring.Member, _ uint32) bool { return !t.isAbsent(o) })
	switch {
	case t.isAbsent(p.from):
		return 0, foci.Errorf(foci.Unreachable, "the group is down")
	case p.from.Backend == p.to.ID(): // The request fails if the backend's own directory is lost or rolled back.
		_, err := p.handoffState(ctx)
		return 0, err
	case t.change.Stage == regroup.Inherit:
		return 0, t.inherit(ctx, l, p)
	case t.change.Stage == regroup.Merge: // This stage is short, so it has no rate limit.
		p.history, p.merger.serving = true, true
	}
	return p.run(ctx)
}

// isAbsent reports whether the change does not wait for a source.
func (t *regroupTask) isAbsent(o ring.Member) bool {
	return t.change.IsAbsent(o.Group, o.Backend) && !t.f.linked(o)
}

func (t *regroupTask) complete(_ context.Context, l *layout.Snapshot) (*layout.Layout, error) {
	if t.promises != nil {
		if err := t.w.to.Promises().TakeOver(&t.promises.TransferTracker); err != nil {
			return nil, err
		}
	}
	return l.EditGroups().FinishRegroupWork(t.w.to.ID())
}

// inherit adopts a source's promises, and marks local content as in doubt if a promise may have ruled it out.
//
// An inherited promise applies to all objects, and makes the backend refuse the writes that are in flight. Only the
// promises from before the step matter, so the backend uses only the first promise that each source reports.
func (t *regroupTask) inherit(ctx context.Context, l *layout.Snapshot, p *puller) error {
	state, err := p.handoffState(ctx)
	if err != nil {
		return err
	}
	if first, known := t.promised[p.from.Backend]; known {
		state.Promised = first
	}
	t.promised[p.from.Backend] = state.Promised
	if err := p.to.Promises().Inherit(state); err != nil {
		return err
	}
	if err := p.to.Adopt(l.Epoch, l.OwnedSince); err != nil { // Adopt waits for the writes that were admitted earlier.
		return err
	}
	p.promised, p.hasPromised = state.Promised, true
	return p.finishHandoff(ctx)
}
