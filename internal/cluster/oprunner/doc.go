// Package oprunner runs the operations of a process over the mesh. It performs
// the I/O for the pure state machine [core.Machine].
//
// A [Runner] owns the payloads that may still be sent ([Payload]), and the limits
// on pending operations and payload bytes. It spreads the operations over several
// lanes, each with its own state machine, so that they can run on many CPUs. It
// uses [Layouts] to find the owners of an object and [Paths] to send attempts.
//
// # Goroutines
//
// The package starts no goroutines. Events arrive on the goroutine of a caller
// (Run, GiveUp), the mesh (a response or link change), membership (a new
// layout) or the timer. The goroutine that delivers an event also executes its
// effects. [Op.Done] can therefore run on any of these goroutines. It runs with
// no lock held and must return quickly.
//
// # Locks
//
// [lane.mu] guards a state machine, and no goroutine holds two lanes. The runner finds paths and reads
// transfer progress while it holds that lock, so the locks of pathfinder,
// membership and the mesh come after it. The locks of alarm and Payload are
// taken alone. Responses are decoded and hashed with no lock held.
package oprunner
