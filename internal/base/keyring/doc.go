// Package keyring manages the keys for encryption at rest.
//
// There are two levels of keys:
//
//  1. A master key has a name and is stored in a file on every node, outside the data directories.
//     [Masters] holds the keys of that file.
//  2. A data key is random, and the replicas derive the key of each record from it. The layout holds each
//     data key as a [DataKey], which is wrapped (encrypted) by a master key.
//
// A [Ring] combines the two into a node's current set of unwrapped data keys. An unwrapped data key is never
// stored or sent.
//
// The package does no I/O and starts no goroutines. A Ring is safe for concurrent use, and the other types
// are immutable.
package keyring
