package node

import (
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/storage/store"
)

// task returns the named status report. If the start argument is true and the report is about a
// background task (scrub, compaction or repair), that task is started first.
func (n *Node) task(name string, start bool) (any, error) {
	if after, is := strings.CutPrefix(name, status.AskEvents); is {
		ns, err := strconv.ParseInt(after, 10, 64)
		if err != nil {
			return nil, foci.Errorf(foci.Invalid, "events after %.40q: want nanoseconds since 1970", after)
		}
		return n.cfg.Events.Since(time.Unix(0, ns)), nil
	}
	switch name {
	case status.AskScrub:
		return n.scrubs(start), nil
	case status.AskCompact:
		return n.compactions(start), nil
	case status.AskLayout:
		return n.describeLayout()
	case status.AskRepair:
		if start {
			n.repairer.Ask()
		}
		return n.repairer.Status(), nil
	}
	return nil, foci.Errorf(foci.Invalid, "%.80q is not a node task", name)
}

// SetRates changes the ScrubRate, FillRate and CompactRate limits, including for work in progress.
func (n *Node) SetRates(scrub, fill, compact int64) {
	n.rates.scrub.Store(scrub)
	n.rates.fill.Store(fill)
	n.rates.compact.Store(compact)
	for _, b := range n.served.backends() {
		b.SetRates(scrub, compact)
	}
}

// own calls f for each backend of the layout that this node serves.
func (n *Node) own(f func(*layout.Backend, *store.Backend)) {
	l := n.layout.Load()
	if l == nil {
		return
	}
	for _, lb := range l.BackendsOf(n.id.Node) {
		if b := n.served.find(lb.ID); b.Backend != nil {
			f(lb, b.Backend)
		}
	}
}

// ownTrusted is like own, but skips backends whose disk is hung. It does nothing while the node's
// layout may have diverged, because data that looks misplaced under a wrong layout may be the only
// copy.
func (n *Node) ownTrusted(f func(*layout.Backend, *store.Backend)) {
	if n.divergence() != nil {
		return
	}
	n.own(func(lb *layout.Backend, b *store.Backend) {
		if n.diskOf(b).Refusal() == nil {
			f(lb, b)
		}
	})
}

// run calls f for each served backend. If the start argument is true, run first starts the task on
// the backend. If that fails, f receives the error text as its last argument.
func (n *Node) run(start bool, task func(*store.Backend) error, f func(lb *layout.Backend, b *store.Backend, why string)) {
	n.own(func(lb *layout.Backend, b *store.Backend) {
		var why string
		if start {
			err := n.diskOf(b).Refusal()
			if err == nil {
				err = task(b)
			}
			if err != nil {
				why = err.Error()
			}
		}
		f(lb, b, why)
	})
}

// scrubs describes the scrub of each backend.
func (n *Node) scrubs(start bool) []status.Scrub {
	all := []status.Scrub{}
	request := func(b *store.Backend) error { return b.Integrity().RequestScrub() }
	n.run(start, request, func(lb *layout.Backend, b *store.Backend, why string) {
		s := scrubOf(b)
		s.Backend, s.Group, s.Dir, s.Error = lb.ID, lb.Group, n.served.find(lb.ID).dir, why
		all = append(all, s)
	})
	return all
}

// compactions describes the compaction of each backend.
func (n *Node) compactions(start bool) []status.Compaction {
	all := []status.Compaction{}
	request := func(b *store.Backend) error { return b.Compaction().Request() }
	n.run(start, request, func(lb *layout.Backend, b *store.Backend, why string) {
		c := b.Compaction().Stats()
		segments := n.served.find(lb.ID).stats().Segments
		all = append(all, status.Compaction{
			Backend: lb.ID, Group: lb.Group, Dir: n.served.find(lb.ID).dir, Error: why,
			Asked: c.Asked, Ended: moment(time.Duration(c.Ended)), Segment: c.Running, Paused: c.Paused, Segments: segments, Log: c.Log, Live: c.Live,
			Copied: c.Copied, Freed: c.Freed, Removed: c.Removed, Dropped: c.Dropped, Left: c.Left, Why: c.Why,
		})
	})
	return all
}

func scrubOf(b *store.Backend) status.Scrub {
	st := b.Integrity().ScrubStatus()
	s := status.Scrub{
		Pass: st.Pass, Phase: st.Phase.String(), Asked: st.Wanted, Began: moment(st.Began), Ended: moment(st.Ended), Next: moment(st.Next),
		Done: st.Done, Total: st.Total, Records: st.Records, Found: st.State.Bad, Limit: st.Limit, Late: st.Late,
		IndexWrong: st.Wrong, Bad: make([]status.BadRecord, len(st.Bad)), MoreBad: st.Over,
	}
	for i := range st.Bad {
		r := &st.Bad[i]
		s.Bad[i] = status.BadRecord{Segment: r.Segment, Offset: r.Offset, Seen: moment(time.Duration(r.Seen))}
		if r.ID != (foci.ID{}) {
			s.Bad[i].ID, s.Bad[i].Version = r.ID.String(), r.Version.String()
		}
	}
	return s
}

// moment converts a duration since the Unix epoch to a time. Zero becomes the zero time.
func moment(since time.Duration) time.Time {
	if since == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(since)).UTC()
}
