package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// groupState describes one group of backends.
type groupState struct {
	Group    foci.Group
	Backends int   // Backends counts the backends that own a part of the ring.
	Writable int   // Writable counts the backends that own a part of the ring and accept writes.
	Missing  int64 // Missing counts the shards that the group's backends have to rebuild.
	Unused   bool  // Unused reports that no bucket uses the group.
	Nodes    []nodeChip
	Used     uint64 // Used is the size of the logs of the backends that responded.
}

// nodeChip is a node in the list of groups.
type nodeChip struct {
	ID                foci.NodeID
	Name, State, Tone string
}

// groupStates returns the state of each group of the layout, in order.
func groupStates(l *layout.Snapshot, nodes []client.NodeStatus) []groupState {
	byID := map[foci.NodeID]*client.NodeStatus{}
	for i := range nodes {
		byID[nodes[i].ID] = &nodes[i]
	}
	owners := map[foci.BackendID]bool{}
	for g := range l.Ring.Groups() {
		for o := range l.Ring.Shares(g) {
			owners[o.Backend] = true
		}
	}
	groups, unused := map[foci.Group]groupState{}, l.UnusedGroups()
	for i := range l.Backends {
		b := &l.Backends[i]
		n := cmp.Or(byID[b.Node], &client.NodeStatus{ID: b.Node, Name: l.NodeName(b.Node)})
		g := groups[b.Group]
		g.Group, g.Unused = b.Group, slices.Contains(unused, b.Group)
		g.add(n, b.ID, owners[b.ID])
		groups[b.Group] = g
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b groupState) int { return cmp.Compare(a.Group, b.Group) })
}

// add adds a backend of the node n to the group.
func (g *groupState) add(n *client.NodeStatus, id foci.BackendID, owner bool) {
	if !slices.ContainsFunc(g.Nodes, func(c nodeChip) bool { return c.ID == n.ID }) {
		state := topology.NodeState(n)
		g.Nodes = append(g.Nodes, nodeChip{n.ID, n.Name, state, healthState(state).Tone()})
	}
	if owner {
		g.Backends++
	}
	if n.Node == nil {
		return
	}
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		if b.ID != id {
			continue
		}
		g.Used, g.Missing = g.Used+b.LogBytes, g.Missing+b.MissingShards
		merging := slices.ContainsFunc(n.Node.Moves, func(m client.MoveReport) bool { return m.Backend == id && m.Merging })
		if owner && !merging && n.Node.NotVoting == "" && b.NotReady == "" && b.ReadOnly == "" {
			g.Writable++
		}
	}
}

// quorumState says whether a set of groups accepts writes.
type quorumState struct {
	Groups  []foci.Group
	Buckets []string // Buckets lists the buckets that use the set. It is empty for the default groups.
	Quorum  int
	Healthy int // Healthy counts the groups in which every backend accepts writes.
	Partial int // Partial counts the groups in which only some backends accept writes.
	// Needed is the highest number of data shards among the erasure codes of the set's buckets, or 0.
	Needed int
	// Lacking counts the healthy groups that have missing shards. It is 0 if Needed is 0.
	Lacking int
}

// Spare returns how many more groups may fail. It is negative if some writes may already fail.
// Missing shards never make the result negative, because each group may lack the shards of different records.
func (q *quorumState) Spare() int {
	return min(q.Healthy-q.Quorum, max(0, q.Healthy-q.Lacking-q.Needed))
}

// refuses reports whether writes fail for every key, because none can reach a quorum.
func (q *quorumState) refuses() bool { return q.Healthy+q.Partial < q.Quorum }

// quorumStates returns the state of the default groups, followed by each other set of groups that a
// bucket uses.
func quorumStates(l *layout.Snapshot, groups []groupState) []quorumState {
	sets := []quorumState{{Groups: slices.Sorted(slices.Values(l.GroupsOf("")))}}
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) {
		own := slices.Sorted(slices.Values(l.GroupsOf(name)))
		i := slices.IndexFunc(sets, func(q quorumState) bool { return slices.Equal(q.Groups, own) })
		switch {
		case l.Buckets[name].Removed:
			continue
		case i < 0:
			i, sets = len(sets), append(sets, quorumState{Groups: own, Buckets: []string{name}})
		case i > 0:
			sets[i].Buckets = append(sets[i].Buckets, name)
		}
		if s := l.SchemeOf(name); s != nil {
			sets[i].Needed = max(sets[i].Needed, min(int(s.Code.Data), foci.Quorum.Need(len(own))))
		}
	}
	for i := range sets {
		q := &sets[i]
		q.Quorum = len(q.Groups)/2 + 1
		for _, g := range groups {
			switch {
			case !slices.Contains(q.Groups, g.Group) || g.Writable == 0:
			case g.Writable == g.Backends:
				if q.Healthy++; q.Needed > 0 && g.Missing > 0 {
					q.Lacking++
				}
			default:
				q.Partial++
			}
		}
	}
	return sets
}

// verdict says whether the cluster accepts writes.
type verdict struct {
	Tone, Title, Text string
	Spare             int // Spare is how many more groups may fail before some writes fail.
}

// verdictOf describes a set of groups that refuses all writes, or else the set that is closest to losing
// its quorum.
func verdictOf(sets []quorumState) verdict {
	worst, allRefuse := &sets[0], true
	for i := range sets {
		q := &sets[i]
		if q.refuses() && !worst.refuses() || q.refuses() == worst.refuses() && q.Spare() < worst.Spare() {
			worst = q
		}
		allRefuse = allRefuse && q.refuses()
	}
	v := verdict{Tone: "ok", Title: "The cluster accepts writes", Spare: max(0, worst.Spare())}
	v.Text = fmt.Sprintf("Healthy groups: %d of %d. A write needs %d.", worst.Healthy, len(worst.Groups), worst.Quorum)
	if len(worst.Buckets) > 0 {
		v.Text = fmt.Sprintf("Healthy groups of %s: %d of %d. A write needs %d.", nameBuckets(worst.Buckets), worst.Healthy, len(worst.Groups), worst.Quorum)
	}
	switch {
	case allRefuse:
		v.Tone, v.Title = "bad", "The cluster cannot accept writes"
	case worst.refuses():
		v.Tone, v.Title = "bad", "Some buckets cannot accept writes"
	case worst.Spare() < 0:
		v.Tone, v.Title = "bad", "Some writes may fail"
		v.Text += " A write fails if too many of the key's replicas are on the failed disks."
	case slices.ContainsFunc(sets, func(q quorumState) bool { return q.Lacking > 0 }):
		v.Tone = "warn"
		v.Text += " Shards are missing, so do not stop another node or disk."
	case worst.Spare() == 0:
		v.Tone = "warn"
		v.Text += " One more failure could stop some writes."
	case slices.ContainsFunc(sets, func(q quorumState) bool { return q.Healthy < len(q.Groups) }):
		v.Tone = "warn"
	}
	return v
}

func nameBuckets(names []string) string {
	if len(names) > 1 {
		return "bucket " + names[0] + " and " + display.Plural(len(names)-1, "other")
	}
	return "bucket " + names[0]
}
