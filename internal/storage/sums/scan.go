package sums

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/pace"
)

const (
	leavesPerStep = 64          // leaves per scan step if the tree is sized for all objects; they hold about a thousand objects
	sleepRatio    = 3           // ratio of sleep time to work time
	scanRetry     = time.Minute // delay before a failed scan is retried

	// fullSpeedTime is how long a scan runs before it starts to sleep between steps, so that a node that lives
	// only for seconds can finish. A scan also skips its sleeps if a backend that is receiving a range
	// transfer has requested the sums within this time.
	fullSpeedTime = time.Second
	retryDelay    = 100 * time.Millisecond // retry delay suggested to requesters while the sums are incomplete
)

var errStopped = errors.New("stopped")

// run scans whenever there are no sums, or the tree has become too small.
func (k *Keeper) run() {
	for {
		if k.needsScan() {
			begun := time.Now()
			err := k.fill(k.depth())
			switch {
			case errors.Is(err, errStopped):
				return
			case err != nil:
				k.cfg.Log.Warn("digest sums cannot be rebuilt from the index", "err", err)
				if !pace.Sleep(scanRetry, k.stop) {
					return
				}
				continue
			}
			k.cfg.Log.Debug("digest sums taken from the index", "set", k.set, "took", time.Since(begun))
			if k.set != 0 {
				continue // the number of objects was unknown before this scan
			}
		}
		select {
		case <-k.grow:
		case <-k.stop:
			return
		}
	}
}

func (k *Keeper) needsScan() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.tree == nil || k.tree.Crowded()
}

// depth returns the depth of the next tree. For sets other than 0, the number of objects is
// known only after a first scan.
func (k *Keeper) depth() int {
	if k.set == 0 {
		return digest.DepthFor(2 * k.cfg.Objects()) // leave room, because growing takes a scan
	}
	return digest.DepthFor(k.Status().Objects)
}

// step returns the number of leaves that one scan step reads in a tree of the given depth.
func (k *Keeper) step(depth int) int {
	return max(1, leavesPerStep>>max(0, digest.DepthFor(k.cfg.Objects())-depth))
}

// fill builds a new tree by scanning all objects. The old tree stays up to date until the new
// one replaces it.
func (k *Keeper) fill(depth int) error {
	k.mu.Lock()
	k.next, k.filled = digest.New(depth), 0
	k.mu.Unlock()
	var err error
	step := k.step(depth)
	started := time.Now()
	for i := 0; i < 1<<depth && err == nil; i += step {
		begun := time.Now()
		if err = k.read(i, step, depth); err == nil && time.Since(started) > fullSpeedTime && !k.isAwaited() && !pace.Sleep(sleepRatio*time.Since(begun), k.stop) {
			err = errStopped
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.tree = k.next
	}
	k.next = nil
	return err
}

// isAwaited reports whether a backend that is receiving a range transfer is waiting for the sums.
func (k *Keeper) isAwaited() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.tree == nil && time.Since(k.lastUrgentRequest) < fullSpeedTime
}

// read adds the objects of the leaves [i, i+step) to the tree being built.
func (k *Keeper) read(i, step, depth int) error {
	select {
	case k.gate <- struct{}{}:
	case <-k.stop:
		return errStopped
	}
	held := true
	release := func() {
		if held {
			held = false
			<-k.gate
		}
	}
	defer release()
	k.mu.Lock()
	k.filled = i + step
	k.mu.Unlock()
	from, to := ring.TokenRange{First: digest.Span(depth, uint32(i)).First, Last: digest.Span(depth, uint32(i+step-1)).Last}.IDs()
	return k.cfg.Scan(from, to, func(id foci.ID, set uint32, v *record.ReplicaState) bool {
		release() // the scan has taken its snapshot
		if set != k.set {
			return true
		}
		c := digest.Change{Prefix: id.Prefix(), Node: k.cfg.Key.Object(&id, v)}
		k.mu.Lock()
		defer k.mu.Unlock()
		k.next.Apply(&c)
		return true
	})
}
