package store

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/recovery"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// openAttempt opens the index and runs recovery on its own goroutine, which blocks while the disk
// is full. Meanwhile the backend serves reads from an index whose changes stay in memory. The
// backend accepts writes once the attempt has finished.
type openAttempt struct {
	files *vfs.Waiting
	done  chan openResult
}

// openResult is the result of an attempt. index is nil if the index could not be opened.
type openResult struct {
	index *index.Index
	state *recovery.State
	err   error
}

// startOpenAttempt starts opening the index in the background.
func (b *Backend) startOpenAttempt() *openAttempt {
	a := &openAttempt{files: vfs.WaitForSpace(b.opts.FS, b.opts.spaceRetry), done: make(chan openResult, 1)}
	go func() { a.done <- b.openAndRecover(a.files) }()
	return a
}

func (b *Backend) openAndRecover(files *vfs.Waiting) (r openResult) {
	if r.err = b.dir.RaiseFormat(files); r.err != nil {
		return r
	}
	if r.index, r.err = index.Open(b.indexOptions(), files); r.err != nil {
		return r
	}
	log := files.Child()
	r.state, r.err = recovery.Recover(b.recoveryConfig(), r.index, log)
	if errors.Is(r.err, index.ErrDamaged) {
		r.index.Close()
		if r.index, r.err = index.Rebuild(b.indexOptions(), files, r.err); r.err != nil {
			return r
		}
		r.state, r.err = recovery.Recover(b.recoveryConfig(), r.index, log)
	}
	if r.err == nil {
		r.err = r.index.Settle()
	}
	log.Plain() // from here on, log writes fail on a full disk instead of waiting
	return r
}

func (b *Backend) indexOptions() *index.Options {
	o := &b.opts
	return &index.Options{
		FS: o.FS, Dir: o.Dir, External: b.externalIndex(), Backend: b.id,
		CacheBytes: o.CacheBytes, MemTableBytes: o.MemTableBytes, Memory: &o.Disk.memory, Logger: o.Logger,
	}
}

// openFull opens a backend for reading while its disk is full. The attempt keeps running.
func (b *Backend) openFull(a *openAttempt) error {
	x, err := index.OpenFork(b.indexOptions(), a.files)
	if err == nil {
		err = b.serveFromMemory(x, a.files)
	}
	if errors.Is(err, index.ErrDamaged) {
		x.Close()
		if x, err = index.RebuildFork(b.indexOptions(), a.files, err); err == nil {
			err = b.serveFromMemory(x, a.files)
		}
	}
	switch {
	case err == nil:
		go b.promote(a, b.dir.Birth())
		return nil
	case x != nil && foci.KindOf(err) == foci.Corrupt:
		a.files.CutAll()
		b.markLogDamaged(x, err)
		return nil
	case x != nil:
		x.Close()
	}
	a.files.CutAll()
	return &foci.Error{
		Kind: foci.ReadOnly, Op: "open backend", Where: b.opts.Dir, Msg: "the disk is full", Err: err,
		Fix: "free space on the disk and start the node again",
	}
}

// serveFromMemory replays the log into the in-memory index x, and serves reads from there.
func (b *Backend) serveFromMemory(x *index.Index, files *vfs.Waiting) error {
	state, err := recovery.InMemory(b.recoveryConfig(), x, files)
	if err != nil {
		return err
	}
	b.install(state)
	why := b.health.BeginInMemory()
	b.log.Error("the backend cannot write its index; reads are served, but writes are rejected until the index is writable", "err", why)
	return nil
}

// promote waits for the attempt to open the index on disk, and then replaces the in-memory index with that index. birth
// is the disk generation that the node has validated.
func (b *Backend) promote(a *openAttempt, birth foci.Birth) {
	var r openResult
	select {
	case r = <-a.done:
	case <-b.closing:
		a.files.CutAll()
		b.refuseQueued(reader.Closed())
		return
	}
	if r.err == nil && b.dir.Birth() != birth { // This replay found a gap that the in-memory replay did not, so only the in-memory index is complete.
		r.err = foci.Errorf(foci.Corrupt, "a part of the log has become unreadable")
	}
	if r.err != nil {
		why := b.health.Stop(&foci.Error{
			Kind: foci.ReadOnly, Op: "open index", Where: b.opts.Dir, Msg: "writes are rejected", Err: r.err,
			Fix: "restart the node",
		})
		if r.index != nil {
			r.index.Close()
		}
		a.files.CutAll() // an abandoned index may still write
		<-b.closing
		b.refuseQueued(why)
		return
	}
	old := b.reader.CurrentIndex()
	b.reader.Exclusive(func() { b.install(r.state) })
	b.start(r.state)
	b.health.EndInMemory()
	old.Close()
	b.log.Info("disk space is available again; the backend accepts writes")
}

// refuseQueued fails all queued items of a backend whose workers never started. The queue must
// be closed.
func (b *Backend) refuseQueued(why error) {
	b.queue.RefuseAll(why)
	close(b.ended)
}
