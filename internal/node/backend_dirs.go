package node

import (
	"encoding/binary"
	"maps"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/rollback"
	"github.com/foci-store/foci/internal/storage/store"
)

// openBackends opens this node's backends in layout s, except those that the node has already tried to open. A backend
// whose directory was emptied or cannot be opened is recorded as refused, and [diskWatcher.watchDisks] takes over. The
// other backends are still served. During startup, some refusals are fatal; see [disklife.Machine.PreventsStart]. A
// backend that is slow to open joins later; see backend_open.go.
func (bs *backendSet) openBackends(s *layout.Snapshot) error {
	if bs.cfg.Role != foci.RoleData || s == nil {
		return nil
	}
	bs.newest = s
	local := append(s.BackendsOf(bs.self), vacantOf(s, bs.self)...)
	for _, lb := range local {
		bs.stateOf(lb.ID).setLimit(lb.Limit)
	}
	unserved := maps.Collect(maps.All(bs.refusals()))
	maps.DeleteFunc(unserved, func(id foci.BackendID, r refusedBackend) bool {
		return r.opening == nil && (r.dir == "" || s.Backend(id) == nil && !s.IsVacant(id))
	})
	assigner := dirAssigner{env: bs.env, recorded: bs.id.Backends, served: bs.dirs(), addsOwnDisks: bs.id.CopiesLayout}
	dirs, err := assigner.assignDirs(s, local, unserved)
	if err != nil {
		return err
	}
	if err := assigner.checkGroups(local, dirs); err != nil {
		return err
	}
	before := bs.refusals()
	all, late := bs.openNew(local, dirs, unserved)
	mayExit := bs.detector == nil && !bs.id.CopiesLayout // Only a starting node has no rollback detector.
	for _, o := range all {
		if r := unserved[o.id]; mayExit && o.main == nil && r.life.PreventsStart(len(bs.list())+late > 0) {
			return r.why
		}
	}
	for id, r := range unserved {
		if r.opening == nil && !r.life.AwaitsMain() && before[id].why == nil && !s.IsVacant(id) {
			event.Of(bs.log, event.Disk).Error("a backend of the layout cannot be opened and is not served", "backend", id.Short(), "err", r.why)
		}
	}
	return nil
}

// openNew opens the backends that are neither served nor in the unserved map, and publishes the refusals. Extra
// backends come last, because they depend on the state of their main backends.
func (bs *backendSet) openNew(local []*layout.Backend, dirs []string, unserved map[foci.BackendID]refusedBackend) (all []*opening, late int) {
	for _, isExtra := range []bool{false, true} {
		first := len(all)
		for i, lb := range local {
			switch {
			case lb.IsExtra() != isExtra, dirs[i] == "", bs.find(lb.ID).Backend != nil, unserved[lb.ID].why != nil:
			case bs.newest.IsVacant(lb.ID):
				unserved[lb.ID] = closedRefusal(disklife.Machine{}, dirs[i], disklife.Vacated, nil)
			default:
				all = append(all, bs.newOpening(lb.ID, refusedBackend{dir: dirs[i]}))
			}
		}
		late += bs.openAll(all[first:], unserved)
		bs.refused.Store(new(maps.Clone(unserved)))
	}
	return all, late
}

// openAll opens backends in parallel, and serves the backends that open in time. It adds the other backends to the
// unserved map. It returns the number of opens that are still running.
func (bs *backendSet) openAll(all []*opening, unserved map[foci.BackendID]refusedBackend) (late int) {
	began := time.Now()
	for _, o := range all {
		go bs.run(o)
	}
	for _, o := range all {
		switch {
		case !o.await(began):
			event.Of(bs.log, event.Disk).Warn("a backend is slow to open; the node goes on, and the backend joins when it is open", "backend", o.id.Short(), "dir", o.dir)
			unserved[o.id] = o.pending()
			late++
		case o.opened.Backend != nil:
			bs.startServing(o, false)
		default:
			unserved[o.id] = o.refusal
		}
	}
	return late
}

// startServing starts serving an opened backend. The lost argument reports whether the backend's
// directory replaces a lost directory.
func (bs *backendSet) startServing(o *opening, lost bool) {
	b := o.opened
	bs.record(o)
	b.disk.Apply(func() { bs.adoptLayout(b.Backend, o.layout) })
	if bs.detector != nil { // nil during startup, where the rollback detector is later created with all open backends
		bs.detector.Add(b.Backend, b.dir, lost) // must precede serving: an unregistered backend counts in quorums
	}
	bs.serve(o)
}

// serve passes requests to an opened backend that has adopted the layout and is known to the rollback detector.
func (bs *backendSet) serve(o *opening) {
	b := o.opened
	bs.stateOf(o.id).noteOpened(o.decision.IsNewDisk)
	b.disk.Start(b.Shed)
	bs.add(b.ID(), b)
	if err := b.LogDamage(); err != nil {
		event.Of(bs.log, event.Disk).Error("backend is not ready", "dir", b.dir, "why", err.Error())
	}
}

// openAdded opens the backends that a newer layout adds to the node. If that fails, the node still
// uses the layout, and tries again at its next start.
func (bs *backendSet) openAdded(s *layout.Snapshot) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	before := maps.Clone(bs.id.Backends)
	err := bs.openBackends(s)
	if bs.peer.Load() != nil {
		bs.followOpenings()
	}
	if err == nil && !maps.Equal(before, bs.id.Backends) {
		err = bs.save()
	}
	bs.recordDisks()
	if err != nil {
		bs.log.Error("cannot open the backends that the new layout adds to this node", "epoch", s.Epoch, "err", err)
	}
}

