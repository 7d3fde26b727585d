// Package place turns the name of a backup location into an open repository. The command line and the schedules share it.
//
// A [Location] is a local directory, a prefix at a destination of the cluster, or a prefix in an S3 store that the
// caller connects to directly. [Open] needs an existing repository. [Create] also makes a new one, so its caller must
// first rule out that an earlier repository has vanished from the location.
//
// A *raw* store holds the files as they are on the disk or in the S3 store. A raw store is a repository if it has the file
// [repo.MarkerName]. An open directory checks that file at each call, so a disk that is unmounted during a run causes
// [ErrVanished], and never looks like a repository with missing files.
//
// In an S3 store with object lock, [Place.Lock] protects a new backup, [Access.AsOf] reads a repository whose files were
// hidden or overwritten, and [Suspect] finds the time to read.
//
// Only Place.Lock starts goroutines, and it waits for them. No mutex is held with another mutex.
package place
