// Package doctor examines a running cluster, and diagnoses its problems. It is the one place that collects the facts for
// foci doctor, foci status, the console's first page and the alerts.
//
// [Observe] asks the nodes and returns an [Observation]. The console fills an Observation from its own polls instead.
// [Observation.Diagnose] and [Observation.Summarize] are pure functions of those facts. Diagnose calls checks such as
// [Examine], [Reported] and [Groups], and [Context.Refine] then relates their results to each other.
//
// A part of the cluster that does not respond never fails the whole examination. The results name the checks that were
// skipped, so that a caller does not mistake a missing finding for a solved problem.
//
// A [Finding] is data: no code may branch on a finding's texts, or on the text of a node's error. The texts name disks,
// nodes and buckets. Only the findings of manual placement mention backends, groups, keepers and epochs.
//
// The package has no goroutines that outlive a call.
package doctor

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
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
func NodesOf(routes []peer.Route, l *topology.LayoutStatus) []Node {
	var all []Node
	for i := range routes {
		r := &routes[i]
		if r.Role != foci.RoleData {
			continue
		}
		n := Node{ID: r.ID, Name: r.Name, Stores: slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return b.Node == r.ID })}
		for _, addr := range r.Addrs {
			n.Tables = append(n.Tables, addr.Table)
		}
		all = append(all, n)
	}
	return all
}

// Report holds the path probes and class preferences of one process.
type Report = peer.ProcessStatus[report.PathsStatus]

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
