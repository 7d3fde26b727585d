package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// A node is ready if it serves requests and can take the place of another node in quorums. These rules apply:
//
//  1. A node that has lost data is unready from its start until its refill has ended and has been removed from the
//     layout. A refill ends only after the shards are rebuilt, or after an administrator has accepted the loss.
//  2. Readiness never depends on whether the cluster can spare the node. One failure would otherwise make all
//     survivors unready.
//  3. A full disk leaves the node ready. All disks tend to fill together, and the node must serve the deletions.
//
// See docs/adr/0117-a-ready-node-can-stand-in-for-another.md.

const (
	reachEvery   = time.Second      // reachEvery is the interval at which the node checks that it reaches a quorum.
	reachTimeout = 2 * time.Second  // reachTimeout limits a request to a node without a direct link.
	reachGrace   = 10 * time.Second // reachGrace is how long a node stays ready without a quorum.

	// rollbackWait is how long a starting node that reaches a quorum waits for the remaining nodes, which may know
	// that its disk was rolled back.
	rollbackWait = 5 * time.Second
)

// readiness decides whether the node is ready.
type readiness struct {
	*env
	backends *backendSet
	layouts  *layoutService

	// firstQuorum and lastQuorum are the times at which the node first and last reached a quorum, or nil.
	firstQuorum, lastQuorum atomic.Pointer[time.Time]
	// compared is set when the other nodes have had their chance to report a rollback.
	compared atomic.Bool
	// rejoined is set the first time that the node is ready under a layout that the keepers have committed. A later
	// appointment as a keeper does not make the node unready.
	rejoined atomic.Bool
}

// Unready returns why the node is not ready, in a few words that reveal nothing about the cluster. It returns "" if
// the node is ready. It sends no requests.
func (n *Node) Unready() string { return n.readiness.unready(n.Status) }

// unready reads the responses to the rollback detector, then the report, and then the layout. Reading them in that
// order guarantees that a loss shows up in either the report or the layout.
func (r *readiness) unready(describe func() report.NodeReport) string {
	if r.layout.Load() == nil {
		return "no layout yet"
	}
	if r.isUnmigrated() {
		return "the upgrade has not finished"
	}
	reaches, compared := r.reachesQuorum(), r.hasCompared()
	s := describe()
	l := r.layout.Load()
	switch why := ownTrouble(l, &s, r.isBroken); {
	case why != "":
		return why
	case !reaches && l.IsAutomatic():
		return "too few nodes are reachable"
	case !reaches:
		return "too few groups are reachable"
	case !compared:
		return "starting"
	case r.rejoined.Load() || l.StartsLineage(): // The keepers of a first layout may not have started Raft yet.
		return ""
	case r.layouts.keeper.Load().IsJoining():
		return "rejoining the keepers"
	}
	r.rejoined.Store(true)
	return ""
}

// ownTrouble returns why a node's own state makes the node unready, or "". The isBroken function reports whether a
// read-only backend has a worse problem than a full disk.
func ownTrouble(l *layout.Snapshot, s *report.NodeReport, isBroken func(foci.BackendID) bool) string {
	switch {
	case s.DirHung != "":
		return "a disk is hung"
	case s.NotVoting != "":
		return "not voting"
	}
	for i := range s.Backends {
		b, why := &s.Backends[i], ""
		switch {
		case b.Hung:
			why = "a disk is hung"
		case b.NotReady != "":
			why = "a backend is not ready"
		case hasLostData(l, b.ID):
			why = "a backend is being refilled"
		case b.ReadOnly != "" && isBroken(b.ID):
			why = "a backend takes no writes"
		}
		if why != "" && holdsReplicas(l, b.ID) {
			return why
		}
	}
	for _, own := range l.BackendsOf(s.ID) { // The report omits a backend that the node has neither opened nor refused.
		isReported := slices.ContainsFunc(s.Backends, func(b report.BackendReport) bool { return b.ID == own.ID })
		if !isReported && holdsReplicas(l, own.ID) {
			return "a backend is not ready"
		}
	}
	return ""
}

// hasLostData reports whether a backend is being refilled. With automatic placement, all nodes rebuild a part of a dead
// node's data together, so only the loss of the backend's own data counts there (rule 2).
func hasLostData(l *layout.Snapshot, id foci.BackendID) bool {
	m := l.MoveTo(id)
	return isRefill(m) && (!m.Birth.IsZero() || !l.IsPlanned(l.Backend(id)))
}

