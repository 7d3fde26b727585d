// Package promise is the acceptor side of compare-and-set. It tracks the ballots that a backend
// has promised, and decides which records the backend must refuse.
//
// A promise of ballot b for an object means that the replica accepts no record older than b. The records that the
// replica holds when it responds are therefore the only records below b that it can ever contribute to a quorum.
//
// Promises are kept in a bounded in-memory [Table], so that they need no fsync. Normally only
// one timestamp is durable: the ceiling, an upper bound on all promises. After a restart, every
// version up to the ceiling counts as promised for every object. The ceiling rises in steps of
// seconds, so it is rarely written.
//
// An object whose versions are far ahead of the replica's clock needs an equally high ballot.
// Such a ballot must not raise the ceiling, or the backend would refuse correctly timed writes for
// a long time. Its promise is made durable individually.
//
// The caller does the following, in order:
//
//  1. Call [New] with the [Durable] state when the backend starts.
//  2. Call [Table.Prepare] for each prepare request. Call [Fenced] and [Table.Store] for each new record, and
//     [Table.MustNotAcknowledge] before acknowledging a record that the backend already has.
//  3. Make each returned [Update] durable before responding, and no later than the record becomes durable.
//     [Durable.Apply] adds the update to the durable state.
//  4. In a range transfer, pass each old owner's [Table.HandoffState] to [Table.Inherit], track the
//     transferred records with a [TransferTracker], and call [Table.TakeOver] before serving the range.
//  5. Call [Table.Transfers] before a repair, and [Table.ClearDoubt] if the repair has confirmed the content in place.
//
// The package has no goroutines, locks or clock. The caller serializes all calls.
package promise
