package node

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// This file keeps a hung disk from blocking requests that do not need it.
// See docs/adr/0020-full-and-hung-disks.md.

// newDisk returns the watcher of a directory. The function onError may be nil; see [diskwatch.Config].
func (e *env) newDisk(dir string, onError func(file string)) *diskwatch.Disk {
	return diskwatch.New(diskwatch.Config{FS: e.cfg.FS, Dir: dir, HungAfter: e.cfg.HungAfter, Log: event.Of(e.log, event.Disk), OnError: onError, Sleep: &e.sleep})
}

// maySleep reports whether the node lets its idle disks spin down.
func (e *env) maySleep() bool {
	p := e.peer.Load()
	return p != nil && p.MaySleep()
}

// MaySleep reports whether the node lets its disks sleep, so that its jobs keep their idle state in memory.
func (n *Node) MaySleep() bool { return n.maySleep() }

// IsAsleep reports whether all data disks may have spun down.
func (n *Node) IsAsleep() bool {
	isAsleep := true
	n.backends.eachServed(func(_ *layout.Backend, b *store.Backend) {
		isAsleep = isAsleep && n.backends.diskOf(b).IsAsleep()
	})
	return isAsleep
}

// newSharedDisk returns the resources that the backends of one disk share.
func (e *env) newSharedDisk() *store.Disk {
	d := store.NewDisk()
	d.SetHasDeepQueue(func() bool {
		p := e.peer.Load()
		return p != nil && p.UploadLoans().IsDeep()
	})
	return d
}

// diskOf returns a backend's disk. If the backend has just been retired, diskOf returns the disk of the node's
// directory. Such a backend fails every call anyway.
func (bs *backendSet) diskOf(b *store.Backend) *diskwatch.Disk {
	return cmp.Or(bs.find(b.ID()).disk, bs.nodeDir)
}

// pendingWrite is a write that a backend has not completed.
type pendingWrite struct {
	disk  *diskwatch.Disk
	hangs uint64 // hangs is the result of disk.Hangs when the write began.
	late  bool   // late reports whether the disk was already hung when the write began.
}

func (bs *backendSet) beginWrite(b *store.Backend) pendingWrite {
	d := bs.diskOf(b)
	return pendingWrite{disk: d, hangs: d.Hangs(), late: d.Refusal() != nil}
}

// outcome returns the error to send to the client. It replaces a success with errLate if the disk was
// hung at any time during the write.
func (w pendingWrite) outcome(err error) error {
	if err == nil && (w.late || w.disk.Hangs() != w.hangs) {
		return errLate
	}
	return err
}

// errLate is the response to a write that was in flight while its disk was hung. The node may have
// adopted a layout meanwhile without making the backend reject older epochs, so the write must not
// count towards a quorum. The write may be stored, so the error's kind must not mean "not applied".
var errLate = &foci.Error{
	Kind: foci.ReadOnly, Msg: "the disk hung during the write, which may have been stored on this replica",
	Fix: "read the object back, or repeat the write",
}

// hold records that a request is using a disk, so that the request's channel or slot can be released
// if the disk hangs. See [diskwatch.Disk.Hold].
type hold struct {
	disk   *diskwatch.Disk
	ticket diskhealth.Ticket
	load   pace.Request
}

func (h hold) end() {
	h.disk.Unhold(h.ticket)
	h.load.End()
}

// beginLoad makes the background work of a backend's device yield to a request, unless the request is background work itself.
func beginLoad(in *mesh.Incoming, b *store.Backend) pace.Request {
	if in.Class == foci.Recovery {
		return pace.Request{}
	}
	return b.Device().BeginRequest()
}

// holdChannel records that a request is about to use a backend's disk while the request counts against the limits of its
// channel. If the disk hangs before the hold ends, the channel is closed.
func (bs *backendSet) holdChannel(in *mesh.Incoming, b *store.Backend) hold {
	d := bs.diskOf(b)
	return hold{d, d.Hold(channelHolder{in}), beginLoad(in, b)}
}

// channelHolder is a request that uses a disk, and meanwhile occupies a part of its channel.
type channelHolder struct{ in *mesh.Incoming }

// Release closes the channel, which the requests for a hung disk would otherwise block.
func (h channelHolder) Release(why error) {
	h.in.CloseChannel(foci.Errorf(foci.Closed, "the channel was closed because one of its requests is waiting for a hung disk: %v", why))
}

// streamedContent is content that the writer of a channel reads from the disk.
type streamedContent struct {
	*store.Content
	in      *mesh.Incoming
	disk    *diskwatch.Disk
	backend *store.Backend
}

// ReadAt fails instead of reading from a hung disk.
func (c *streamedContent) ReadAt(p []byte, off int64) (int, error) {
	if err := c.disk.Refusal(); err != nil {
		return 0, err
	}
	defer c.disk.Unhold(c.disk.Hold(channelHolder{c.in}))
	defer beginLoad(c.in, c.backend).End()
	return c.Content.ReadAt(p, off)
}

// statsTimeout is how long a status request waits for a backend's statistics.
const statsTimeout = time.Second

// statsCache holds a backend's most recently collected statistics. Collecting them takes the backend's
// locks and asks the disk for its free space, so it can block on a hung disk.
type statsCache struct {
	latest  atomic.Pointer[store.Stats]
	space   atomic.Pointer[wire.DiskSpace]
	overdue atomic.Int32 // number of collections that have timed out and not returned
}

// space returns the size of the backend's disk when [servedBackend.stats] last measured it, or zero.
func (b servedBackend) space() wire.DiskSpace {
	if b.cache != nil {
		if s := b.cache.space.Load(); s != nil {
			return *s
		}
	}
	return wire.DiskSpace{}
}

// spaceID returns the ID of the free space that the backend shares, given the ID of its file system. Zero stays zero.
func (b servedBackend) spaceID(fileSystem uint64) uint64 {
	if b.volume == nil || b.volume.FileSystem != fileSystem {
		return fileSystem
	}
	return b.volume.Space
}

// stats returns the backend's statistics, or the cached statistics if collecting new ones blocks.
func (b servedBackend) stats() store.Stats {
	c := b.cache
	if c == nil { // the backend has just been retired
		return store.Stats{}
	}
	if c.overdue.Load() > 0 || b.disk.Refusal() != nil {
		return *c.latest.Load()
	}
	done := make(chan struct{})
	var fresh store.Stats
	go func() {
		defer close(done)
		fresh = b.Stats()
		addShardStats(&fresh, b.Backend)
		c.latest.Store(&fresh)
		c.space.Store(new(b.DiskSpace()))
	}()
	select {
	case <-done:
		return fresh
	case <-time.After(statsTimeout):
	}
	c.overdue.Add(1)
	go func() {
		<-done
		c.overdue.Add(-1)
	}()
	return *c.latest.Load()
}
