// Package pathfinder chooses the path of each request, sends the request, and
// relays requests for other processes. It owns the set of links and performs
// the I/O for the pure state machine [core.Machine]. Package oprunner sends
// through it, and package membership adds and removes links.
//
// The package starts no goroutines. [Paths.mu] guards the state machine and updates to the link map. Every message
// reads that map and the set of nodes that are up, so those reads take no lock. The lock order is a lane of the runner,
// then mu, then the membership lock. The reason is that the runner finds paths under a lane's lock, and path selection asks
// [Membership] for route tables. Host.Rerouted is called without mu.
package pathfinder
