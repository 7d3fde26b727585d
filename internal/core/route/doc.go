// Package route defines the address syntax and keeps the table of every node's addresses.
//
// An address has a text form, used in configurations, layouts and on the wire, and a parsed
// form, [Address]. Each address carries the number of a logical route table. Addresses with the
// same number can reach one another. Tables are sparse: one node may have an address only in
// table 0, and another in tables 0 and 2.
//
// A node's entry in [Routes] is versioned by (incarnation, counter). Only the node itself writes its entry. A newer
// entry replaces an older entry entirely, no matter which peer sends it. Entries spread by gossip ([Spread]) and by
// anti-entropy ([Routes.Digest]). [Locations] holds the IP addresses to try while the DNS name in an entry is out of
// date.
//
// The package does no I/O and has no goroutines or locks. The caller serializes all calls, and
// does the following, in order:
//
//  1. Create the table with [New], and call [Routes.SignBy] if entries are signed.
//  2. Dial the initial peers when [Seeds] says so. Report links with [Spread.PeerUp] and
//     [Spread.PeerDown].
//  3. When a peer sends entries, verify the proofs of those that [Routes.Unproved] returns.
//     Pass the valid entries to [Routes.Merge], and its result to [Spread.Learned].
//  4. Call [Routes.Want] for each changed node, and dial or close its link.
//  5. Send the messages that [Spread.Flush] returns, and call [Spread.Finished] for each.
//  6. Periodically send [Routes.Digest] to a random peer of [Spread.Up]. The partner responds with
//     [Routes.Versions], and [Routes.Compare] returns the entries to exchange.
package route
