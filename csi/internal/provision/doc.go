// Package provision creates, expands and deletes the volumes and snapshots of the CSI driver.
//
// A volume is a file system, and a snapshot is a snapshot of that file system. Each has a record in the reserved bucket
// foci.csi, which only administrators can access. The key of a record is derived from the name that Kubernetes has
// chosen. An ID is that key with a random suffix, and is also the name of the bucket or of the file system's snapshot.
//
// Records change only by compare-and-set. These invariants make every call safe if it is repeated, is interrupted, or
// runs in two controllers at once:
//
//  1. A record names a bucket before the bucket is created, and until the bucket is deleted. The driver deletes only
//     buckets that a record names, and the random suffix ensures that the driver itself created them.
//  2. Only one process fills a bucket. A process that finds the unfinished volume of another process chooses a new
//     ID, and abandons the old bucket.
//  3. A volume becomes ready only when its bucket is complete, and only if its record still has that bucket's ID.
//     No caller learns an ID before that.
//  4. A volume's record lists a snapshot before the snapshot is taken, and until the snapshot is removed. A deleted
//     volume keeps its bucket until that list is empty.
//
// Each operation runs on a goroutine of package serial. The package has no locks.
package provision
