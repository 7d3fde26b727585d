package fusefs_test

import (
	"errors"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func flock(f *os.File, how int) error { return unix.Flock(int(f.Fd()), how) }

func lockRange(f *os.File, cmd int, kind int16, start, length int64) error {
	return unix.FcntlFlock(f.Fd(), cmd, &unix.Flock_t{Type: kind, Start: start, Len: length})
}

func TestLocksAcrossMounts(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "")
	for name, lock := range map[string]func(f *os.File, wait bool) error{
		"flock": func(f *os.File, wait bool) error {
			return flock(f, map[bool]int{true: unix.LOCK_EX, false: unix.LOCK_EX | unix.LOCK_NB}[wait])
		},
		"fcntl": func(f *os.File, wait bool) error {
			return lockRange(f, map[bool]int{true: unix.F_SETLKW, false: unix.F_SETLK}[wait], unix.F_WRLCK, 0, 0)
		},
		"open file description": func(f *os.File, wait bool) error {
			return lockRange(f, map[bool]int{true: unix.F_OFD_SETLKW, false: unix.F_OFD_SETLK}[wait], unix.F_WRLCK, 0, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			holder, waiter := open(t, a.path("f"), os.O_RDWR), open(t, b.path("f"), os.O_RDWR)
			must(t, lock(holder, true))
			wantErrno(t, "conflicting lock", lock(waiter, false), unix.EAGAIN)
			granted := make(chan error, 1)
			go func() { granted <- lock(waiter, true) }()
			must(t, holder.Close())
			must(t, testwait.Receive(t, patience, "the lock", granted))
			must(t, waiter.Close())

			// The kernel reports the last close in the background.
			for range testmain.Size(20, 50) {
				f := open(t, b.path("f"), os.O_RDWR)
				must(t, lock(f, false))
				must(t, f.Close())
			}
		})
	}
}

func TestClosingAnotherDescriptor(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	holder, other := open(t, a.path("f"), os.O_CREATE|os.O_RDWR), open(t, b.path("f"), os.O_RDWR)
	must(t, lockRange(holder, unix.F_SETLK, unix.F_WRLCK, 0, 10))
	must(t, lockRange(holder, unix.F_OFD_SETLK, unix.F_RDLCK, 10, 10))
	must(t, flock(holder, unix.LOCK_SH))
	must(t, open(t, a.path("f"), os.O_RDONLY).Close())

	must(t, lockRange(other, unix.F_SETLK, unix.F_WRLCK, 0, 10))
	conflict := unix.Flock_t{Type: unix.F_WRLCK}
	must(t, unix.FcntlFlock(other.Fd(), unix.F_GETLK, &conflict))
	if conflict.Type != unix.F_RDLCK || conflict.Start != 10 || conflict.Len != 10 {
		t.Errorf("got the conflict %+v, want the open file description's lock", conflict)
	}
	wantErrno(t, "exclusive flock", flock(other, unix.LOCK_EX|unix.LOCK_NB), unix.EAGAIN)
	must(t, flock(other, unix.LOCK_SH|unix.LOCK_NB))
}

// SQLite keeps its database open and relies on locks alone to see the changes of other processes.
func TestLockRefreshesContentAndSize(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	files := []*os.File{open(t, a.path("db"), os.O_CREATE|os.O_RDWR), open(t, b.path("db"), os.O_RDWR)}
	want := ""
	for i, next := range []string{"aaaa", "bbbb", "cccc", "dddddddd", "eeeeeeee", "ff", "gg"} {
		f := files[i%2]
		must(t, lockRange(f, unix.F_SETLKW, unix.F_WRLCK, 1<<30, 1))
		info, err := f.Stat()
		must(t, err)
		if got := contentOf(f); got != want || info.Size() != int64(len(want)) {
			t.Fatalf("step %d: got %q and size %d, want %q", i, got, info.Size(), want)
		}
		want = next
		_, err = f.WriteAt([]byte(want), 0)
		must(t, errors.Join(err, f.Truncate(int64(len(want)))))
		contentOf(f)
		must(t, lockRange(f, unix.F_SETLK, unix.F_UNLCK, 0, 0))
	}
}

func TestLocksOnReadOnlyMounts(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	writer := c.mount()
	for name, tc := range map[string]struct {
		options volume.Options
		lock    func(f *os.File, kind int16) error
	}{
		"flock": {volume.Options{ReadOnly: true, AttrTimeout: time.Hour}, func(f *os.File, kind int16) error {
			return flock(f, unix.LOCK_NB|map[int16]int{unix.F_RDLCK: unix.LOCK_SH, unix.F_WRLCK: unix.LOCK_EX, unix.F_UNLCK: unix.LOCK_UN}[kind])
		}},
		"fcntl": {volume.Options{ReadOnly: true, MaxStale: time.Hour}, func(f *os.File, kind int16) error {
			return lockRange(f, unix.F_SETLK, kind, 0, 0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			write(t, writer.path(name), "half")
			w, r := open(t, writer.path(name), os.O_RDWR), open(t, c.mountWith(tc.options).path(name), os.O_RDONLY)
			contentOf(r)
			must(t, tc.lock(w, unix.F_WRLCK))
			wantErrno(t, "a shared lock during the exclusive lock", tc.lock(r, unix.F_RDLCK), unix.EAGAIN)
			writeString(t, w, "complete")
			must(t, tc.lock(w, unix.F_UNLCK))

			must(t, tc.lock(r, unix.F_RDLCK))
			if got := contentOf(r); got != "complete" {
				t.Errorf("the holder of the shared lock reads %q", got)
			}
			wantErrno(t, "an exclusive lock during the shared lock", tc.lock(w, unix.F_WRLCK), unix.EAGAIN)
			must(t, r.Close())
			testwait.Until(t, patience, "the exclusive lock", func() error { return tc.lock(w, unix.F_WRLCK) })
		})
	}
}

// call is a system call that runs on a thread of its own.
type call struct {
	thread int
	result chan error
}

func start(f func() error) *call {
	c, started := &call{result: make(chan error, 1)}, make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		c.thread = unix.Gettid()
		close(started)
		c.result <- f()
	}()
	<-started
	return c
}

// signalUntil sends a signal to the call's thread until done reports true.
func (c *call) signalUntil(t *testing.T, s unix.Signal, what string, done func() bool) {
	t.Helper()
	testwait.True(t, patience, what, func() bool {
		_ = unix.Tgkill(os.Getpid(), c.thread, s)
		return done()
	})
}

func (c *call) returned() bool { return len(c.result) > 0 }

// Go's signal handlers have SA_RESTART, so the kernel repeats the interrupted request.
func TestSignalInterruptsBlockingLock(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	holder, waiter := open(t, a.path("f"), os.O_CREATE|os.O_RDWR), open(t, b.path("f"), os.O_RDWR)
	must(t, flock(holder, unix.LOCK_EX))
	c := start(func() error { return flock(waiter, unix.LOCK_EX) })
	c.signalUntil(t, unix.SIGCHLD, "the interrupt", func() bool { return b.ended("setlkw") > 0 })
	if c.returned() {
		t.Fatalf("the lock returned %v while it was held", <-c.result)
	}
	must(t, flock(holder, unix.LOCK_UN))
	must(t, testwait.Receive(t, patience, "the lock", c.result))
}
