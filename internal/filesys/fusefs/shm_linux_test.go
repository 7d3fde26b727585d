package fusefs_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// The test makes the lock calls with which SQLite and LMDB open their shared memory. test/fs runs SQLite itself.
func TestSharedMemoryStaysOnOneHost(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a, b, reader := c.mount(), c.mount(), c.mountWith(volume.Options{ReadOnly: true})
	for _, db := range []struct {
		memory, data string
		inUse        int64
	}{{"app-shm", "app-wal", 128}, {"other-shm", "other", 128}, {"lock.mdb", "data.mdb", 0}, {"env-lock", "env", 0}} {
		t.Run(db.memory, func(t *testing.T) {
			lock := func(f *os.File, cmd int, kind int16) error { return lockRange(f, cmd, kind, db.inUse, 1) }
			write(t, a.path(db.memory), strings.Repeat("\x00", 8192))
			write(t, a.path(db.data), "old")
			first, neighbor := open(t, a.path(db.memory), os.O_RDWR), open(t, a.path(db.memory), os.O_RDWR)
			must(t, lock(first, unix.F_SETLK, unix.F_WRLCK))
			must(t, lock(first, unix.F_SETLK, unix.F_RDLCK))
			must(t, lock(neighbor, unix.F_OFD_SETLK, unix.F_RDLCK))

			data, second := open(t, b.path(db.data), os.O_RDWR), open(t, b.path(db.memory), os.O_RDWR)
			contentOf(data)
			wantErrno(t, "another host", lock(second, unix.F_SETLK, unix.F_RDLCK), unix.EAGAIN)
			wantErrno(t, "another host that waits", lock(second, unix.F_SETLKW, unix.F_RDLCK), unix.EAGAIN)
			wantErrno(t, "a read-only host", lock(open(t, reader.path(db.memory), os.O_RDONLY), unix.F_SETLK, unix.F_RDLCK), unix.EAGAIN)

			write(t, a.path(db.data), "the last commit")
			must(t, lock(neighbor, unix.F_OFD_SETLK, unix.F_UNLCK))
			must(t, first.Close())
			must(t, lock(second, unix.F_SETLK, unix.F_WRLCK))
			if got := contentOf(data); got != "the last commit" {
				t.Errorf("the next host reads %q from a file that it opened while it waited", got)
			}
		})
	}
}

// SQLite deletes its log when the last connection closes, and it cannot see a connection whose locks are not stored.
func TestReaderOfDeletedWALFails(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	writer, reader := c.mount(), c.mountWith(volume.Options{ReadOnly: true})
	create := func() {
		write(t, writer.path("db-wal"), "commits")
		write(t, writer.path("db-shm"), "memory")
	}
	beginRead := func(memory *os.File) error { return lockRange(memory, unix.F_SETLK, unix.F_RDLCK, 123, 1) }
	create()
	log, memory := open(t, reader.path("db-wal"), os.O_RDONLY), open(t, reader.path("db-shm"), os.O_RDONLY)
	must(t, beginRead(memory))
	must(t, lockRange(memory, unix.F_SETLK, unix.F_UNLCK, 123, 1))

	must(t, os.Remove(writer.path("db-shm")))
	must(t, os.Remove(writer.path("db-wal")))
	wantErrno(t, "a transaction after the deletion", beginRead(memory), unix.ESTALE)
	must(t, lockRange(memory, unix.F_SETLK, unix.F_RDLCK, 0, 1)) // Other programs' locks are not affected.

	// After a refused lock, SQLite opens the shared memory again, but not the log.
	create()
	open(t, reader.path("db-wal"), os.O_RDONLY)
	reopened := open(t, reader.path("db-shm"), os.O_RDONLY)
	wantErrno(t, "the deleted log with new memory", beginRead(reopened), unix.ESTALE)

	must(t, log.Close())
	testwait.Until(t, time.Minute, "the release of the deleted log", func() error { return beginRead(reopened) })
}
