package bucketfs

import (
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// statWithoutQuorum stops the cluster, and returns a thread that waits in stat and the channel for its result.
func statWithoutQuorum(t *testing.T) (f *fixture, thread int, result chan error) {
	f = mountWithTimeout(t, 1, Options{}, 300*time.Millisecond)
	f.put("cat", []byte("meow"))
	f.check(f.cluster.Stop(0))
	started, result := make(chan int), make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- syscall.Gettid()
		result <- syscall.Stat(f.path("cat"), new(syscall.Stat_t)) // os.Stat would hide EINTR.
	}()
	thread = <-started
	testwait.True(t, patience, "stat to wait for the cluster", func() bool { return f.Stats().Retries > 0 })
	return f, thread, result
}

func TestHandledSignalDoesNotInterrupt(t *testing.T) {
	t.Parallel()
	f, thread, result := statWithoutQuorum(t)
	f.check(syscall.Tgkill(os.Getpid(), thread, syscall.SIGALRM))
	testwait.True(t, patience, "more attempts", func() bool { return f.Stats().Retries > 6 || len(result) > 0 })
	f.check(f.cluster.Start(0))
	f.check(testwait.Receive(t, patience, "stat to continue", result))
}

func TestRequestsEndWithTheConnection(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("a forced unmount needs root")
	}
	f, _, result := statWithoutQuorum(t)
	f.check(syscall.Unmount(f.dir, syscall.MNT_FORCE|syscall.MNT_DETACH))
	if testwait.Receive(t, patience, "stat to fail", result) == nil {
		t.Error("stat succeeded without a quorum")
	}
	testwait.Return(t, patience, "the server to end", func() bool { f.Wait(); return true })
	f.unmounted = true
}
