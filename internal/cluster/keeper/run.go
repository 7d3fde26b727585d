package keeper

import (
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// reopenInterval is the retry interval after the directory fails to open.
const reopenInterval = 10 * time.Second

// run keeps this node's Raft server consistent with the layout until Close.
func (k *Keeper) run() {
	defer close(k.done)
	for {
		var again <-chan time.Time
		if wait := k.step(); wait > 0 {
			again = time.After(wait)
		}
		var elected <-chan bool
		if s := k.server.Load(); s != nil {
			if r := s.raft.Load(); r != nil {
				elected = r.LeaderCh()
			}
		}
		select {
		case <-k.ctx.Done():
			return
		case <-k.wake:
		case <-elected:
		case <-again:
		}
	}
}

// step performs the next pending action and returns the delay before the next
// step. Zero means to wait for an event.
func (k *Keeper) step() time.Duration {
	current := k.c.Host.Layout()
	if current == nil {
		return 0
	}
	keeper := slices.Contains(current.KeeperIDs(), k.c.Node)
	s := k.server.Load()
	if s == nil {
		if _, err := k.c.FS.Stat(k.dir()); err != nil && !keeper {
			k.stoppedReason.Store(nil)
			return 0
		}
		var err error
		s, err = k.open(current.Lineage)
		if isDamage(err) {
			return k.discardDamaged(nil, err)
		}
		if err != nil {
			return k.reportNotRunning(slog.LevelWarn, reopenInterval, "the directory "+k.dir()+" cannot be opened: "+err.Error()+"; if the directory is damaged, remove it, and the keeper will rejoin with a new one")
		}
		k.server.Store(s)
	}
	if current.Ends(s.lineage) > 0 {
		// A recovery of the keepers has started a new lineage. This server's log belongs to the old lineage, so the
		// server must not commit any more layouts.
		return max(k.removeServer(s), time.Millisecond)
	}
	r := s.raft.Load()
	switch f := s.failure.Load(); {
	case f != nil && isDamage(*f):
		return k.discardDamaged(s, *f)
	case f != nil:
		s.halt()
		return k.reportNotRunning(slog.LevelError, 0, "the directory "+k.dir()+" has failed: "+(*f).Error()+"; restart the node")
	case r == nil:
		return k.startRaft(s, current)
	case s.leads() && k.leadsStrayCluster(s, r, current):
		return max(k.removeServer(s), time.Millisecond) // afterwards the node joins the Raft cluster that committed the layout
	case s.leads():
		return k.reconcileMembers(s, r)
	default:
		return k.joinOrLeave(s, r, current, keeper)
	}
}

// reportNotRunning records why the Raft server is not running, and logs the reason if it has
// changed. It returns retryAfter, so that the caller can return the result as its next delay.
func (k *Keeper) reportNotRunning(level slog.Level, retryAfter time.Duration, reason string) time.Duration {
	if old := k.stoppedReason.Swap(&reason); old == nil || *old != reason {
		k.c.Log.Log(k.ctx, level, "this node's keeper is not running", "reason", reason)
	}
	return retryAfter
}

// Dir is the subdirectory of a node's directory that holds the keeper's Raft state.
const Dir = "keeper"

func (k *Keeper) dir() string { return k.c.FS.PathJoin(k.c.Dir, Dir) }

// removedDir returns the path to which the directory is renamed before it is deleted. The rename ensures
// that a partly deleted directory is never opened.
func (k *Keeper) removedDir() string { return k.dir() + ".removed" }

func (k *Keeper) open(lineage foci.Birth) (*server, error) {
	if err := k.c.FS.RemoveAll(k.removedDir()); err != nil {
		return nil, err
	}
	files := vfs.WaitForSpace(k.c.FS, time.Second)
	k.files.Store(files)
	s, err := openServer(&k.c, files, k.dir(), lineage, k.ctx.Done(), k.Adopted)
	if err != nil {
		return nil, err
	}
	s.adopter.Go(func() { k.adopt(s) })
	return s, nil
}

// joinOrLeave runs on a server that is not the leader. If the node is a keeper but not yet a
// Raft voter, joinOrLeave prompts the leader to add it. If the node is neither a keeper nor a
// Raft member, joinOrLeave deletes the server.
func (k *Keeper) joinOrLeave(s *server, r *raft.Raft, current *layout.Snapshot, keeper bool) time.Duration {
	if keeper && slices.Contains(r.GetConfiguration().Configuration().Servers, s.self.voter()) {
		return 0
	}
	// The query also notifies the leader that this server exists.
	for _, v := range k.queryNodes(k.ctx, current.KeeperIDs()) {
		if v.leads() && v.removed && !keeper {
			return k.removeServer(s)
		}
	}
	return k.c.Heartbeat
}

// leadsStrayCluster reports whether this server leads a single-server Raft cluster while
// another cluster has committed the current layout. That happens when a node
// loses all its data and restarts with the cluster's initial layout.
func (k *Keeper) leadsStrayCluster(s *server, r *raft.Raft, current *layout.Snapshot) bool {
	if s.epoch() >= current.Epoch || len(r.GetConfiguration().Configuration().Servers) > 1 {
		return false
	}
	return slices.ContainsFunc(k.queryNodes(k.ctx, current.KeeperIDs()), func(v view) bool {
		return v.err == nil && v.joined && !v.leader.IsZero() && v.leader != k.c.Node
	})
}

// discardDamaged treats a damaged directory as a lost one, so that the keeper rejoins as a new server. The new server
// does not vote until a majority of the other keepers has given it the log.
func (k *Keeper) discardDamaged(s *server, cause error) time.Duration {
	k.c.Log.Error("the keeper's directory is damaged, so the keeper rejoins with a new one; check this disk", "dir", k.dir(), "err", cause)
	return max(k.removeServer(s), time.Millisecond)
}

// removeServer stops the server, unless it is nil, and deletes its directory.
func (k *Keeper) removeServer(s *server) time.Duration {
	k.server.Store(nil)
	var err error
	if s != nil {
		err = s.stop()
	}
	if err == nil {
		err = k.c.FS.Rename(k.dir(), k.removedDir())
	}
	if err == nil {
		err = vfs.SyncDir(k.c.FS, k.c.Dir)
	}
	if err == nil {
		err = k.c.FS.RemoveAll(k.removedDir())
	}
	if err != nil {
		return k.reportNotRunning(slog.LevelWarn, reopenInterval, "the directory "+k.dir()+" of a former keeper cannot be removed: "+err.Error())
	}
	k.c.Log.Info("removed this node's keeper directory, because its Raft log is no longer in use")
	return 0
}

// adopt passes the latest committed layout to Host.Adopt after each change, until the server stops.
func (k *Keeper) adopt(s *server) {
	for {
		select {
		case <-s.done:
			return
		case <-s.state.changed:
		}
		current := s.state.current()
		if have := k.c.Host.Layout(); have == nil || have.Epoch < current.epoch {
			if l, err := k.parsed.layoutOf(current); err == nil {
				k.c.Host.Adopt(l)
			} else {
				k.c.Log.Error("the keepers have committed a layout that this node cannot read; upgrade this node", "epoch", current.epoch, "err", err)
			}
		}
		k.Adopted() // the set of keepers may have changed
	}
}
