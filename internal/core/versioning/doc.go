// Package versioning implements the client's side of reading, deleting, inserting and importing the versions of an
// object. Package paxos adds versions, package versionset is the replica's side, and docs/internals/versions.md
// explains the whole protocol. A floor is an erasure of all version IDs up to a given ID. A record *states* a floor if
// storing the record makes a replica adopt that floor. To *settle* an object is to replace its current version for as
// long as that version is erased.
//
// Each constructor returns a [Machine]. The caller does the following, in order:
//
//  1. Drive the Machine like any [quorum.Machine], until Out.Done is set.
//  2. Call [Machine.Result].
//  3. If a change failed and [Machine.NeedsCopy] reports true, convert the object as
//     [paxos.Proposer.NeedsCopy] describes, and start again.
//
// To list the versions of an object, run [NewCurrent] first and then [NewScan] for each page. Skip
// the versions for which [Current.Hides] reports true.
//
// The package does no I/O and has no goroutines, locks or clock.
package versioning
