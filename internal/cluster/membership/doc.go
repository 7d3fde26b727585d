// Package membership discovers the other members of a cluster and keeps their
// routes and the layout up to date.
//
// A process dials its seeds (seeds.go) and keeps a link to every known node
// (dial.go). Routes spread in two ways: gossip pushes changes (gossip.go), and
// anti-entropy periodically compares digests with a random peer (exchange.go).
// A transport client is not a member; it long-polls one node instead (watch.go,
// watchers.go). In a cluster with certificates, each route must carry a proof,
// which is the signature of its node (proofs.go). The route of a node with a DNS
// name travels with the node's IP address (locations.go). Package route makes
// all decisions that need no I/O.
//
// [Members] consists of independent parts: dialer, exchanger, gossip, layouts,
// proofs, watch, watchers and quota. The parts share env, and New connects them
// with callbacks. Members owns the view (the known routes, the route tables in
// use and the seeds) and the pending watches of transport clients. The process
// owns the layout holder, the mesh owns the links, and package pathfinder owns
// the set of links that requests use.
//
// # Goroutines
//
// Start starts these goroutines:
//
//   - one per seed, which exits if the seed is this process
//   - one for periodic upkeep
//   - in a member, one for gossip and one that responds to watches
//   - in a transport client, one that watches a node
//
// On demand, up to maxExchanges goroutines exchange routes, up to maxHints dial
// hinted addresses, and one searches for a newer layout. Stop cancels all of
// them, and Wait waits for them to exit.
//
// # Locks
//
// Locks are taken in this order, which package lockorder checks:
//
//  1. layouts.adopting is held while a layout is persisted and published. The
//     locks of oprunner and pathfinder come after it.
//  2. watchers.mu guards the pending watches of transport clients.
//  3. view.mu guards the state of other members. The only lock taken under it is the certificate lock, to sign this
//     node's route. Package pathfinder may hold its lock when it asks for route tables, so this package never calls
//     [Links] or [Paths] under view.mu.
//  4. layouts.mu, exchanger.mu and quota.mu are leaf locks.
package membership
