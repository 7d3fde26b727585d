// Package cryptrepo encrypts a repository of backups. It wraps the *raw* store, which holds the files as they are on the disk
// or in the S3 store, so that package repo and its users need not know of the encryption. Package recoverykey explains the
// keys, and docs/internals/storage-format.md describes the files.
//
// # Files
//
//	foci-encryption.json  the header, from which a node or a recovery key derives the repository's key
//	foci-encryption.copy  a second copy of the header
//	keys/SET-MAC.age      one set of the cluster's keys, sealed to the recovery key
//	backups/ID.keys       the sealed set of keys that the nodes had when backup ID ended
//
// The header, the files in keys/ and the repository's marker are stored as they are. All other files are encrypted with a key
// that derives from the repository's key and the file's name, so a file does not open under another name.
//
// The files in keys/ are never deleted, because a node may lose a key that the stored data still needs. Each key
// rotation adds one file. The file backups/ID.keys accompanies the second copy of the manifest: it is written, verified
// and deleted with that copy.
//
// The package starts no goroutines and has no locks.
package cryptrepo
