package rebalance

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// rebuildRetry is the pause after an attempt that could not rebuild all shards.
const rebuildRetry = 2 * time.Second

// shardWork tracks the rebuilding of shards that follows a task's pulls.
type shardWork struct {
	done    bool
	waiting string // waiting says why the last attempt has failed.
	stuck   string // stuck is set if the last attempt found records that cannot be decoded.
}

// rebuildShards rebuilds the shards for which a task has pulled stubs, and reports whether the task may end. It stops early
// if the wanted function returns false after a change of layout.
//
// A move whose loss is accepted makes one attempt, because the groups that it needs may never respond. The pulls have copied the
// former owner's shards by then. The remaining stubs count as missing shards, and the coder keeps trying to rebuild them.
func (f *Filler) rebuildShards(ctx context.Context, w *filling, l *layout.Snapshot, at *stage, m *layout.Move, wanted func() bool) bool {
	s := &at.shards
	if s.done || m != nil && m.Switched == 0 {
		return true
	}
	if s.stuck == "" {
		waiting := ""
		if w.to.Forms().HasShards() {
			waiting = "the backend is rebuilding its shards"
		}
		w.report(nil, waiting, "")
	}
	running, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for running.Err() == nil && wanted() {
			w.pause(running, pollEvery)
		}
		cancel()
	})
	err := f.cfg.Host.RebuildShards(running, l, w.to, m)
	interrupted := running.Err() != nil
	cancel()
	watching.Wait()
	if *s = (shardWork{done: err == nil || m != nil && m.Accepted && !interrupted}); s.done || interrupted {
		return s.done
	}
	if s.waiting = err.Error(); foci.KindOf(err) == foci.Corrupt {
		s.stuck = s.waiting
	}
	w.report(m, s.waiting, s.stuck)
	w.pause(ctx, rebuildRetry)
	return false
}
