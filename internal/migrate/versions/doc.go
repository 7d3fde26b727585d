// Package versions moves the versions that the S3 gateway of release 0.3.0 stored (see package
// oldversions) into the logs of their objects. ADR 0083 explains the design.
//
// A bucket is migrated in these steps:
//
//  1. [oldversions.Store.Begin] gives the bucket its versioning state in the layout and marks it as
//     migrating. From then on every write keeps versions in the object's log.
//  2. [Migrator.Bucket] imports each old record, newest first, and then removes it. It also stores each
//     current object again under the version ID in its metadata.
//  3. When no old record is left, Bucket marks the bucket as no longer migrating.
//
// Every step is idempotent and the old records are the only progress state. Any node can therefore
// continue an interrupted migration, and several may work on a bucket at once. [Migrator.Run] works in
// the background, and keeps looking for buckets, because a restore can bring the old format back. Until a bucket is
// migrated, the gateway serves only reads of its current objects.
//
// Goroutines: Bucket starts a few and waits for them. The package has no locks.
package versions
