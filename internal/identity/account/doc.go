// Package account manages the identities of S3 clients and of the console's users. There are four kinds of key pair.
//
// A user has a record in the reserved bucket with its rights and secrets. The secrets are sealed
// (encrypted) by package sealing. The access key is the user's name.
//
// A derived pair has no record. Its secret is derived from the cluster key and the access key. The
// access key is the client's name followed by its encoded rights, as in "reader~cGhvdG9zPXI". The
// rights are omitted if the client may read and write all buckets. The rights cannot be forged,
// because the secret depends on the whole access key. A user's record overrides derived pairs with the
// same name, even after the user is removed.
//
// A named key, such as "key~~alice~~backup", belongs to a user or to a person from an OpenID provider. One
// record holds all keys of an owner. An administrator can choose another access key for it; see chosen_keys.go.
//
// A session, such as "tmp~~AB12", has no record. Its token holds an encrypted [Identity].
//
// An Identity names the records on which a client's access depends. For each record, the Identity also holds a value
// that changes if the record is removed and created again. The rights always come from the present records, so removing
// a record invalidates the keys, sessions and console logins that depend on it. Access that has ended never returns;
// see lifetime.go and lost_roles.go. The name of a removed user or role is not reused by default; see removed.go.
//
// Users, user groups, roles and named keys can have identity policies. A [Client] carries them in compiled form; see
// attach.go. An identity that was imported from another object store records where it came from (its provenance); see
// imported.go.
//
// A Directory runs one goroutine while it records when keys were last used, and another while it stores the roles that
// people have lost. Its mutexes are never held with another lock or during I/O.
package account
