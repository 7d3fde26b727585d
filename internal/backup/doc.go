// Package backup saves the content of a cluster and restores it. docs/internals/backups.md describes what a
// backup contains.
//
// [SaveTo] adds an incremental backup to a repository, in the format of package repo. Releases up to 0.8.0 also wrote
// single backups, in the format of package archive. Both kinds are a [Source]. [RestoreFrom] copies a source's records into
// a new cluster, and [RestorePart] writes some of its objects to a running cluster as any client would. A [Browser]
// lists and reads a source without a cluster.
//
// The package is a client of the cluster. Package place opens a repository by its name, and package
// jobs/backups runs the schedules.
//
// # How a range is read
//
// A bucket on n groups has a quorum of q = n/2+1. An acknowledged write is on q groups, so among any n−q+1 owners of
// its token range, at least one has the write. SaveTo merges the data of that many owners:
//
//  1. It lists the objects of each owner.
//  2. It reads the object logs from one owner.
//  3. It compares them with the other owners' outlines (logs without payloads).
//  4. If they differ, it reads the object record by record, each from an owner that has it.
//
// The chunks of a large object are read together with the record that references them, not with
// their own token range. A backup therefore cannot miss chunks that were written after their range
// was read.
//
// # How changes are found
//
// A repository's catalog has the digest sum of every object and chunk in the cluster, even if the backup omits the object.
// For each token range, SaveTo takes these steps with the same n−q+1 owners:
//
//  1. For each leaf of the owners' digest trees, it adds up the catalog's sums and compares the total with the leaf.
//  2. It lists the objects in the leaves that differ, with their sums.
//  3. It reads each object whose sum differs, and deletes the entries of the objects that no owner lists.
//
// The invariant is that an entry's records are at least as new as its sum. An object is therefore listed before it is
// read. If the owners disagree, or if the read goes to other owners than the listing did, the entry gets a sum that
// matches no state. The next backup then reads the object again. No acknowledged write is missed, because it is on at
// least one of the owners and changes that owner's sum.
//
// # File systems
//
// The objects of a file system must be saved as of one moment, so the scan of the token ranges skips
// them. After the scan, SaveTo copies each file system's metadata with package fscopy, and stores
// the metadata and the blocks apart from the other objects. A restore stores these objects with ordinary
// puts. It stores the superblock last, so that a partly restored file system cannot be mounted.
//
// # Encryption
//
// Replicas decrypt the records that they serve. SaveTo encrypts each such record again before it writes the
// record to a file, with a random key for that file. A node wraps the file's key with a data key, and the
// manifest holds the wrapped data keys. Restore asks a node of the new cluster to unwrap the file's key, and
// stores the records marked as encrypted. Neither function ever has a data key or a master key.
//
// # Access
//
// A restore never widens access. If a record can grant access or delete data, the restore passes it to package held.
// The record has no effect until an administrator confirms it. partial_settings.go has the rules for one bucket, and
// lost_restrictions.go has the rules for damage.
//
// # Damage
//
// A backup continues without a record that no replica can serve; lost.go lists the rules.
//
// RestoreFrom first verifies the backup. It streams each intact [unit], and reads each damaged unit object by object,
// so that it can leave out the unusable records; see [salvage]. RestorePart verifies each record as it reads the record.
// [VerifySource] marks the damaged files of a repository, and SaveTo treats a marked file like a missing file.
//
// # Goroutines and locks
//
// A backup, a restore, a verification and a browser work on several token ranges or units in parallel, and return when all
// goroutines have ended. Each range or unit has its own goroutine, which may start further goroutines to read chunks
// or store records. SaveTo has one more goroutine, which stores its draft periodically.
//
// None of these mutexes is held with another:
//
//   - findings.mu guards the damage that a verification has found.
//   - failures.mu guards the items that could not be saved or restored, and the warnings.
//   - losses.mu guards the lost records.
//   - sorter.mu guards the unsorted items, and is held while they are written to the temporary file.
//   - lostSettings.mu guards the damage that may affect users and settings.
//   - progress.mu guards the progress of a restore, and is held while the progress is written to the cluster.
//
// A local mutex serializes the callback that writes a file system's blocks to the backup.
package backup
