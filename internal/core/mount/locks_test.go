package mount

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// lockedBytes describes the locks of other owners on a file's first bytes, with one letter for each byte.
func (h *host) lockedBytes(f *Handle) (letters string) {
	for i := range uint64(8) {
		h.must(func(c *Call) error {
			l, found, err := c.GetLock(f, Lock{Type: WriteLock, Start: i, End: i})
			if found {
				letters += map[LockType]string{ReadLock: "r", WriteLock: "w"}[l.Type]
			} else if err == nil {
				letters += "-"
			}
			return err
		})
	}
	return letters
}

// The kernel can give the owner ID of a closed file to a new file before it releases the closed file's handle.
func TestLateReleaseKeepsNewerLocks(t *testing.T) {
	const owner = 7
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	a.create("f", "")
	observer, _ := b.open("f")
	openAndLock := func(kind LockType, start, end uint64) *Handle {
		f, _ := a.open("f")
		a.must(func(c *Call) error {
			_, err := c.SetLock(f, Lock{Owner: owner, Type: kind, Start: start, End: end}, false)
			return err
		})
		return f
	}
	first, second, third := openAndLock(WriteLock, 0, 6), openAndLock(ReadLock, 1, 3), openAndLock(WriteLock, 3, 4)
	check(t, "locks", b.lockedBytes(observer), "wrrwwww-")
	a.must(releasing(second))
	check(t, "locks without the second handle", b.lockedBytes(observer), "w--wwww-")
	a.must(releasing(first))
	check(t, "locks without the first handle", b.lockedBytes(observer), "---ww---")

	// A process loses the locks of all its handles when it closes any descriptor.
	fourth := openAndLock(WriteLock, 0, 0)
	a.must(func(c *Call) error { return c.Flush(fourth, owner) })
	check(t, "locks after a close", b.lockedBytes(observer), "--------")
	fifth := openAndLock(WriteLock, 0, 7)
	a.must(releasing(third))
	a.must(releasing(fourth))
	check(t, "locks of the last handle", b.lockedBytes(observer), "wwwwwwww")
	a.must(releasing(fifth))
	check(t, "locks without any handle", b.lockedBytes(observer), "--------")
}

func locking(f *Handle, l Lock, wait bool) func(*Call) error {
	return func(c *Call) error {
		_, err := c.SetLock(f, l, wait)
		return err
	}
}

