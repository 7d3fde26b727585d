package ttlcache

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
)

// Fresh lets concurrent callers share a read, for values that must never be stale. A read that is already running may
// have missed a write that completed before the call, so a caller waits for that read to end, and shares the next read.
// The zero value is ready for concurrent use.
type Fresh[V any] struct {
	calls atomic.Uint64 // calls numbers the calls of Do.
	reads singleflight.Group
}

// freshPause is the time between two reads if calls overlap. It lets the server read the requests that have already arrived,
// so that they share the next read. A longer pause would add more latency than it saves CPU time.
const freshPause = 150 * time.Microsecond

type freshResult[V any] struct {
	value V
	calls uint64 // calls is the number of the last call that began before the read.
}

// Do returns the result of a read that began after Do was called. All callbacks for one key must be equivalent, and must
// have a timeout of their own, because they ignore the cancellation of ctx.
func (f *Fresh[V]) Do(ctx context.Context, key string, read func(context.Context) (V, error)) (V, error) {
	call := f.calls.Add(1)
	for pause := time.Duration(0); ; pause = freshPause {
		shared, err, _ := f.reads.Do(key, func() (_ any, err error) {
			time.Sleep(pause)
			r := freshResult[V]{calls: f.calls.Load()}
			r.value, err = read(context.WithoutCancel(ctx)) // Other callers may wait for the result.
			return r, err
		})
		if r := shared.(freshResult[V]); r.calls >= call {
			return r.value, err
		}
	}
}
