// Package migrate moves the versions that the S3 gateway of release 0.3.0 stored (see package
// oldversions) into the logs of their objects. ADR 0083 explains the design.
//
// A bucket is migrated in these steps:
//
//  1. [Migrator.Begin] gives the bucket its versioning state in the layout and marks it as
//     migrating. This needs all nodes to be upgraded. From then on every write keeps versions in the
//     new way.
//  2. [Migrator.Prefix] imports each old record, newest first, and then removes it. It also stores each
//     current object again under the version ID in its metadata.
//  3. When no old record is left, Prefix marks the bucket as no longer migrating.
//
// Every step is idempotent and the old records are the only progress state. Any process can therefore
// continue an interrupted migration, and several may work on a bucket at once. [Migrator.Run] works in
// the background, and the gateway calls [Migrator.Key] before it uses a key.
//
// Goroutines: Prefix starts a few and waits for them. The package has no locks.
package migrate
