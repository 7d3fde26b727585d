// Package path chooses how a message reaches a node: directly over a shared route table, or
// through a relay. It also sorts an object's replicas, nearest first.
//
// The package has two state machines. Neither has goroutines, locks or a clock.
//
// A process has one [Machine], which tracks links, relays and response times. Its caller does
// the following, in order:
//
//  1. Create it with [New].
//  2. Report link events with [Machine.Linked], [Machine.Up], [Machine.Down] and
//     [Machine.Unlinked], and route or layout changes with [Machine.Changed].
//  3. Call [Machine.Order] to sort replicas, and [Machine.Find] to route each request.
//  4. Report response times with [Machine.Observe], and the result of each relayed request with
//     [Machine.Relayed].
//  5. Call [Machine.SpendHedge] before each hedge, and send the probe that an [Advice] asks for.
//
// Each link has one [Addresses], which tracks the health of each route table from that table's pings. A broken path
// therefore counts against its route table, not against the peer. Its caller does the following, in order:
//
//  1. Call [NewAddresses], and [Addresses.Set] whenever the peer's addresses change.
//  2. Dial the address that [Addresses.Choose] returns, and report the result with
//     [Addresses.Opened] or [Addresses.Failed].
//  3. Report pings with [Addresses.Pinging], [Addresses.Pinged] and [Addresses.Silent].
//  4. Call [Addresses.Better] to learn whether an open channel should move.
//
// # Tables
//
// In this package, "table" always means a route table. A class uses its most preferred healthy
// table. A table fails when its pings get no response for the liveness time, when half of the
// responses are late, or when the table cannot be dialled. A failed table must stay healthy for a
// while before it is used again (hysteresis), so that a flapping path does not make all channels
// switch back and forth. If all channels to the peer were lost, the peer failed rather than its
// paths, and the tables count as healthy as soon as the peer returns.
//
// Classes with large messages use equally preferred tables together. Their channels are spread
// round-robin over those tables, and [Pick] chooses a table for each request from the requests
// in flight and the measured throughput.
//
// # Slow disks
//
// The machine keeps the latest response times of each backend, separately for each [Kind] of request. A disk that is
// much slower than the object's other replicas moves back in the order, so readers stop asking it. Probes measure that
// disk in the background until it has recovered. Until a slow disk is detected, hedges keep the reads fast. One budget
// limits all hedges.
//
// # Relays
//
// If there is no direct path to a node, requests go through a relay: a linked node with an address
// in one of the destination's tables. A path has at most one relay. A relay that has no channel to
// the destination refuses the request. After a refusal the relay is avoided for that destination
// with exponential backoff, and then probed with a single request.
package path
