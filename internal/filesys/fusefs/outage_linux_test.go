package fusefs_test

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestSignalsWithoutQuorum(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	c := newCluster(t)
	m := c.mount()
	f, g := open(t, m.path("f"), os.O_CREATE|os.O_WRONLY), open(t, m.path("g"), os.O_CREATE|os.O_WRONLY|os.O_APPEND|unix.O_DSYNC)
	must(t, f.Sync())
	must(t, c.Stop(0))

	appending := start(func() error { _, err := unix.Write(int(g.Fd()), []byte("synchronous")); return err })
	syncing := start(func() error {
		if _, err := f.WriteString("buffered"); err != nil {
			return err
		}
		return unix.Fdatasync(int(f.Fd()))
	})
	outageEnds := time.Now().Add(2 * time.Second)
	syncing.signalUntil(t, unix.SIGALRM, "the end of the outage", func() bool {
		must(t, unix.Tgkill(os.Getpid(), appending.thread, unix.SIGUSR1))
		return time.Now().After(outageEnds)
	})
	if appending.returned() || syncing.returned() {
		t.Error("a call returned without a quorum after a signal that the process handles")
	}
	must(t, c.Start(0))
	must(t, testwait.Receive(t, patience, "fdatasync to continue", syncing.result))
	must(t, testwait.Receive(t, patience, "the append to continue", appending.result))
	other := c.mount()
	wantContent(t, other.path("f"), "buffered")
	wantContent(t, other.path("g"), "synchronous")
}

// unflushed reports whether a mount has changes that are not yet in its journal.
func unflushed(m *mounted) bool {
	once := make(chan struct{})
	close(once)
	return m.volume.DoCancel(once, func(c *mount.Call) error { return c.Sync(nil) }) != nil
}

func TestSynchronousWrites(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	for _, flags := range []int{os.O_WRONLY | os.O_SYNC, os.O_RDWR | unix.O_DSYNC, os.O_RDWR | os.O_APPEND | unix.O_DSYNC} {
		writeString(t, open(t, m.path("f"), os.O_CREATE|flags), "content")
		if unflushed(m) {
			t.Errorf("a write with the flags %#x returned before it was durable", flags)
		}
	}
}

func requireUmount(t *testing.T) {
	if version, _ := exec.Command("umount", "--version").Output(); !bytes.Contains(version, []byte("util-linux")) {
		t.Skip("this test needs umount from util-linux")
	}
}

// umount ignores the result of its statfs, so that request must not use up the report of a loss.
func TestUmountCommandDoesNotHideALoss(t *testing.T) {
	requireUmount(t)
	c := newCluster(t)
	m := c.mountWith(volume.Options{WriteBack: true})
	c.sealJournals()
	must(t, os.Mkdir(m.path("lost"), 0o755))
	testwait.True(t, patience, "the loss of the session", func() bool { return m.volume.Stats().Mount.SessionsLost > 0 })
	run(t, exec.Command("umount", m.dir))
	wantErrno(t, "fsync after umount", volume.Errno(m.volume.Do(t.Context(), func(c *mount.Call) error { return c.Sync(nil) })), unix.EIO)
}

func TestUmountCommandWaitsForFlush(t *testing.T) {
	requireUmount(t)
	m := newCluster(t).mountWith(volume.Options{WriteBack: true})
	write(t, m.path("f"), "content")
	run(t, exec.Command("umount", m.dir))
	if m.ended("statfs") == 0 {
		t.Skip("this version of umount does not call statfs")
	}
	if unflushed(m) {
		t.Error("umount returned before the changes were durable")
	}
}

func TestKillWithoutQuorum(t *testing.T) {
	// The kernel does not turn SIGABRT into SIGKILL, because SIGABRT dumps core.
	for _, s := range []unix.Signal{unix.SIGKILL, unix.SIGABRT} {
		t.Run(unix.SignalName(s), func(t *testing.T) { killWithoutQuorum(t, s) })
	}
}

func killWithoutQuorum(t *testing.T, s unix.Signal) {
	c := newCluster(t)
	m := c.mount()
	f := open(t, m.path("f"), os.O_CREATE|os.O_WRONLY|os.O_APPEND|unix.O_DSYNC)
	must(t, f.Sync())
	must(t, c.Stop(0))
	defer func() { must(t, c.Start(0)) }()

	cmd := exec.Command("echo", "line")
	cmd.Stdout, cmd.Dir = f, t.TempDir()
	must(t, cmd.Start())
	testwait.True(t, patience, "the write to reach the volume", func() bool { return unflushed(m) })
	must(t, cmd.Process.Signal(s))
	if err := testwait.Return(t, patience, "the process to end", cmd.Wait); err == nil {
		t.Error("a synchronous write succeeded without a quorum")
	}
}

func TestSignalDoesNotInterruptClose(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a, b := c.mount(), c.mount()
	holder, waiter := open(t, a.path("f"), os.O_CREATE|os.O_RDWR), open(t, b.path("f"), os.O_RDWR)
	second, err := unix.Open(a.path("f"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	must(t, err)
	must(t, lockRange(holder, unix.F_SETLK, unix.F_WRLCK, 0, 0))
	// The attempt moves the file's lease to b, so that a cannot unlock without the cluster.
	wantErrno(t, "conflicting lock", lockRange(waiter, unix.F_SETLK, unix.F_WRLCK, 0, 0), unix.EAGAIN)
	must(t, c.Stop(0))

	closing := start(func() error { return unix.Close(second) })
	outageEnds := time.Now().Add(2 * time.Second)
	closing.signalUntil(t, unix.SIGALRM, "the end of the outage", func() bool { return time.Now().After(outageEnds) })
	must(t, c.Start(0))
	must(t, testwait.Receive(t, patience, "close to continue", closing.result))
	must(t, testwait.Return(t, patience, "the lock", func() error { return lockRange(waiter, unix.F_SETLKW, unix.F_WRLCK, 0, 0) }))
}
