package fusefs

import (
	"maps"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

// The kernel does not say when a repeated system call ends, so the mount considers a retry finished when it exceeds one
// of these limits without opening a file.
const (
	retryIdle    = time.Second // retryIdle is the longest pause between two requests of a retry.
	retryLookups = 256         // retryLookups is the largest number of lookups in a retry.
)

// retry describes a thread that is repeating a system call after ESTALE.
type retry struct {
	opening bool      // opening is true if the system call is an open.
	ino     mount.Ino // ino is the result of the last lookup, or the stale inode before the first lookup.
	lookups int
	expires time.Time
}

// retryTable tracks retries by thread ID. The zero value is empty.
type retryTable struct {
	mu      sync.Mutex
	threads map[uint32]retry
}

// expect records that a request for ino has failed with ESTALE.
func (t *retryTable) expect(thread uint32, ino mount.Ino, opening bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.threads == nil {
		t.threads = map[uint32]retry{}
	}
	maps.DeleteFunc(t.threads, func(_ uint32, r retry) bool { return now.After(r.expires) })
	t.threads[thread] = retry{opening: opening, ino: ino, expires: now.Add(retryIdle)}
}

// take removes and returns a thread's retry.
func (t *retryTable) take(thread uint32) (retry, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, ok := t.threads[thread]
	if !ok {
		return retry{}, false
	}
	delete(t.threads, thread)
	if time.Now().After(r.expires) {
		return retry{}, false
	}
	return r, true
}

// resume puts back a retry after one of its lookups has found ino, which is 0 for a failure.
func (t *retryTable) resume(thread uint32, r retry, ino mount.Ino) {
	if r.lookups++; r.lookups == retryLookups {
		return
	}
	r.ino, r.expires = ino, time.Now().Add(retryIdle)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.threads[thread] = r
}
