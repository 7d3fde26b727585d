package foci

import "fmt"

// Fenced is the cause of a PreconditionFailed error when a write carries a stale fencing token.
// Token is the greater token that the object has seen for the same lock. Use [errors.As] to get it.
type Fenced struct{ Token uint64 }

// Error returns a message with the greater token that the object has seen.
func (f Fenced) Error() string {
	return fmt.Sprintf("the object has seen the newer token %d, so the lock has another holder", f.Token)
}
