package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Snapshot returns the complete layout that a status describes.
func Snapshot(l *LayoutStatus) (*layout.Snapshot, error) {
	parsed, err := layout.Parse(l.Text)
	if err != nil {
		return nil, err
	}
	return layout.NewSnapshot(parsed)
}

// BackendStatus combines a backend's layout entry with its node's report.
type BackendStatus struct {
	LayoutBackend
	State  string                `json:"state"`
	Report *report.BackendReport `json:"report,omitempty"` // nil if the node is down or does not serve the backend
}

// BackendStatusOf returns the state of a backend, given the reports of the nodes.
func BackendStatusOf(b *LayoutBackend, l *LayoutStatus, nodes []peer.NodeStatus) BackendStatus {
	if b.Healing == BackendVacant {
		return vacantStatusOf(b, nodes)
	}
	s := BackendStatus{LayoutBackend: *b, State: "down"}
	for _, n := range nodes {
		if n.ID != b.Node || n.Node == nil {
			continue
		}
		s.State = "not served"
		for i := range n.Node.Backends {
			if r := &n.Node.Backends[i]; r.ID == b.ID {
				s.Report, s.State = r, worseState("up", r)
			}
		}
	}
	for _, m := range l.Moves {
		if m.Backend == b.ID && s.State == "up" {
			s.State = MoveState(&m)
		}
	}
	return s
}

// vacantStatusOf returns the state of a vacant backend. The result has no report, because the backend stores nothing.
func vacantStatusOf(b *LayoutBackend, nodes []peer.NodeStatus) BackendStatus {
	s := BackendStatus{LayoutBackend: *b, State: BackendVacant}
	for i := range nodes {
		for j := range nodes[i].Vacant {
			if r := &nodes[i].Vacant[j]; r.ID == b.ID {
				s.Dir = cmp.Or(r.Dir, s.Dir)
			}
		}
	}
	return s
}

// worseState returns the node's state so far or the state of the backend b, whichever is more severe.
func worseState(state string, b *report.BackendReport) string {
	switch {
	case b.Hung || state == diskHung:
		return diskHung
	case b.NotReady != "":
		return "not ready"
	case b.ReadOnly != "" && state == "up":
		return "read only"
	default:
		return state
	}
}

// diskHung is the state of a node or backend whose disk does not respond.
const diskHung = "disk hung"

// KeeperState returns "down", "leader", "joining" or "up".
func KeeperState(k *KeeperStatus) string {
	switch {
	case !k.Up:
		return "down"
	case k.Leader:
		return "leader"
	case !k.Joined:
		return "joining"
	}
	return "up"
}

// MoveState returns "copying" or "merging".
func MoveState(m *report.MoveReport) string {
	if m.Merging {
		return "merging"
	}
	return "copying"
}

// NodeState returns the most severe state of a node: "down", "not voting", "disk hung", "not ready",
// "read only", "filling", "rebuilding" or "up".
func NodeState(n *peer.NodeStatus) string {
	s := n.Node
	switch {
	case s == nil:
		return "down"
	case s.NotVoting != "":
		return "not voting"
	case s.DirHung != "":
		return diskHung
	}
	state := "up"
	for i := range s.Backends {
		state = worseState(state, &s.Backends[i])
	}
	if len(s.Moves) > 0 && state == "up" {
		return "filling"
	}
	if state == "up" && slices.ContainsFunc(s.Backends, func(b report.BackendReport) bool { return b.MissingShards > 0 }) {
		return "rebuilding"
	}
	return state
}

// UsableFree returns the free space of a backend's disk without the reserve, which ordinary writes cannot use.
func UsableFree(b *report.BackendReport) uint64 {
	if b.Growth.Total == 0 {
		return b.Free
	}
	return b.Growth.Free
}

// BackendProblems returns a sentence for each problem that a backend reports.
func BackendProblems(b *report.BackendReport) (problems []string) {
	if why := cmp.Or(b.NotReady, b.ReadOnly); why != "" {
		problems = append(problems, why)
	}
	if b.IndexMisplaced != "" {
		problems = append(problems, "the index is not in its configured place: "+b.IndexMisplaced)
	}
	if b.Damaged > 0 || b.IndexWrong != "" {
		problems = append(problems, "the disk has damage: see foci scrub --status")
	}
	if problem := ShardProblem(b); problem != "" {
		problems = append(problems, problem)
	}
	return problems
}

// CheckKeepers returns an error unless a majority of the keepers is up.
func CheckKeepers(l *LayoutStatus) error {
	up := 0
	for _, k := range l.Keepers {
		if k.Up {
			up++
		}
	}
	if 2*up > len(l.Keepers) {
		return nil
	}
	return fmt.Errorf("only %d of %d keepers are up: the layout cannot change, and moves are paused, until a majority is up", up, len(l.Keepers))
}
