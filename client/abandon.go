package client

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/record"
)

const (
	maxAbandoned    = 4096      // maxAbandoned limits the failed writes whose chunks wait to be freed.
	abandonWindow   = 4         // abandonWindow is how many failed writes are freed at a time.
	abandonPatience = time.Hour // abandonPatience is how long the client keeps trying to free the chunks.
)

var abandonRetries = backoff.Policy{First: 200 * time.Millisecond, Max: 30 * time.Second}

// abandoned frees the chunks of failed writes in the background. The nodes free any remaining chunks when the upload expires.
type abandoned struct {
	waiting atomic.Int32
	running chan struct{} // running is a semaphore.
}

// abandon frees the chunks of a failed write to n. The unlisted argument has chunks that no manifest record references,
// so abandon frees them directly. The listed argument has chunks for which a replica may hold a manifest record. Those
// chunks are released through the claims protocol, which frees a chunk only if no object uses it.
func (s *Session) abandon(n foci.Name, unlisted, listed []record.Manifest) {
	isEmpty := func(m record.Manifest) bool { return m.Size == 0 }
	unlisted, listed = slices.DeleteFunc(unlisted, isEmpty), slices.DeleteFunc(listed, isEmpty)
	if len(unlisted) > 0 {
		s.client.retryInBackground(func(ctx context.Context) error { return s.free(ctx, n, unlisted) })
	}
	if len(listed) > 0 {
		s.client.retryInBackground(func(ctx context.Context) error { return s.release(ctx, n, listed) })
	}
}

// retryInBackground repeats a task until it succeeds, is refused, or the client closes. It drops the task if too many
// tasks are waiting.
func (c *Client) retryInBackground(task func(context.Context) error) {
	a := &c.abandoned
	if a.waiting.Add(1) > maxAbandoned {
		a.waiting.Add(-1)
		return
	}
	go func() {
		defer a.waiting.Add(-1)
		ctx, cancel := context.WithTimeout(context.Background(), abandonPatience)
		defer cancel()
		for attempt := 0; ctx.Err() == nil; attempt++ {
			a.running <- struct{}{}
			err := task(ctx)
			<-a.running
			if err == nil || errors.Is(err, foci.Denied) || errors.Is(err, foci.Invalid) || errors.Is(err, foci.NotFound) {
				return
			}
			select {
			case <-time.After(abandonRetries.Delay(attempt)):
			case <-c.Done():
				return
			}
		}
	}()
}

// Abandon gives up an upload like [Upload.Abort], but frees the parts in the background, and retries for an hour.
// Abandon may be called after a Complete whose outcome is unknown. In that case, either the object keeps its content,
// or the completion never takes effect. After such a Complete, only a node client can free the parts. After a
// successful Complete, Abandon does nothing.
//
// Abandon knows only about calls of Complete on u. Do not call it if another process may have completed the parts or may
// still do so, because the object would lose its content.
func (u *Upload) Abandon() {
	u.end(errAborted)
	u.finishing <- struct{}{}
	defer func() { <-u.finishing }()
	if u.result != nil {
		return
	}
	_ = u.wait(context.Background()) // The parts that are being stored have been canceled.
	u.mu.Lock()
	all := u.stored()
	u.mu.Unlock()
	if u.manifest != nil {
		u.s.abandon(u.name, nil, all)
	} else {
		u.abandonNamed(all)
		u.s.abandon(u.name, u.unnamed(all), nil)
	}
}

// abandonNamed cleans up after a manifest record has lost its compare-and-set. It releases the record's chunks that are
// in the own argument.
func (u *Upload) abandonNamed(own []record.Manifest) {
	u.s.abandon(u.name, nil, slices.DeleteFunc(slices.Clone(own), func(m record.Manifest) bool {
		return !slices.ContainsFunc(u.named, func(named record.Manifest) bool { return named.Upload == m.Upload })
	}))
}
