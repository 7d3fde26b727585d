// Package importer copies buckets from another S3 store into Foci, with their versions and settings.
//
// An import of a whole MinIO begins with its identities (minio.go). [Run] then imports one bucket at a time, in these steps:
//
//  1. It creates the bucket, and copies the settings (bucket.go, policy.go and settings.go).
//  2. It joins the source's listing with Foci's listing by key (walk.go).
//  3. For each key, a planner finds the missing versions and chooses their IDs (plan.go).
//  4. A worker streams each missing version into Foci, oldest first. The version is committed only after its
//     content has been verified (copy.go and verify.go).
//
// These invariants hold:
//
//  1. A run depends on no local state. Each copy records which version of the source it came from (identity.go), so a
//     run resumes any earlier run.
//  2. Without [Options.Overwrite], no newer write in Foci is replaced or hidden, and no lock is weakened. A copy that
//     was deleted in Foci stays deleted (ledger.go).
//  3. A copy is deleted only with [Options.Delete], and only after a second request has confirmed that its original is gone.
//     A listing alone does not prove that a key is gone (hidden.go).
//  4. If a mirror has copied a version from Foci to the source, that copy is not imported back (mirrored.go).
//  5. A copied policy allows nothing that the source refuses, and keeps every Deny (policy_convert.go).
//  6. Everything that is not carried over is reported as a [Finding].
//
// The caller's goroutine reads both listings, and starts up to [Options.Parallel] workers. One mutex
// serializes the calls of [Options.Report], and another guards the ledger. They are never held together.
package importer
