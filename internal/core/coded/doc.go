// Package coded has the machines that write, read and recode the records of an erasure-coded bucket. It also has the
// census, which asks each group in which form it holds a record. Package erasure explains the rules. Run each machine
// as package quorum describes.
//
// A chunk is written as follows:
//
//  1. The client sends the chunk once, to one replica's node.
//  2. That node validates the chunk, calls erasure.Encode and runs a [Write].
//  3. The [Write] stores one shard in each group. If a group is down, responds late or refuses, the Write stores full copies on a quorum instead.
//     In a wide code, m+1 groups get a full copy, and the others get their shards.
//
// Records other than chunks are written as full copies, because a reader may find such a record before its write is
// complete. Replicas replace those full copies by shards afterwards.
//
// A client or node reads a record as follows:
//
//  1. Run a [Read], and then call [Read.Content] or [Read.Record] outside any shared lock.
//  2. If that call fails with erasure.ErrUndecodable, repeat both steps once with [Want.All].
//
// The package does no I/O and has no goroutines, locks or clock.
package coded
