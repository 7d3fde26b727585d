// Package destroyed lists the destroyed records that a replay must skip. A [List] owns the files destroyed and
// destroyed.complete, and knows whether a crash could still undo a destruction.
//
// The package has no goroutines. List.mu orders the writes of both files, and no other lock is taken under it.
package destroyed
