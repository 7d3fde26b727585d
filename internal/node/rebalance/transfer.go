package rebalance

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/pace"
)

// task is one stage of a range move or of a change of groups. [Filler.transfer] runs it.
type task interface {
	// isCurrent reports whether layout l still has the task, with the same sources. If not, the progress
	// so far is invalid, because the former sources may have dropped some of the data.
	isCurrent(l *layout.Snapshot) bool
	// report publishes the progress. The waiting argument says what the task is waiting for, or is empty.
	report(m *rangetransfer.Machine, waiting string)
	// copiesMuch reports whether the stage may have to copy most of the data, so that its pulls need prefills.
	copiesMuch() bool
	// configure prepares a puller for one source. It returns false if the task copies nothing from that source.
	configure(l *layout.Snapshot, p *puller) bool
	// pull configures a puller for one source, and runs it. The results are those of [puller.run].
	pull(ctx context.Context, l *layout.Snapshot, p *puller) (moved int, err error)
	// complete does the work that follows the last pull, and returns the layout that ends the task.
	complete(ctx context.Context, l *layout.Snapshot) (*layout.Layout, error)
}

// transfer runs a task that was planned under layout l. It returns when the layout has ended or replaced
// the task, or when the backend needs a sweep.
func (f *Filler) transfer(ctx context.Context, w *filling, l *layout.Snapshot, at *stage, t task) {
	f.resume(w, at)
	began, regrouped := time.Now(), l.Regrouped
	w.stageBegan = began
	wanted := func(now *layout.Snapshot) bool { return now.Regrouped == regrouped && t.isCurrent(now) }
	for ctx.Err() == nil {
		if now := f.cfg.Host.Layout(); now.Epoch != l.Epoch {
			if !wanted(now) {
				return
			}
			l = now
		}
		step := at.machine.Next(time.Since(began))
		t.report(at.machine, step.Why)
		switch step.Do {
		case rangetransfer.Pull:
			run := func(ctx context.Context) (int, error) { return f.pullStep(ctx, w, l, at, t, step) }
			moved, err := f.pull(ctx, w, step.From, run, func() bool { return wanted(f.cfg.Host.Layout()) })
			at.machine.Pulled(time.Since(began), moved, err)
			f.cfg.Log.Debug("a pull from a source backend has ended", "backend", w.to.ID().Short(), "from", step.From.Backend.Short(), "objects", moved, "progress", at.machine.Status(), "err", err)
			if err == nil {
				f.checkpoint(w, at, false)
			}
		case rangetransfer.Switch, rangetransfer.Finish:
			if f.rebuildShards(ctx, w, l, at, l.MoveTo(w.to.ID()), func() bool { return wanted(f.cfg.Host.Layout()) }) {
				f.propose(ctx, w, l, func() (*layout.Layout, error) { return t.complete(ctx, l) })
			}
		case rangetransfer.Wait:
			w.pause(ctx, step.After)
		}
	}
}

// pullStep runs the prefills that are due, and then the pull of a step. Its results are those of [puller.run].
func (f *Filler) pullStep(ctx context.Context, w *filling, l *layout.Snapshot, at *stage, t task, step rangetransfer.Step) (int, error) {
	prefilled, err := f.prefill(ctx, w, l, at, t, step.From)
	if err != nil {
		return prefilled, err
	}
	p := f.newPuller(w, l, step.From, step.TokenRanges)
	p.promises = at.promises
	if at.promises != nil && len(at.promises.Promised) > 0 {
		f.checkpoint(w, at, true)
	}
	moved, err := t.pull(ctx, l, p)
	return prefilled + moved, err
}

// newPuller returns a puller that a task still has to configure.
func (f *Filler) newPuller(w *filling, l *layout.Snapshot, from ring.Member, ranges []ring.TokenRange) *puller {
	m := l.MoveTo(w.to.ID())
	wait := f.pullTimeout(m, from, time.Since(w.stageBegan))
	if isDispensable(l, m, from, ranges) {
		wait = givenUpTimeout
	}
	return &puller{
		cfg: &f.cfg, to: w.to, group: l.Backend(w.to.ID()).Group, from: from, epoch: l.Epoch, ranges: ranges,
		count: &w.moved, wait: wait,
		pace: w.to.Device().NewTask(pace.Restore, nil), // A stage that copies much data replaces this pacing task.
	}
}

