package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// sweep drops the records that remain from a group's earlier membership. The node has just switched from the layout
// of epoch before. The sweep at the end of a change is often skipped, because in production it may not finish
// before the next change begins.
func (n *node) sweep(before foci.Epoch) {
	l := n.layouts[n.epoch]
	for tokenRange := range ranges {
		g, due := l.groupOf(n.at, tokenRange), before < l.regrouped
		for _, m := range l.moves {
			if m.tokenRange == tokenRange && (m.to == n.at || m.from == n.at) {
				// Unlike a real backend, a node may come from another group.
				g, due = m.group, due || m.to == n.at && m.from != m.to && before < m.began
			}
		}
		switch {
		case g == 0, n.mutant == LeftoversKept, n.mutant == JoinerUnswept && l.regroup != nil:
		case due && !l.retains(g) && (l.regroup != nil || n.Chance(0.5)),
			n.mutant == LeaverSwept && l.retains(g) && !slices.Contains(l.set, g):
			n.Regroup.Swept += n.disk.dropRecords(tokenRange)
		}
	}
}

// isOld reports whether the client simulates release 0.4.0, which does not know that a set can be unsettled.
func (c *client) isOld() bool { return c.regroups && !c.codes && c.number%2 == 1 && c.host == nil }

// handleOld serves a request from a client of release 0.4.0. While the set is unsettled, the replica keeps
// the client from concluding that every proposer has seen a record which half of the groups hold.
func (n *node) handleOld(m wire.Aimed, reply func(quorum.Answer)) {
	if f, ok := m.(*wire.Fetch); ok && n.mayListForced(f) {
		reply(n.refuseOld())
		return
	}
	stepped := n.layouts[m.Aim().Epoch].unsettled() // A node whose layout has another value refuses the request.
	if stepped == 0 || n.mutant == OldClientTrusted {
		n.handle(m, reply)
		return
	}
	if s, ok := m.(*wire.Store); ok && s.Group != stepped {
		s.Held = false
	}
	n.handle(m, func(a quorum.Answer) {
		if reportsDoubt(&a) {
			a = n.refuseOld()
		}
		reply(a)
	})
}

func (n *node) refuseOld() quorum.Answer {
	n.Regroup.OldRefused++
	return quorum.Answer{Err: &foci.Error{Kind: foci.Busy, Msg: "the content is in doubt", RetryAfter: 50 * time.Millisecond}}
}

// mayListForced reports whether the node would serve a read repair a page with a record that a merge has forced in.
func (n *node) mayListForced(f *wire.Fetch) bool {
	if !n.up || !n.layouts[f.Epoch].inStep() || !quorum.IsRepairPage(f) || n.mutant == ForcedListed || n.refusal(&f.Target, f.ID) != nil {
		return false
	}
	state, _ := n.query(&wire.Query{ID: f.ID})
	return quorum.MayListForced(f.From, state.ReplicaState.Base, &state.Promises)
}

func reportsDoubt(a *quorum.Answer) bool {
	switch m := a.Msg.(type) {
	case *wire.QueryReply:
		return m.IsUnconfirmed(m.ReplicaState.Base)
	case *wire.PrepareReply:
		return m.IsUnconfirmed(m.ReplicaState.Base)
	}
	return false
}
