//go:build !invariants

package lockorder

import (
	"sync"

	"github.com/foci-store/foci/internal/base/wait"
)

// Mutex is a mutex with rank R in the lock order. The zero value is unlocked.
type Mutex[R Rank] struct{ sync.Mutex }

// WaitMutex is a [wait.Mutex] with rank R in the lock order.
type WaitMutex[R Rank] struct{ wait.Mutex }
