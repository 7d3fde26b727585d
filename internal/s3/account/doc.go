// Package account manages the key pairs of S3 clients. There are two kinds of key pair.
//
// A user has a record in the reserved bucket with its rights and secrets. The secrets are sealed
// (encrypted) by package sealing.
//
// A derived pair has no record. Its secret is derived from the cluster key and the access key. The
// access key is the client's name followed by its encoded rights, as in "reader~cGhvdG9zPXI". The
// rights are omitted if the client may read and write all buckets. The rights cannot be forged,
// because the secret depends on the whole access key.
//
// A user's record overrides derived pairs with the same name, even after the user is removed.
//
// Directory.mu is never held with another lock or during I/O.
package account
