// Package sealing encrypts the secrets that a cluster stores: those of S3 users and of destinations.
//
// A secret is sealed (encrypted) with the public gateway key. The private gateway key is stored in the
// reserved bucket, sealed with each cluster key. An administrator can therefore store a secret without the
// cluster key, a stolen disk reveals no secret, and a rotation of the cluster key rewrites only one record.
//
// The caller runs [Resealer.Run] on one goroutine. The package has no locks.
package sealing
