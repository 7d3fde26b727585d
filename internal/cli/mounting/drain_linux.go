package mounting

import (
	"context"
	"time"

	"github.com/foci-store/foci"
)

// The kernel's own write-back counts as finished when no write has arrived for drainQuiet. A program that keeps
// writing delays the end by at most drainLimit.
const (
	drainQuiet = 200 * time.Millisecond
	drainLimit = 2 * time.Second
)

// drainKernel makes the kernel hand over the pages that programs have changed through mmap. That can need the
// cluster. drainKernel gives up when ctx ends, or when it makes no progress after foci umount --force.
func (m *Mount) drainKernel(ctx context.Context) error {
	if m.fileSystem == nil {
		return nil
	}
	complete := make(chan bool, 1)
	go func() { complete <- m.writeBack() }()
	var check <-chan time.Time
	var writes uint64
	for {
		select {
		case ok := <-complete:
			if !ok {
				return m.mappedPagesLost("a write failed")
			}
			return nil
		case <-ctx.Done():
			return m.mappedPagesLost("gave up waiting for the cluster")
		case <-m.forced:
		case <-check:
			if m.writes.Load() == writes {
				return m.mappedPagesLost("the unmount was forced while open files waited for the cluster")
			}
		}
		writes, check = m.writes.Load(), time.After(forcePatience)
	}
}

// writeBack waits for the kernel's dirty pages, and reports whether the volume has accepted all of them.
func (m *Mount) writeBack() bool {
	failed := m.failedWrites.Load()
	if !m.fileSystem.WriteBack() {
		return true
	}
	// Older kernels do not wait for the pages whose write-back they had already started.
	for start := time.Now(); time.Since(start) < drainLimit; {
		before := m.writes.Load()
		if time.Sleep(drainQuiet); m.writes.Load() == before {
			break
		}
	}
	return m.failedWrites.Load() == failed
}

func (m *Mount) mappedPagesLost(why string) error {
	return &foci.Error{
		Kind: foci.OutcomeUnknown, Op: "unmount", Where: m.cfg.Dir, Msg: why + ", so changes through mmap since the last msync may be lost",
		Fix: "check the files that programs had open for writing",
	}
}
