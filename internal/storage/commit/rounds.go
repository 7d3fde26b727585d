package commit

import (
	"sync"
	"time"
)

// maxTurnWait limits each wait in a round. Without a limit, two backends could deadlock, because the backend with the
// turn may need space that only the waiting backend can free.
const maxTurnWait = 2 * time.Second

// rounds orders the batches of one disk's backends. A round has two phases:
//
//  1. The backends write their batches in turn, for as long as another backend is waiting.
//  2. All of them sync at once. Each backend syncs its own file, but the file system commits its journal only once.
//
// A round only delays calls, so durability does not depend on it. The zero value is an idle disk.
type rounds struct {
	mu        sync.Mutex    // mu guards the fields below.
	changed   chan struct{} // changed is closed at the next change. It is nil if no backend has waited since the last change.
	waiting   int           // waiting counts the backends that wait for a turn.
	members   int           // members counts the backends that have had a turn in this round, and have not left.
	isWriting bool          // isWriting reports that a member has the turn.
	isSyncing bool          // isSyncing reports that the round is in its second phase.
}

// turn is one backend's part in a round. The zero value belongs to no round, and its methods do nothing.
type turn struct {
	rounds    *rounds
	cancel    <-chan struct{}
	isWriting bool
}

// join waits for a turn to write. It returns the zero turn after maxTurnWait, or once cancel is closed.
func (r *rounds) join(cancel <-chan struct{}) turn {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.notify()
	r.waiting++
	ok := r.await(cancel, func() bool { return !r.isWriting && !r.isSyncing })
	r.waiting--
	if !ok {
		return turn{}
	}
	r.members++
	r.isWriting = true
	return turn{rounds: r, cancel: cancel, isWriting: true}
}

// awaitSync passes the turn on, and waits for the second phase. Call it between the write and the sync.
func (t *turn) awaitSync() {
	r := t.rounds
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t.isWriting, r.isWriting = false, false
	r.notify()
	if r.await(t.cancel, func() bool { return r.isSyncing || !r.isWriting && r.waiting == 0 }) {
		r.isSyncing = true
		r.notify()
	}
}

// leave ends the backend's part in the round. Call it once, even if the backend has written nothing.
func (t *turn) leave() {
	r := t.rounds
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members--
	r.isWriting = r.isWriting && !t.isWriting
	r.isSyncing = r.isSyncing && r.members > 0
	r.notify()
}

// await waits for a condition, and reports whether the condition became true before the wait ended. The caller holds
// r.mu.
func (r *rounds) await(cancel <-chan struct{}, holds func() bool) bool {
	if holds() {
		return true
	}
	timeout := time.After(maxTurnWait)
	for isOver := false; !isOver && !holds(); {
		if r.changed == nil {
			r.changed = make(chan struct{})
		}
		changed := r.changed
		r.mu.Unlock()
		select {
		case <-changed:
		case <-cancel:
			isOver = true
		case <-timeout:
			isOver = true
		}
		r.mu.Lock()
	}
	return holds()
}

func (r *rounds) notify() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}
