// Package record defines the data model of an object's log.
//
//   - [Record] is one transaction, and [Entry] is its fixed-size header.
//   - [Manifest] and [ChunkMeta] describe the chunks of a large object.
//   - [ReplicaState] and [Watermark] are a replica's state of an object.
//
// A base is a transaction that replaces everything before it, such as a put or
// a remove. An object's current content is its latest base plus the later
// appends.
//
// The same encoding is used on disk and on the wire, so changing a type changes
// both formats. The package has no state, goroutines or locks.
package record
