// Package status defines the status reports of a process, the names that
// request them, and the handler that serves them. Data nodes, node clients and
// transport clients each implement [Source]. The first two serve status over
// the mesh; a transport client reports only to its own caller.
//
// Package client declares public copies of these types, because a public API cannot expose internal
// types. When you add a field here, add it there too; TestToldIsAll in package client compares them.
//
// Responses are JSON, and newer versions may add fields. The package starts no
// goroutines. [Traces] has a leaf lock.
package status
