// Package identities imports the users, user groups, policies and service accounts of a MinIO server.
//
// [Parse] reads the archive that MinIO exports, and [Run] stores its content in Foci. MinIO evaluates policies
// differently from AWS and Foci, so each policy is translated into a policy that allows the same requests
// (translate.go). The parser and the translation do no I/O. Their rules describe the observed behavior of MinIO
// RELEASE.2025-01-20, and test/importing compares the results with a real server.
//
// These invariants hold:
//
//  1. If a translation cannot be exact, the translated Allow allows less, and the translated Deny denies more. Each
//     such difference is a [Finding].
//  2. If a Deny, an expiry or the parent of a service account cannot be carried over, the affected key is imported as disabled.
//  3. A run changes an identity only if an earlier run from the same source created it. Package account enforces this
//     rule; see [account.Import]. The source's revocations always apply (revoke.go), and no run undoes a change or a
//     removal in Foci (changed.go).
//  4. An imported identity gets policies but none of Foci's native rights, so it never becomes an administrator. No
//     finding and no error contains a secret.
//
// Some parents of service accounts, such as MinIO's root user, are not imported as users. A stand-in is a user that the
// import creates to own the service accounts of such a parent. Nobody knows the secret of a stand-in.
//
// The provenance of an identity is its [account.Import]. It names the source, and holds a digest of the imported settings.
// Its basis lists the imported policies and user groups, so that a run can tell them from those that were added in Foci.
//
// The package starts no goroutines.
package identities
