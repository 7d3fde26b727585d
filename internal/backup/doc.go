// Package backup saves the content of a cluster to a directory and restores it into another
// cluster; see [Save], [Verify] and [Restore]. docs/operations/backup.md describes what a
// backup contains. Package archive implements the file format.
//
// # How a range is read
//
// A bucket on n groups has a quorum of q = n/2+1. An acknowledged write is on q groups, so any
// n−q+1 owners of its token range include one that has it. Save takes the union of that many
// owners:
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
// # File systems
//
// The objects of a file system must be saved as of one moment, so the scan of the token ranges skips
// them. After the scan, Save takes a snapshot of each file system (see package snapshot), and writes
// the snapshot's metadata and blocks to separate files. Restore stores these objects with ordinary
// puts. It stores the superblock last, so that a partly restored file system cannot be mounted.
//
// # Encryption
//
// Replicas decrypt the records that they serve. Save encrypts each such record again before it writes the
// record to a file, with a random key for that file. A node wraps the file's key with a data key, and the
// manifest holds the wrapped data keys. Restore asks a node of the new cluster to unwrap the file's key, and
// stores the records with their marks. Neither function ever has a data key or a master key.
//
// # Goroutines
//
// Save and Restore work on several ranges or files in parallel, and return when all goroutines have
// ended. Each range or file has its own goroutine, which starts further goroutines to read chunks
// or store records. Locks guard only the lists of finished and damaged files, the file that receives a
// file system's blocks, and the progress of a restore.
package backup
