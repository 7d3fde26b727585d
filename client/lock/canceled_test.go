package lock_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// slowDisks delays the writes to the logs from the time at which isStalled is set until resumed is closed.
type slowDisks struct {
	isStalled atomic.Bool
	waiting   atomic.Int32
	resumed   chan struct{}
}

func (d *slowDisks) Begin(c diskhealth.Call) (none diskhealth.Ticket) {
	if d.isStalled.Load() && c.Op == diskhealth.Sync && strings.Contains(c.Path, datadir.SegmentsDir) {
		d.waiting.Add(1)
		<-d.resumed
	}
	return none
}

func (*slowDisks) End(diskhealth.Ticket) {}

// The write that joins the queue can take effect after Lock has been canceled, and after the session has read the lock
// without finding the entry. That entry must not keep the lock.
func TestCanceledDuringItsWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks := &slowDisks{resumed: make(chan struct{})}
		c := newClusterWith(t, func(_ int, cfg *node.Config) { cfg.FS = vfs.Observe(vfs.NewCrashable(), disks) })
		resume := sync.OnceFunc(func() { close(disks.resumed) })
		defer resume()
		canceled, other := c.session(time.Hour).Mutex("m"), c.session(time.Hour).Mutex("m")
		held, err := canceled.Lock(t.Context())
		must(t, err)
		must(t, held.Unlock(t.Context()))
		observer := c.dial()
		store, object := observer.Session(client.SessionOptions{Ack: foci.All}), foci.Name{Bucket: bucket, Key: "m"}
		must(t, putWith(t, store, "all logs are idle", client.Fence{}))
		free, err := store.Stat(t.Context(), object)
		must(t, err)

		disks.isStalled.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ended := make(chan error, 1)
		go func() {
			_, err := canceled.Lock(ctx)
			ended <- err
		}()
		testwait.True(t, time.Minute, "each replica syncs the entry", func() bool { return disks.waiting.Load() >= 3 })
		reads := servedBy(t, observer)["query"]
		cancel()
		if <-ended == nil {
			t.Fatal("the canceled call has acquired the lock")
		}
		testwait.True(t, time.Minute, "the session reads the lock", func() bool { return servedBy(t, observer)["query"] >= reads+2 })
		resume()
		_, err = store.Await(t.Context(), object, free.Version)
		must(t, err)

		ctx, cancel = context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		_, err = other.Lock(ctx)
		must(t, err)
	})
}
