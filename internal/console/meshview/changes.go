package meshview

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
)

const (
	maxChanges  = 50 // changes that a graph remembers
	maxSubjects = 6  // maximum number of nodes or links that a change names
)

// conditionKind is a kind of fact about a node or link. The start and the end of such a fact are listed as changes.
type conditionKind int

const (
	nodeDown conditionKind = iota
	clientDown
	tableFailed
	failedOver
	usesRelay
	clientPresent
)

// condition is a fact about one node (between[1] is zero) or about the link between two nodes.
type condition struct {
	kind    conditionKind
	table   foci.Table
	between pair
}

// Change is a condition that started or ended on one or more nodes or links.
type Change struct {
	At       time.Time
	Level    string // Level is ok, warn, bad or info.
	Title    string
	Subjects []string // Subjects names the first nodes or links.
	More     int      // More counts the other nodes or links.
}

// describe returns the level and title for the start or the end of a condition.
func (c condition) describe(started bool) (level, title string) {
	var start, end string
	switch c.kind {
	case nodeDown:
		level, start, end = "bad", "Node is down", "Node is back"
	case clientDown:
		level, start, end = "warn", "Node client is down", "Node client is back"
	case tableFailed:
		level, start, end = "bad", fmt.Sprintf("Table %d failed", c.table), fmt.Sprintf("Table %d responds again", c.table)
	case failedOver:
		level, start, end = "warn", fmt.Sprintf("Failover to table %d", c.table), fmt.Sprintf("Failover to table %d ended", c.table)
	case usesRelay:
		level, start, end = "warn", "Requests use a relay", "Relay is no longer used"
	case clientPresent:
		if started {
			return "info", "Node client joined"
		}
		return "info", "Node client left"
	}
	if started {
		return level, start
	}
	return "ok", end
}

// findConditions collects the graph's conditions, and lists the differences from the previous graph.
func (g *Graph) findConditions(previous *Graph) {
	g.conditions, g.unobserved = map[condition]string{}, map[condition]string{}
	for i, a := range g.Nodes {
		down := nodeDown
		if a.IsClient() {
			down = clientDown
			g.conditions[condition{kind: clientPresent, between: pair{a.ID}}] = a.Name
		}
		if a.Down {
			g.conditions[condition{kind: down, between: pair{a.ID}}] = a.Name
		}
		for _, b := range g.Nodes[i+1:] {
			if !a.Down && !b.Down { // The links of a node that is down are not reported separately.
				g.findLinkConditions(a, b)
			}
		}
	}
	if previous.conditions == nil {
		g.Changes = previous.Changes // There is nothing to compare with.
		return
	}
	started, ended := maps.Clone(g.conditions), map[condition]string{}
	for _, before := range []map[condition]string{previous.conditions, previous.unobserved} {
		for c, subject := range before {
			delete(started, c)
			a, b := g.byID[c.between[0]], g.byID[c.between[1]]
			switch {
			case g.conditions[c] != "":
			case c.kind == clientPresent, (c.kind == nodeDown || c.kind == clientDown) && a != nil:
				ended[c] = subject
			case a == nil || b == nil: // A node has left the mesh.
			case a.Report == nil || b.Report == nil, c.kind == tableFailed && g.unprobed(a, b, c.table):
				g.unobserved[c] = subject // A missing report or a restart does not mean that the path has recovered.
			case c.kind == failedOver && !g.Link(a, b).Up() && !g.Link(b, a).Up(): // The spare table has failed too.
			case c.kind == usesRelay && (!g.Link(a, b).Up() || !g.Link(b, a).Up()): // The relay is gone, but the direct link is still down.
			default:
				ended[c] = subject
			}
		}
	}
	g.Changes = slices.Concat(g.summarize(started, true), g.summarize(ended, false), previous.Changes)
	g.Changes = g.Changes[:min(len(g.Changes), maxChanges)]
}

// unprobed reports whether one of two nodes does not know yet whether it can reach the other node over a route table.
func (g *Graph) unprobed(a, b *Node, t foci.Table) bool {
	strands := strandsOf(Filter{Table: &t}, g.Link(a, b), g.Link(b, a))
	return len(strands) > 0 && strands[0].State == Opening
}

func (g *Graph) findLinkConditions(a, b *Node) {
	there, back := g.Link(a, b), g.Link(b, a)
	between, name := pair{a.ID, b.ID}, a.Name+"–"+b.Name
	if bytes.Compare(a.ID[:], b.ID[:]) > 0 {
		between = pair{b.ID, a.ID} // The display order of the nodes depends on their groups, but the map key must be stable.
	}
	for _, s := range strandsOf(Filter{}, there, back) {
		switch s.State {
		case Failed:
			g.conditions[condition{tableFailed, s.Table, between}] = name
		case Failover:
			g.conditions[condition{failedOver, s.Table, between}] = name
		default:
		}
	}
	if relay := cmp.Or(there.Relay, back.Relay); relay != nil {
		g.conditions[condition{kind: usesRelay, between: between}] = name + " via " + relay.Name
	}
}

// summarize merges the conditions of the same kind and table into one change each.
func (g *Graph) summarize(conditions map[condition]string, started bool) []Change {
	subjects := map[condition][]string{}
	for c, subject := range conditions {
		c.between = pair{}
		subjects[c] = append(subjects[c], subject)
	}
	order := func(a, b condition) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.table, b.table)) }
	var all []Change
	for _, c := range slices.SortedFunc(maps.Keys(subjects), order) {
		names := slices.Sorted(slices.Values(subjects[c]))
		change := Change{At: g.At, Subjects: slices.Clone(names[:min(len(names), maxSubjects)]), More: max(len(names)-maxSubjects, 0)}
		change.Level, change.Title = c.describe(started)
		all = append(all, change)
	}
	return all
}

// Problems summarizes the current failures, failovers and relays, the most serious first.
func (g *Graph) Problems() []Change {
	problems := maps.Clone(g.conditions)
	maps.DeleteFunc(problems, func(c condition, _ string) bool { return c.kind == clientPresent })
	return g.summarize(problems, true)
}
