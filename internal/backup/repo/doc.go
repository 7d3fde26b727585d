// Package repo implements a repository: a directory or an S3 prefix with many backups that share files.
// Package backup moves the data between a repository and a cluster.
//
// # Files
//
//	foci-repository.txt a note that marks the repository
//	backups/ID.json     the [Manifest] of a complete backup
//	backups/ID.copy     a second copy of that manifest
//	backups/ID.draft    the manifest of a backup that is running or was interrupted
//	backups/ID.removed  a marker that cancels an unfinished backup
//	backups/ID.gone     a marker that shows the cluster that an operator has removed the backup
//	backups/ID.reading-… a [Lease], which keeps the backup from expiring
//	data/PART/ID-N.cat  a layer of a catalog
//	data/PART/ID-N.pack records, as frames of package archive
//	damaged/PART/NAME   a marker that keeps new backups from using the damaged file data/PART/NAME
//
// A backup divides its objects among parts. The catalog of a part has one [Entry] for each object, which gives the
// object's state in the cluster and the positions of its records in the packs. A catalog is a stack of layers, in
// which a later entry replaces an earlier one. A manifest lists all layers of all parts, and the top layer lists
// all packs of the part. A backup therefore never needs another manifest.
//
// A new backup starts as a copy of an earlier manifest, its parent, and adds layers with the changed objects. Each entry is valid
// independently of the others, so a draft can be a parent too. That is how a backup resumes.
//
// # Garbage collection
//
// Manifests and drafts are the roots. [Collect] deletes the data files that no root needs. It takes no lock, and
// its safety depends on no clock:
//
//  1. A data file is written once, under the ID of its backup, after that backup's draft.
//  2. A draft protects all files with its ID, and the files that it lists. Once the draft is written, its list gains no
//     further file of another backup.
//  3. [Begin] writes the draft and then checks that the parent is unchanged. A commit writes the manifest and then
//     deletes the draft, if the store allows that. A needed file thus always has a root.
//  4. When a new root takes over from an old root, the new name sorts after the old name. An ascending listing can miss
//     the old root because that root was deleted, but the listing then still sees the new root.
//  5. Collect lists the data files first. It then reads the roots, until a listing shows no root that it has not read.
//  6. A removed draft leaves a permanent marker, which makes every root with that ID invalid. A process that is still
//     writing the removed backup therefore cannot publish a backup whose files are being deleted.
//
// The store must be strongly consistent. It need not support conditional writes.
//
// # Goroutines
//
// Only Collect and [VerifyShare] start goroutines, and they wait for them. A Lease has one goroutine until it ends. A [Draft] is safe for concurrent use, and so are different
// objects of one [Catalog]. An [Editor] is not. Draft.writing is locked before Draft.mu.
package repo
