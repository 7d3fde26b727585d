package mount

// env holds the state that every part needs. Each part embeds a pointer to the machine's env.
type env struct {
	scheduler
	cfg     Config
	stats   Stats // stats holds the counters, which any part may increase.
	limits  limits
	closing bool // closing reports that Shutdown has begun.
}

// callSource lets the tasks of a part run file system operations. A [Call] can reach every part, so a part that has a
// callSource may cause changes in parts for which it has no field.
type callSource interface {
	// beginInternal starts a call.
	beginInternal() *Call
}

// working reports whether the mount still accepts calls.
func (e *env) working() bool { return e.fatal == 0 && !e.closing }

// beginClosing makes the mount reject further calls and end its session.
func (e *env) beginClosing() {
	e.closing = true
	e.wake()
}
