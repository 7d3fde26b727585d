package upload

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
)

const (
	maxCleanups     = 4    // number of uploads that are cleaned up concurrently
	maxCleanupQueue = 1024 // number of running and waiting cleanups

	maxCleanupAttempts = 6
	firstCleanupPause  = 100 * time.Millisecond // The pause doubles after each attempt.
)

// Cleaner cleans up after uploads in the background, with one goroutine per task. This is best effort: [Store.Expire]
// removes any records that remain, and the nodes free unused parts when they expire.
type Cleaner struct {
	running context.Context
	log     *slog.Logger
	tasks   sync.WaitGroup
	slots   chan struct{} // slots is a semaphore for the running tasks.
	queue   chan struct{} // queue also counts the waiting tasks.
}

// NewCleaner returns a cleaner whose tasks run with the given context.
func NewCleaner(ctx context.Context, log *slog.Logger) *Cleaner {
	return &Cleaner{running: ctx, log: log, slots: make(chan struct{}, maxCleanups), queue: make(chan struct{}, maxCleanupQueue)}
}

// Go starts a task for the upload with the given ID. It drops the task if the queue is full. The task
// must be idempotent.
func (c *Cleaner) Go(id string, task func(context.Context) error) {
	select {
	case c.queue <- struct{}{}:
	default:
		c.log.Warn("too many multipart uploads await cleanup; the space of this upload returns later", "upload", id)
		return
	}
	c.tasks.Go(func() {
		defer func() { <-c.queue }()
		if err := c.run(task); err != nil {
			c.log.Debug("cannot clean up after a multipart upload; its space returns later", "upload", id, "err", err)
		}
	})
}

// run repeats a task while the task fails with Busy. All replicas must confirm under one layout that content
// is unused, so any change of the layout, even for another bucket, can interrupt a task in a healthy cluster.
// A task holds no slot while it pauses.
func (c *Cleaner) run(task func(context.Context) error) error {
	pause := firstCleanupPause
	for attempt := 1; ; attempt++ {
		c.slots <- struct{}{}
		err := task(c.running)
		<-c.slots
		if err == nil || foci.KindOf(err) != foci.Busy || attempt == maxCleanupAttempts {
			return err
		}
		c.log.Debug("the cleanup after a multipart upload was interrupted; will retry", "err", err)
		if !wait.For(c.running, pause) {
			return err
		}
		pause *= 2
	}
}

// Pending returns the number of running and waiting tasks.
func (c *Cleaner) Pending() int { return len(c.queue) }

// Wait waits until all tasks have ended.
func (c *Cleaner) Wait() { c.tasks.Wait() }
