// Package versionset defines how a replica keeps the versions of an object. Package versioning is
// the client's side, and docs/internals/versions.md explains the whole protocol.
//
// The current version is the object's base. The noncurrent versions are older records in the same
// log. Not every older record is a version, because a record may have lost to another ballot. Facts
// ([record.Keep] and [record.Erasure]) say which records are. The object's version set is a function
// of the facts in the log, whatever their order: one [Row] for each version ID, and a floor up to
// which all IDs are erased.
//
// To store a record, the caller does the following, in order:
//
//  1. Call [Admit]. Unless it reports the record as exempt, also apply the usual rules for
//     watermarks, fences and promises. For an exempt record, call [AdmitLate] instead.
//  2. Append the record's [record.Record.Facts] that the log lacks, and then the record.
//  3. Apply each fact with [Row.Keep] or [Row.Erase], or raise the floor and delete the rows up to it.
//  4. Update the object's digest with [Row.Sum] and [FloorSum].
//
// Compaction calls [Classify] for each versioned record and each fact.
//
// [Set] computes the same state from a whole log. It serves the simulator, and is the model that
// stores are tested against. The package does no I/O and has no goroutines or locks.
package versionset
