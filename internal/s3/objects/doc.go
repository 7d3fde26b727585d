// Package objects handles the S3 operations that read, write, copy, delete and list objects. Each type serves one
// request, which the gateway has authenticated and passed to [access.Checker.Authorize].
//
// [Deletes.DeleteMany] runs up to 96 goroutines. The package has no locks.
package objects
