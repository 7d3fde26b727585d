// Package lockorder provides mutexes that check the lock order. The [Rank]
// types define the order for a process in the mesh, outermost first.
//
// With the build tag invariants, which the race detector runs use, Lock panics
// unless the mutex ranks after every mutex that the goroutine holds. Without
// the tag, a [Mutex] is a plain sync.Mutex.
package lockorder

// Rank is the position of a mutex in the lock order.
type Rank interface{ rank() int }

type (
	// Adoption is held while a new layout is persisted and published.
	Adoption struct{}
	// Watches guards the list of clients that wait for changes.
	Watches struct{}
	// Operations guards the operation state machine.
	Operations struct{}
	// Paths guards the path state machine and the map of links.
	Paths struct{}
	// Members guards the state of other members.
	Members struct{}
	// Leaf guards a few fields. No ranked lock is taken while it is held.
	Leaf struct{}
)

func (Adoption) rank() int   { return 1 }
func (Watches) rank() int    { return 2 }
func (Operations) rank() int { return 3 }
func (Paths) rank() int      { return 4 }
func (Members) rank() int    { return 5 }
func (Leaf) rank() int       { return 6 }
