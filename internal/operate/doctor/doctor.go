// Package doctor diagnoses the problems of a cluster. Package checkup collects the facts, and passes them to pure functions
// such as [Examine], [Health] and [Groups]. [Context.Refine] then relates the results to each other.
//
// A [Finding] is data: no code may branch on a finding's texts, or on the text of a node's error. The texts name disks,
// nodes and buckets. Only the findings of manual placement mention backends, groups, keepers and epochs.
package doctor

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/inspect"
	"github.com/foci-store/foci/internal/manage"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Node is a node of the cluster.
type Node struct {
	ID     foci.NodeID
	Name   string
	Tables []foci.Table // route tables in which the node has an address
	Stores bool         // whether the node has a backend
}

// NodesOf returns the data nodes to examine, each with the route tables of its addresses.
func NodesOf(routes []inspect.Route, l *manage.LayoutStatus) []Node {
	var all []Node
	for i := range routes {
		r := &routes[i]
		if r.Role != foci.RoleData {
			continue
		}
		n := Node{ID: r.ID, Name: r.Name, Stores: slices.ContainsFunc(l.Backends, func(b manage.LayoutBackend) bool { return b.Node == r.ID })}
		for _, addr := range r.Addrs {
			n.Tables = append(n.Tables, addr.Table)
		}
		all = append(all, n)
	}
	return all
}

// Report holds the path probes and class preferences of one process.
type Report = inspect.ProcessStatus[report.PathsStatus]

// Examine returns the network findings, most severe first.
func Examine(nodes []Node, reports []Report) []Finding {
	e := examination{nodes: nodes, reports: reports}
	e.silent()
	e.clockRefusals()
	e.addresses()
	e.packets()
	e.unreachable()
	e.lone()
	e.classes()
	return e.found
}

type examination struct {
	nodes   []Node
	reports []Report
	found   []Finding

	outdatedDisks int // outdatedDisks is the result of [countOutdated].
}

// add appends a warning. The result is valid until the next call.
func (e *examination) add(code Code, subject Subject, why string, steps ...remedy.Step) *Finding {
	e.found = append(e.found, New(code, subject, why, steps...))
	return &e.found[len(e.found)-1]
}
