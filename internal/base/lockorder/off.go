//go:build !invariants

package lockorder

import "sync"

// Mutex is a mutex with rank R in the lock order. The zero value is unlocked.
type Mutex[R Rank] struct{ sync.Mutex }