// isRefill reports whether a move restores replicas that its group has lost. The move may be nil.
func isRefill(m *layout.Move) bool {
	if m == nil || m.Switched == 0 {
		return false
	}
	return !m.Birth.IsZero() || slices.ContainsFunc(m.TokenRanges, func(a layout.TokenRange) bool { return a.Owner == m.To })
}

// holdsReplicas reports whether a backend owns token ranges in a group that a bucket uses.
func holdsReplicas(l *layout.Snapshot, id foci.BackendID) bool {
	b := l.Backend(id)
	return b != nil && len(b.Points) > 0 && len(l.SetsWith(b.Group)) > 0
}

func (r *readiness) isBroken(id foci.BackendID) bool {
	b := r.backends.find(id)
	return b.Backend != nil && b.IsBroken()
}

// hasCompared reports whether the other nodes have compared the node's disks with the state that they remember. A
// rolled-back disk looks healthy until then.
func (r *readiness) hasCompared() bool {
	if r.compared.Load() {
		return true
	}
	first := r.firstQuorum.Load()
	if r.backends.detector.AllResponded() || first != nil && time.Since(*first) > rollbackWait {
		r.compared.Store(true)
	}
	return r.compared.Load()
}

// reachesQuorum reports whether the node has reached a quorum of the default groups within reachGrace.
func (r *readiness) reachesQuorum() bool {
	if hasQuorum(r.layout.Load(), r.layouts.isUp) {
		r.noteQuorum()
	}
	last := r.lastQuorum.Load()
	return last != nil && time.Since(*last) < reachGrace
}

func (r *readiness) noteQuorum() {
	now := time.Now()
	r.firstQuorum.CompareAndSwap(nil, &now)
	r.lastQuorum.Store(&now)
}

// hasQuorum reports whether some token range has a quorum of the default groups on reachable nodes. Counting groups
// would be wrong, because one node can have backends in all groups. Requiring every range would break rule 2.
func hasQuorum(l *layout.Snapshot, reaches func(foci.NodeID) bool) bool {
	groups, reached := l.GroupsOf(""), map[foci.NodeID]bool{}
	for _, id := range l.NodeIDs() {
		reached[id] = reaches(id)
	}
	hasQuorumAt := func(p layout.Point) bool {
		owners := 0
		for _, g := range groups {
			if o, ok := l.Ring.OwnerAt(g, uint64(p)); ok && reached[o.Node] {
				owners++
			}
		}
		return owners >= foci.Quorum.Need(len(groups))
	}
	return slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return reached[b.Node] && slices.ContainsFunc(b.Points, hasQuorumAt) })
}

// watchQuorum records when the node reaches a quorum, until ctx ends. It sends requests only while the direct links
// alone do not reach a quorum.
func (r *readiness) watchQuorum(ctx context.Context) {
	for wait.For(ctx, reachEvery) {
		if l := r.layout.Load(); l != nil && (hasQuorum(l, r.layouts.isUp) || r.hasRelayedQuorum(ctx, l)) {
			r.noteQuorum()
		}
	}
}

// hasRelayedQuorum sends a request to the nodes of the default groups that have no direct link. Only a response proves that a
// relay reaches a node.
func (r *readiness) hasRelayedQuorum(ctx context.Context, l *layout.Snapshot) bool {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	responded := map[foci.NodeID]*atomic.Bool{}
	var requests sync.WaitGroup
	for i := range l.Backends {
		b := &l.Backends[i]
		if responded[b.Node] != nil || r.layouts.isUp(b.Node) || !slices.Contains(l.GroupsOf(""), b.Group) {
			continue
		}
		ok := new(atomic.Bool)
		responded[b.Node] = ok
		requests.Go(func() { ok.Store(r.peer.Load().Ask(ctx, b.Node, status.AskNode, new(struct{})) == nil) })
	}
	requests.Wait()
	return hasQuorum(l, func(id foci.NodeID) bool { return r.layouts.isUp(id) || responded[id] != nil && responded[id].Load() })
}

// unlinkedNodes returns the value of [report.NodeReport.Unlinked]. A node that responds through a relay has no outage.
func (e *env) unlinkedNodes() (all []foci.NodeID) {
	l, p := e.layout.Load(), e.peer.Load()
	if l == nil || p == nil {
		return nil
	}
	for _, id := range l.NodeIDs() {
		if p.Paths().IsUp(id) {
			continue
		}
		outage, relay := p.Paths().Outage(id), p.Paths().Relay(id)
		isBridged := !relay.IsZero() && l.Node(relay) == nil // The reader of the report knows only the relays of the layout.
		if outage > reachGrace || outage == 0 && !isBridged {
			all = append(all, id)
		}
	}
	return all
}
