// Package peer represents one process in the mesh. Clients and nodes create a
// [Peer], which connects four packages:
//
//   - oprunner runs operations and resends their replica requests.
//   - pathfinder chooses the link or relay for each request.
//   - membership discovers members and keeps routes and the layout up to date.
//   - renewal renews the certificate.
//
// These packages do not import one another. Each declares small interfaces for
// what it needs from the others. For example, a put goes through [Peer.Run] to
// oprunner, which asks the planner for the owning nodes and passes each attempt
// to pathfinder, which sends it over a link.
//
// # Status reports
//
// The files inspect_*.go collect the status reports of a cluster's processes: their backends, links, transactions, routes,
// events and traces. Each function, such as [Nodes], takes an [Owner] and sends its requests with that owner's credential.
// A *guest* is a member of the mesh that is not in the layout, such as a gateway. The JSON form of the results is the output
// of foci --json, so a release may add fields, but never removes or renames a field.
//
// # Goroutines
//
// This package starts one long-lived goroutine, which renews the certificate. Package membership documents its own
// goroutines. The mesh calls handlers, request callbacks and onPeer on mesh goroutines. Operations have no goroutines;
// a single timer wakes them all.
//
// # Locks
//
// The locks in this package, such as prober.mu, shardReads.mu and Watch.mu, are leaf locks. Package lockorder defines
// the order of the other locks and checks it in tests under the race detector: layout adoption, watches, operations,
// paths, members, then leaf locks. Mesh locks come last, because the mesh never calls these packages while it holds a
// lock.
package peer
