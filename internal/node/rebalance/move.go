package rebalance

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
)

// moveTask is the copy or the merge stage of a range move.
type moveTask struct {
	stage
	f    *Filler
	w    *filling
	move *layout.Move
	cfg  rangetransfer.Config
}

// stage runs the current stage of a move.
func (f *Filler) stage(ctx context.Context, w *filling, l *layout.Snapshot, m *layout.Move) {
	t := &moveTask{f: f, w: w, move: m, cfg: configOf(l, m)}
	t.machine, t.of = rangetransfer.New(t.cfg), stageOf(m, &t.cfg)
	if t.cfg.Switched {
		t.promises = new(promiseTracker)
	}
	f.transfer(ctx, w, l, &t.stage, t)
}

func (t *moveTask) isCurrent(l *layout.Snapshot) bool {
	m := l.MoveTo(t.move.To)
	return sameStage(m, t.move) && reflect.DeepEqual(configOf(l, m), t.cfg)
}

func (t *moveTask) report(m *rangetransfer.Machine, waiting string) {
	t.w.report(t.move, cmp.Or(waiting, t.shards.waiting), cmp.Or(m.Stuck(), t.shards.stuck))
}

// copiesMuch is false for a merge stage that follows a copy stage. A move that replaces lost data has no copy stage.
func (t *moveTask) copiesMuch() bool { return t.move.Switched == 0 || t.move.Switched == t.move.Began }

func (t *moveTask) configure(l *layout.Snapshot, p *puller) bool {
	p.pace, p.history, p.sets = t.w.paceOf(t.move), t.cfg.Switched, l.SourceSets(t.move.Group, p.from.Group)
	return true
}

func (t *moveTask) pull(ctx context.Context, l *layout.Snapshot, p *puller) (int, error) {
	t.configure(l, p)
	p.rescuer = t.f.newRescuer(t.cfg.Fragments, func(o ring.Member, set uint32) bool {
		isGivenUp := t.cfg.Accepted && !t.cfg.AwaitAll && !t.f.linked(o)
		return !isGivenUp && slices.Contains(l.SourceSets(t.move.Group, o.Group), set)
	})
	return p.run(ctx)
}

func (t *moveTask) complete(ctx context.Context, l *layout.Snapshot) (*layout.Layout, error) {
	if !t.cfg.Switched {
		return l.EditMoves().SwitchMove(t.move.To)
	}
	if err := t.f.deleteGhosts(ctx, t.w, l, t.move); err != nil {
		return nil, err
	}
	if err := t.w.to.Promises().TakeOver(&t.promises.TransferTracker); err != nil {
		return nil, err
	}
	return l.EditMoves().FinishMove(t.move.To, t.w.to.Directory().Birth())
}

func configOf(l *layout.Snapshot, m *layout.Move) rangetransfer.Config {
	return rangetransfer.Config{Group: m.Group, Fragments: l.Fragments(m), Sets: l.SetsWith(m.Group), Switched: m.Switched != 0, Accepted: m.Accepted, AwaitAll: m.AwaitAll, Parts: parts}
}

// sameStage reports whether a move is still in the stage of m.
func sameStage(now, m *layout.Move) bool {
	return now != nil && now.Began == m.Began && now.Birth == m.Birth && now.Switched == m.Switched
}
