// Package doctor finds what is wrong with the route tables and the nodes of a cluster, and says
// what to do about it. [Examine] and [Health] are functions of what was asked before: they do no
// I/O.
package doctor

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Finding is something that is wrong.
type Finding struct {
	Kind   Kind   `json:"kind"`
	Thing  string `json:"thing"`  // what is wrong: a node, a table, a class or an address
	Why    string `json:"why"`    // it is wrong
	Remedy string `json:"remedy"` // what to do
}

// Kind is a name for findings that are alike.
type Kind string

// The kinds of findings.
const (
	Silent      Kind = "silent node"        // it does not answer at all
	Unreachable Kind = "unreachable node"   // from a table
	Lone        Kind = "lone table"         // one node has an address in it
	Class       Kind = "class table"        // a class prefers a table that nodes lack
	Address     Kind = "unanswered address" // nothing, or another node, is there
	Packets     Kind = "large packets"      // are lost in a table

	Clock       Kind = "clock"       // it differs from the others
	Layout      Kind = "layout"      // a node does not follow it, or it cannot be changed
	Disk        Kind = "disk"        // it is full, nearly full, failed or damaged
	Certificate Kind = "certificate" // it ends soon
	Files       Kind = "open files"  // their limit is too low
	Version     Kind = "versions"    // nodes run different ones
)

// Node is a node of the cluster.
type Node struct {
	ID     foci.NodeID
	Name   string
	Tables []foci.Table // in which it has an address
	Stores bool         // it has a backend
}

// Report is what a process says of its paths.
type Report = client.ProcessStatus[client.PathsStatus]

// Examine returns all findings, the gravest first.
func Examine(nodes []Node, reports []Report) []Finding {
	e := examination{nodes: nodes, reports: reports}
	e.silent()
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
}

func (e *examination) add(k Kind, thing, why, remedy string) {
	e.found = append(e.found, Finding{k, thing, why, remedy})
}