func (h *host) countEvents(kind EventKind) (n int) {
	for _, e := range h.events {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

func denyingWrites(r Request) Status {
	if r.Kind == Put || r.Kind == Swap || r.Kind == Remove {
		return Denied
	}
	return OK
}

var (
	shared, exclusive, unlocked = Lock{Type: ReadLock, End: 9}, Lock{Type: WriteLock, End: 9}, Lock{Type: Unlock, End: 9}
	// SQLite takes these locks when it opens a database in WAL mode.
	initializing = Lock{Type: WriteLock, Start: 128, End: 128, Name: "db-shm"}
	attaching    = Lock{Type: ReadLock, Start: 128, End: 128, Name: "db-shm"}
)

// lockedFile returns a writer that holds an exclusive lock, and a read-only mount that has the file open.
func lockedFile(t *testing.T, cfg Config, mayWrite bool) (writer, reader *host, written, read *Handle) {
	w := newSharedWorld(t, true)
	writer, reader = w.mount(), w.mountWith(cfg)
	if !mayWrite {
		reader.refuse = denyingWrites
	}
	written = writer.create("f", "half")
	writer.must(locking(written, exclusive, false))
	writer.must(syncing(written))
	read, _ = reader.open("f")
	return writer, reader, written, read
}

func TestReadOnlyMountWaitsForLocks(t *testing.T) {
	for _, cfg := range []Config{{ReadOnly: true, AttrTimeout: time.Hour}, {MaxStale: time.Hour}} {
		for _, mayWrite := range []bool{true, false} {
			writer, reader, written, read := lockedFile(t, cfg, mayWrite)
			check(t, "a lock that does not wait", reader.do(locking(read, shared, false)), error(EAGAIN))
			check(t, "a lock that waits", reader.try(5*time.Second, locking(read, shared, true)), ErrWait)
			writer.must(writing(written, 0, "complete"))
			writer.must(locking(written, unlocked, false))
			reader.must(locking(read, shared, true))
			content, _ := reader.read(read)
			check(t, "content", content, "complete")

			check(t, "the writer is held back", writer.do(locking(written, exclusive, false)) == EAGAIN, mayWrite)
			check(t, "a warning was logged", reader.countEvents(LocksNotStored) == 1, !mayWrite)
			writer.must(locking(written, unlocked, false))
			other := Lock{Owner: 1, Type: WriteLock}
			check(t, "another owner on the reader's host", reader.do(locking(read, other, false)), error(EAGAIN))
			reader.must(flushing(read))
			reader.must(locking(read, other, true))
			check(t, "a change", reader.do(unlinking("f")), error(EROFS))

			reader.must((*Call).Shutdown)
			writer.must(locking(written, exclusive, false))
		}
	}
}

func TestReadOnlyMountOutlastsDeadHolder(t *testing.T) {
	for _, mayWrite := range []bool{true, false} {
		writer, reader, _, read := lockedFile(t, Config{ReadOnly: true}, mayWrite)
		writer.paused = true
		check(t, "the lock after one TTL", reader.try(3*writer.w.super.TTL/2, locking(read, shared, true)), nil)
	}
}

func TestOutageDoesNotVoidLocksForReadOnlyMount(t *testing.T) {
	writer, reader, _, read := lockedFile(t, Config{ReadOnly: true}, false)
	check(t, "the lock before the outage", reader.do(locking(read, shared, false)), error(EAGAIN))
	writer.refuse, reader.refuse = refusing(Unavailable), refusing(Unavailable)
	writer.w.run(3 * writer.w.super.TTL)
	reader.refuse = denyingWrites
	check(t, "the lock before the writer's next heartbeat", reader.do(locking(read, shared, false)), error(EAGAIN))
}

func TestReadOnlyMountSeesLastChangeOfEndedHolder(t *testing.T) {
	writer, reader, written, read := lockedFile(t, Config{ReadOnly: true, AttrTimeout: time.Hour}, false)
	writer.w.run(2 * writer.cfg.IdleRelease) // Without a lease, the read of the page does not check the writer's session.
	reader.setTime()
	c, attempt := reader.Begin(), locking(read, shared, false)
	defer c.End()
	for attempt(c) == ErrWait && (c.job == nil || c.job.done) { // The job checks the holder of the lock in the page.
		reader.w.run(step)
	}
	reader.paused = true
	writer.must(writing(written, 0, "complete"))
	writer.must((*Call).Shutdown)
	reader.paused = false
	reader.must(func(*Call) error { return attempt(c) })
	content, _ := reader.read(read)
	check(t, "content", content, "complete")
}

// A younger mount leaves the trash of ended sessions to the oldest mount, which may be read-only.
func TestLockSessionEmptiesTrash(t *testing.T) {
	writer, reader, written, read := lockedFile(t, Config{ReadOnly: true}, true)
	writer.must(writing(written, 0, "more than fits inline"))
	writer.must(releasing(written))
	reader.must(locking(read, shared, true))
	reader.must(releasing(read))
	writer.must(unlinking("f"))
	writer.must((*Call).Shutdown)
	writer.w.run(time.Minute)
	check(t, "blocks", len(writer.w.keys(fsformat.BlockPrefix)), 0)
}

func TestLockSessionEndsWithoutQuorum(t *testing.T) {
	_, reader, _, read := lockedFile(t, Config{ReadOnly: true}, true)
	check(t, "the lock", reader.do(locking(read, shared, false)), error(EAGAIN))
	reader.refuse = refusing(Unavailable)
	reader.must((*Call).Shutdown)
}

func TestSharedMemoryAfterCrash(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	memory, log := a.create("db-shm", ""), a.create("db-wal", "")
	a.must(locking(memory, initializing, false))
	a.must(locking(memory, attaching, false))
	a.must(func(c *Call) error {
		c.Fence(log)
		return c.Sync(nil)
	})
	refused, _ := b.open("db-shm")
	for range 2 {
		check(t, "the second host", b.do(locking(refused, attaching, true)), error(EAGAIN))
	}
	w.run(step)
	check(t, "log messages", b.countEvents(OpenOnOtherHost), 1)
	ordinary := attaching
	ordinary.Name = "db"
	b.must(locking(refused, ordinary, false))
	b.must(flushing(refused))

	a.paused = true
	w.run(w.super.TTL / 2)
	check(t, "a process that skips the initialization", b.do(locking(refused, attaching, false)), error(EAGAIN))
	b.must(locking(refused, initializing, false))
	b.must(locking(refused, attaching, false))

	a.paused = false
	w.run(w.super.TTL)
	check(t, "a write of the first host", a.do(writing(log, 0, "late")), error(EIO))
}
