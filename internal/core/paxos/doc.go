// Package paxos implements compare-and-set (compare-and-swap, CAS): conditional changes of an
// object, decided among its replicas. The algorithm is CASPaxos (Rystsov, "CASPaxos: Replicated
// State Machines without logs", 2018). Versions serve as ballots, so that it works alongside
// plain puts, appends and removes.
//
// A [Proposer] takes these steps:
//
//   - It gets a quorum to promise to accept nothing older than its ballot (package promise).
//     The union of the quorum's logs is then everything that can ever take effect below the
//     ballot.
//   - It evaluates the condition on that union.
//   - It stores a record whose version is the ballot. The record holds the change. If nothing changes but the replicas
//     differ, the record holds the current content instead, which confirms that content.
//   - If another ballot won, it reads the [record.Lineage] of the stored record to learn
//     whether its own change took effect.
//
// An unconditional put or append needs a Proposer only if a replica refuses it because of a promise. Likewise, a read
// needs a Proposer only if its write-back was refused.
//
// The caller does the following, in order:
//
//  1. Call [New] with the [Change]. Set Change.Last if the result of the caller's previous
//     change to the object is known, which can save the prepare phase.
//  2. Drive the Proposer like any [quorum.Machine], until Out.Done is set.
//  3. Call [Proposer.Result]. If the condition failed, [Proposer.Found] describes the content.
//  4. Keep [Proposer.Last] for the next change, and use it only once.
//
// The package has no goroutines, locks or clock.
package paxos
