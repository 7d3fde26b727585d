// Package recoverykey implements the recovery key, which opens a cluster's encrypted backups after the loss of the cluster.
//
// There are three levels:
//
//  1. The recovery [Key] is an age identity. Only its owner has it.
//  2. A secret derives from the recovery key, and does not reveal that key. The nodes keep the secret and the public half of
//     the key in the layout, encrypted with the cluster key; see [Secrets].
//  3. The key of a repository derives from the secret and the ID in the repository's [Header]. A node gives that key to an
//     administrator.
//
// For each backup, a node seals (encrypts) a [Bundle] to the public half. The bundle holds the repository's key, the secrets,
// the cluster keys and the master keys.
//
// These invariants keep the keys safe:
//
//  1. A node seals only to the public half in its [Secrets]. Only a holder of the cluster key can change the Secrets;
//     see [Change].
//  2. Anybody can encrypt to a public half, so a bundle is authentic only if it contains the secret that derives from
//     the recovery key that decrypts the bundle.
//  3. Outside a sealed bundle, no response contains a secret, a cluster key or a master key.
//
// The package starts no goroutines and has no locks. Only [Load] does I/O.
package recoverykey
