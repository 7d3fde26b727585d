// Package limit bounds the memory and the time that S3 requests take.
//
// [Budget] admits requests by the memory that they need, through one [Gate] for each kind of
// request. [Body] and [Listener] disconnect a client that stalls. Both count only the time in which
// the gateway waits for the client, so a request may take any time while it makes progress.
// [Writer] ends a request whose body was not read. [Budget.InSteps] serves downloads while slow clients hold the memory.
//
// [Rates] applies the limits on requests and bytes per second, and gives each admitted request a [Pass]. The lock of
// Rates is never held with the lock of a Gate or a Body.
//
// A Gate runs a timer while requests wait or while slow downloads hold most of its memory. Its lock is taken before the
// lock of a Body or a Writer.
package limit