// checkNewDirs rejects a layout that adds a backend to this node without a usable directory. It
// cannot check other nodes; they report a missing directory in the status of their moves.
func (bs *backendSet) checkNewDirs(next *layout.Layout) error {
	taken, known, now := map[string]bool{}, bs.dirs(), bs.layout.Load()
	for _, dir := range known {
		taken[dir] = true
	}
	for id, r := range bs.refusals() {
		if next.IsVacant(id) {
			taken[r.dir] = true
		}
	}
	for i := range next.Backends {
		b := &next.Backends[i]
		if b.Node != bs.self || b.IsExtra() || known[b.ID] != "" || now.Backend(b.ID) != nil {
			continue
		}
		dir := bs.cfg.freeDir(next, b, taken)
		switch {
		case dir == "":
			return &foci.Error{
				Kind: foci.Invalid, Where: "node " + bs.nameOf(bs.self), Msg: "the node has no free directory for group " + groupText(b.Group),
				Fix: "name a directory with foci backend add --dir, or add a [[backend]] to the node's foci.toml and restart the node",
			}
		case taken[dir], store.Exists(bs.cfg.FS, dir):
			return &foci.Error{Kind: foci.Invalid, Where: dir + " of node " + bs.nameOf(bs.self), Msg: "the directory holds another backend", Fix: "choose another directory, or empty this directory if its content is no longer needed"}
		}
		if err := bs.checkNewDisk(dir); err != nil {
			return err
		}
		taken[dir] = true
	}
	return nil
}

// openStore opens or creates a backend of a layout that the node may not have adopted yet. The caller has inspected the directory.
func (bs *backendSet) openStore(o *opening) (servedBackend, error) {
	dir, disk, s, lb := o.dir, o.disk, o.layout, o.layout.Backend(o.id)
	if err := disk.MakeDir(); err != nil {
		return servedBackend{}, notWritable(dir, "the directory cannot be created", err)
	}
	origin := rollback.OriginOf(s, o.id)
	origin.Birth = o.decision.Birth
	b, err := store.Open(store.Options{
		FS: disk.FS(), Dir: dir, Cluster: bs.cfg.Cluster, ID: lb.ID, Now: bs.cfg.Now, Logger: event.Of(bs.log, event.Disk),
		ScrubEvery: bs.cfg.ScrubEvery, ScrubRate: bs.rates.scrub.Load(), MaySleep: bs.maySleep,
		HistoryVersions: bs.cfg.HistoryVersions, HistoryAge: bs.cfg.HistoryAge,
		Buckets: bucketsOf(&bs.layout, s), Keys: backendKeys{bs.env}, Devices: &bs.devices, Disk: o.whole.sharedOn(disk.Mount().ID),
		NoCompaction: bs.cfg.NoCompaction, CompactGarbage: bs.cfg.CompactGarbage, CompactRate: bs.rates.compact.Load(),
		SegmentBytes: bs.cfg.SegmentBytes, MaxQueueBytes: backendQueueBytes, CacheBytes: memory.Size(4<<20, 16<<20),
		Changed: bs.awaiting.Changed, Damaged: bs.damaged, HoldManifests: bs.collectsPromptly,
		WritesSummaries: true, AcceptsGaps: true,
		Index: o.indexPlace(), Cancel: bs.running.Done(), Progress: o.noteProgress,
		Origin: origin,
		// The offset distinguishes the segments of a disk's backends.
		WrongBytes: func(segment uint64) { o.whole.noteDamage(binary.BigEndian.Uint64(o.id[:]) + segment) },
	})
	if err != nil {
		return servedBackend{}, err
	}
	_ = b.Directory().BeginRun() // On a full disk, the rollback detector tries again.
	cache := new(statsCache)
	cache.latest.Store(new(b.Stats()))
	served := servedBackend{Backend: b, dir: dir, disk: disk, cache: cache, isChecking: new(atomic.Bool)}
	served.layoutCopy, served.volume = new(copySlot), new(bs.volumeOf(dir))
	served.life = o.life
	findMounts(&served, bs.nodeDir)
	return served, nil
}

// bucketsOf returns a backend's source of bucket settings: layout s, or the node's current layout
// once that is at least as new.
func bucketsOf(current *layout.Holder, s *layout.Snapshot) func() store.Buckets {
	return func() store.Buckets {
		if now := current.Load(); now != nil && now.Epoch >= s.Epoch {
			return now
		}
		return s
	}
}

// adoptLayout makes a backend reject stale writes. A write is stale if, according to layout s, its token range has
// changed owners since the write was planned. If the backend is read-only and cannot persist the epoch, the node still
// rejects those writes after a restart, because the node saves the layout in its own directory.
//
// If the backend has used an epoch that is missing from the history of s, the backend does not adopt s
// and the node goes out of quorum.
func (bs *backendSet) adoptLayout(b *store.Backend, s *layout.Snapshot) {
	if err := s.CheckNotDiscarded(b.Epoch()); err != nil {
		bs.guard.markDiverged(err, s.Epoch)
		return
	}
	bs.guard.noteDiskEpoch(b.Epoch(), s.Epoch)
	if err := b.Adopt(s.Epoch, s.OwnedSince); err != nil {
		bs.log.Warn("the backend could not adopt the layout", "backend", b.ID(), "epoch", s.Epoch, "err", err)
	}
}
