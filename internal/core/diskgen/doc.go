// Package diskgen detects a data directory that was emptied or rolled back to an older copy.
// Its backend must stay out of quorum, because it would report acknowledged objects as missing.
//
// Each directory has a disk generation ([foci.Birth]), chosen at random when it is created, and
// a log position that only grows. Nodes report both to each other. A [Memory] holds what a node
// remembers about all backends. A [Validator] uses these memories to decide which local backends
// may join quorums.
//
// The package has no goroutines, locks or clock. The caller does the following, in order:
//
//  1. At startup, call [NewValidator] with the local backends, and report them to the other nodes.
//     Then, and from time to time, pass them to [Memory.ObserveOwn], and its result to [Validator.RecordConflicts].
//  2. Pass each report from another node to [Memory.Observe]. Save the memory if it changed,
//     and respond with any contradiction.
//  3. Pass each response to [Validator.RecordResponse].
//  4. Let a backend join quorums only while [Validator.Verdict] returns [InQuorum].
//  5. Call [Validator.SetGeneration] when a lost backend's directory gets a new generation.
package diskgen
