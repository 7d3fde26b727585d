package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

func tableNumbered(t foci.Table) Subject { return named("table", fmt.Sprint(t)) }

// has reports whether a node has an address in a table.
func (n *Node) has(t foci.Table) bool { return slices.Contains(n.Tables, t) }

// shares reports whether two nodes have a table in common.
func (n *Node) shares(o *Node) bool { return slices.ContainsFunc(n.Tables, o.has) }

// tables maps each route table to the nodes that have an address in it.
func (e *examination) tables() map[foci.Table][]*Node {
	all := map[foci.Table][]*Node{}
	for i := range e.nodes {
		for _, t := range e.nodes[i].Tables {
			if n := &e.nodes[i]; !slices.Contains(all[t], n) {
				all[t] = append(all[t], n)
			}
		}
	}
	return all
}

// unreachable finds nodes that the clients in some route table cannot reach, either directly or
// through a relay. A relay needs an address in the clients' table and in one of the node's tables.
func (e *examination) unreachable() {
	tables := e.tables()
	for _, t := range slices.Sorted(maps.Keys(tables)) {
		for i := range e.nodes {
			n := &e.nodes[i]
			if n.has(t) || slices.ContainsFunc(tables[t], n.shares) {
				continue
			}
			f := e.add(NodeUnreachable, nodeNamed(n.Name),
				fmt.Sprintf("clients in table %d cannot reach this node: the node has addresses only in %s, and no other node can relay to it from table %d", t, list(n.Tables), t),
				do("give %s an address in table %d, or give a node that is on both networks an address in each", n.Name, t))
			f.Risks = []Risk{riskUnreachable.of(n.Name, t)}
		}
	}
}

// lone finds tables that contain only one node, and so connect no nodes.
func (e *examination) lone() {
	tables := e.tables()
	for _, t := range slices.Sorted(maps.Keys(tables)) {
		if len(tables[t]) > 1 || len(e.nodes) == 1 {
			continue
		}
		name := tables[t][0].Name
		f := e.add(LoneTable, tableNumbered(t),
			fmt.Sprintf("only %s has an address in this route table, so the table connects no nodes, and its clients reach all other nodes through %s", name, name),
			do("give other nodes an address in table %d", t), do("or correct the table number after the dash in the address of %s", name))
		f.Risks = []Risk{riskLoneTable.of(t)}
	}
}

// preference records the nodes on which a class prefers the same tables.
type preference struct {
	class  foci.Class
	tables []foci.Table
	on     []string
}

// classes finds nodes that have no address in any of a class's preferred tables. Traffic to such a node falls back to
// another table, which defeats the intended separation.
func (e *examination) classes() {
	for _, p := range e.preferences() {
		for i := range e.nodes {
			n := &e.nodes[i]
			if p.class == foci.Recovery && !n.Stores || slices.ContainsFunc(p.tables, n.has) {
				continue
			}
			f := e.add(ClassTable, named("class", p.class.String()),
				fmt.Sprintf("the class prefers %s on %s, but %s has addresses only in %s, so traffic to that node uses another table", list(p.tables), strings.Join(p.on, ", "), n.Name, list(n.Tables)),
				do("give %s an address in table %d, or add one of that node's route tables to the tables setting in [class.%v]", n.Name, p.tables[0], p.class))
			f.Risks = []Risk{riskClassTable.of(p.class, n.Name)}
		}
	}
}

func (e *examination) preferences() (all []preference) {
	for i := range e.reports {
		r := &e.reports[i]
		if r.Is == nil || r.Self {
			continue
		}
		for _, class := range slices.Sorted(maps.Keys(r.Is.Classes)) {
			tables := r.Is.Classes[class]
			at := slices.IndexFunc(all, func(p preference) bool { return p.class == class && slices.Equal(p.tables, tables) })
			if at < 0 {
				at = len(all)
				all = append(all, preference{class: class, tables: tables})
			}
			all[at].on = append(all[at].on, r.Name)
		}
	}
	return all
}

// list formats route tables as text, such as "table 0" or "tables 0 and 2".
func list(tables []foci.Table) string {
	var names []string
	for _, t := range tables {
		names = append(names, fmt.Sprint(t))
	}
	switch len(names) {
	case 0:
		return "no table"
	case 1:
		return "table " + names[0]
	}
	last := len(names) - 1
	return "tables " + strings.Join(names[:last], ", ") + " and " + names[last]
}
