// Package status defines the names of the status requests, the handler that serves them, and the messages
// that change the layout. Package report declares the reports that users can read.
//
// Data nodes, node clients and transport clients each implement [Source]. The first two serve status over
// the mesh; a transport client reports only to its own caller.
//
// Responses are JSON, and newer versions may add fields. The package starts no
// goroutines. [Traces] has a leaf lock.
package status