// pull runs a pull and cancels it in two cases. The first is a layout change that makes the pull unnecessary. Without
// that cancellation, an owner that has also lost its data could stay busy for a long time. The second is that the link
// to the owner stays down; other owners may have the same data, and one pull covers only a small part. An owner that
// never had a link is reached through relays.
func (f *Filler) pull(ctx context.Context, w *filling, from ring.Member, run func(context.Context) (int, error), wanted func() bool) (moved int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	misses, hadLink := 0, f.linked(from)
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-w.woken:
				if !wanted() {
					cancel(nil)
				}
			case <-time.After(unlinkedTimeout / maxLinkMisses):
				if f.linked(from) {
					misses, hadLink = 0, true
				} else if misses++; hadLink && misses >= maxLinkMisses {
					cancel(errLinkDown)
				}
			}
		}
	})
	moved, err = run(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errLinkDown) {
		err = errLinkDown
	}
	return moved, err
}

// maxLinkMisses is the number of consecutive checks without a link after which a pull is canceled.
const maxLinkMisses = 6

var errLinkDown = foci.Errorf(foci.Unreachable, "there was no link to the source backend's node for %v", unlinkedTimeout)

// timeoutFor returns the timeout for an old owner's first response. It is short for an owner
// without a link, which may be gone for good.
func (f *Filler) timeoutFor(o ring.Member) time.Duration {
	if !f.linked(o) {
		return unlinkedTimeout
	}
	return requestTimeout
}

// The short givenUpTimeout applies to an old owner if the owner has no link and healing has given up on it. It applies
// only for the period hastyFor after the start of a stage. The first retries follow each other within seconds, so
// waiting for unlinkedTimeout each time would leave no time for the other owners.
const (
	givenUpTimeout = 100 * time.Millisecond
	hastyFor       = 30 * time.Second
)

// pullTimeout is like timeoutFor, but for a pull, which the machine retries. A move with accepted loss never uses
// givenUpTimeout, because that move counts an owner as lost after several failures.
func (f *Filler) pullTimeout(m *layout.Move, o ring.Member, stageAge time.Duration) time.Duration {
	v := f.cfg.Host.Layout().VacancyOf(o.Backend)
	isGivenUp := v != nil && v.State == layout.Draining && !f.linked(o)
	if isGivenUp && m != nil && !m.Accepted && stageAge < hastyFor {
		return givenUpTimeout
	}
	return f.timeoutFor(o)
}

// isDispensable reports whether an old owner is itself merging the ranges, and the move can finish without it. Such an owner
// is busy until its merge ends. Backends that are refilled together would otherwise spend all their time waiting for each other.
func isDispensable(l *layout.Snapshot, m *layout.Move, o ring.Member, ranges []ring.TokenRange) bool {
	return m != nil && !m.Accepted && !l.InSync(o.Backend, ranges) && l.HasEnoughSources(m, l.InSync)
}

// linked reports whether the link to an old owner's node is up.
func (f *Filler) linked(o ring.Member) bool { return isLinked(f.cfg.Host, o) }

func isLinked(h Host, o ring.Member) bool {
	b := h.Layout().Backend(o.Backend)
	return b != nil && h.Linked(b.Node)
}

// linkedFirst moves the old owners that have a link to the front, and returns their number. A request to any of the
// remaining owners may last until its timeout, so callers ask those owners only if the linked owners do not suffice. An
// owner that is being refilled is treated like an owner without a link.
func linkedFirst(h Host, owners []ring.Member) (ordered []ring.Member, linked int) {
	var others []ring.Member
	for _, o := range owners {
		if m := h.Layout().MoveTo(o.Backend); isLinked(h, o) && (m == nil || m.Birth.IsZero()) {
			ordered = append(ordered, o)
		} else {
			others = append(others, o)
		}
	}
	return append(ordered, others...), len(ordered)
}

// propose commits the next layout. After a failure it pauses, because another layout may already
// have been committed.
func (f *Filler) propose(ctx context.Context, w *filling, now *layout.Snapshot, next func() (*layout.Layout, error)) {
	l, err := next()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
		defer cancel()
		err = f.cfg.Host.Propose(ctx, l)
	}
	if err != nil {
		why := "cannot commit the next layout: " + err.Error()
		e, ok := errors.AsType[*foci.Error](err)
		if ok && e.Kind == foci.Busy { // The report already names the disk, which the error names by its backend.
			why = (&foci.Error{Kind: e.Kind, Msg: e.Msg, Fix: e.Fix, Command: e.Command}).Error()
		}
		w.why.Store(&why)
		if ok && e.Kind == foci.Denied && w.regrouping.Load() != nil { // Compliance retention forbids the next step.
			w.regrouping.Store(&report.GroupWork{Fraction: 1, Stuck: true, Forbidden: e.Where + ": " + e.Msg})
		}
		f.cfg.Log.Debug("cannot commit the next layout of a move yet", "backend", w.to.ID().Short(), "epoch", now.Epoch, "err", err)
		w.pause(ctx, proposeRetry)
	}
}
