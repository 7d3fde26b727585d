package declare

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
)

// An access decision combines several records, which cannot all change atomically. A plan therefore first changes each
// record to an intermediate value, called its meet. The meet allows only what both the old and the new value allow, and
// denies what either value denies.
//
//  1. While records move from their old values to their meets, the cluster grants no more than the old state.
//  2. While records move from their meets to their new values, the cluster grants no more than the new state.
//  3. Gateways cache the records, so the plan pauses between these phases.
//
// Most changes only narrow or only widen, and need one write. A mixed change both narrows and widens, so its meet
// briefly takes away access that both states grant. If no access decision depends on two mixed changes, the plan skips
// the meets, and makes each mixed change with one write between the two phases.

// phase orders the steps of a plan.
type phase int

const (
	preparing  phase = iota // preparing creates and protects resources, and grants nothing.
	narrowing               // narrowing takes access away, and stops jobs.
	switching               // switching makes mixed changes with one write each.
	widening                // widening grants access.
	starting                // starting sets up everything that needs the new access, such as jobs.
	expiring                // expiring sets lifecycle rules, when versioning and mirrors are in place.
	concluding              // concluding weakens protection, and removes resources that have become unused.
	moving                  // moving starts changes of groups, which keep the layout busy.
)

type action func(context.Context) error

// step is one action of a plan.
type step struct {
	phase   phase
	subject id
	run     action
}

func (p *Plan) add(when phase, e *entry, run action) {
	p.steps = append(p.steps, step{phase: when, subject: e.id, run: run})
}

// batching returns a client that collects settings instead of changing the layout for each one. A step may add one setting,
// and the later steps of the same phase and section must not depend on that setting.
func (p *Plan) batching() *client.Client { return peer.With(p.cl, peer.Options{Batch: &p.batch}) }

// runSteps runs the steps in order, except that batched settings take effect together. A batch is committed at the end
// of each phase and each section, because later steps depend on it. The creation of a bucket needs its prefix's new
// quota, and a grant needs the bucket's protection.
func (p *Plan) runSteps(ctx context.Context) error {
	var batched []id
	commit := func() error {
		subjects := slices.Compact(batched)
		batched = nil
		switch err := peer.Of(p.cl).Commit(ctx, &p.batch, p.why, peer.OptionsOf(p.cl).Watch); {
		case err == nil:
			p.hasWritten = true
			return nil
		case p.options.Direct:
			return err
		case len(subjects) == 1:
			return fmt.Errorf("%v: %w", subjects[0], err)
		default:
			return fmt.Errorf("%v and %d more: %w", subjects[0], len(subjects)-1, err)
		}
	}
	for i, s := range p.steps {
		before := p.batch.Len()
		if err := s.run(ctx); err != nil {
			if p.options.Direct { // The caller knows the name of the only resource.
				return err
			}
			// The buckets that the plan has created must not stay without their settings. The next plan repeats a failed batch.
			_ = commit()
			return fmt.Errorf("%v: %w", s.subject, err)
		}
		if p.batch.Len() > before {
			batched = append(batched, s.subject)
		}
		continues := i+1 < len(p.steps) && p.steps[i+1].phase == s.phase && p.steps[i+1].subject.noun == s.subject.noun
		if continues && p.batch.Len() < layout.MaxSettings {
			continue
		}
		if err := commit(); err != nil {
			return err
		}
	}
	return nil
}

// mixedChange is a change to a record that both narrows and widens access.
type mixedChange struct {
	entry *entry
	// class is the record's category, such as users. An access decision depends on at most one record of each class.
	class string
	// direct makes the change without a meet. The narrow and widen fields are nil if the record has no meet.
	direct, narrow, widen action
}

// changeAccess plans the change of a record on which access decisions depend. The set callback must write through the
// session that it receives.
func changeAccess[T any](
	p *Plan, e *entry, class string, old, meet, next T, set func(ctx context.Context, s *client.Session, from, to T) error,
) {
	write := func(s *client.Session, from, to T) action {
		return func(ctx context.Context) error { return set(ctx, s, from, to) }
	}
	revoking, granting := p.session, peer.With(p.session, peer.Options{Ordinary: true})
	switch {
	case equal(old, next):
	case equal(meet, next), p.options.Direct:
		p.add(narrowing, e, write(revoking, old, next))
	case equal(meet, old):
		p.add(widening, e, write(granting, old, next))
	default:
		p.mixed = append(p.mixed, mixedChange{
			entry: e, class: class,
			direct: write(revoking, old, next), narrow: write(revoking, old, meet), widen: write(granting, meet, next),
		})
	}
}

// schedule puts the steps in their final order.
func (p *Plan) schedule() {
	removals := slices.DeleteFunc(slices.Clone(p.steps), func(s step) bool { return s.phase != switching })
	p.steps = slices.DeleteFunc(p.steps, func(s step) bool { return s.phase == switching })
	interact := slices.ContainsFunc(p.mixed, func(m mixedChange) bool { return m.class != p.mixed[0].class || len(removals) > 0 })
	for _, m := range p.mixed {
		if !interact || m.narrow == nil {
			p.add(switching, m.entry, m.direct)
			continue
		}
		p.add(narrowing, m.entry, m.narrow)
		p.add(widening, m.entry, m.widen)
	}
	p.steps = append(p.steps, removals...)
	p.planBarrierRemoval()
	slices.SortStableFunc(p.steps, func(a, b step) int { return cmp.Compare(a.phase, b.phase) })
	for i := len(p.steps) - 1; i > 0 && !p.options.Direct; i-- {
		if before, after := p.steps[i-1].phase, p.steps[i].phase; before >= narrowing && before < after && after <= widening {
			p.steps = slices.Insert(p.steps, i, step{phase: before, subject: id{"waiting for", "the gateways"}, run: awaitGateways})
		}
	}
}

// awaitGateways waits until the earlier records have expired from all gateways' caches. It waits for two cache lifetimes,
// because a session is computed from cached records and is then cached too.
func awaitGateways(ctx context.Context) error {
	if !wait.For(ctx, 2*account.CacheTTL) {
		return foci.Errorf(foci.Canceled, "%w", context.Cause(ctx))
	}
	return nil
}
