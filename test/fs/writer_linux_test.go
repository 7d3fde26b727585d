package fs

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// writerVariable is the environment variable that makes the test binary run a script. A writer is
// a separate process, because a process with open files on a stopped mount cannot start programs.
const writerVariable = "FOCI_FS_WRITER"

// stepPause keeps the load light enough for several clusters on one machine. A mount still has
// unflushed changes most of the time.
const stepPause = 10 * time.Millisecond

// slowed lengthens the pause of a load that has run for long. Each stage of a change of groups copies all data so far, so on
// a slow machine a steady load would make every stage longer than the previous one.
func slowed(pause time.Duration, began time.Time) time.Duration {
	const steadyFor, longest = 30 * time.Second, time.Second
	return min(pause+max(time.Since(began)-steadyFor, 0)/20, longest)
}

// runWriter locks the writer's lock file and performs its script in root. It prints the number of
// completed steps after each step, and then pauses. It exits at the first error, or at the first fsync after its
// standard input has ended.
func runWriter(name, root, seed, pause string) (status int) {
	var ending atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also ends the input
		ending.Store(true)
	}()
	number, err := strconv.ParseUint(seed, 10, 64)
	if err != nil {
		panic(err)
	}
	delay, err := time.ParseDuration(pause)
	if err != nil {
		panic(err)
	}
	lock, err := lockFile(filepath.Join(root, name+".lock"))
	began := time.Now()
	for s, i := newScript(name, number), 0; err == nil; i++ {
		if err = s.step(i).perform(root); err != nil {
			break
		}
		if fmt.Println(i + 1); s.step(i).action == fsync && ending.Load() {
			_ = lock.Close() // fails if the mount has lost the lock, which does not affect the script
			return 0
		}
		time.Sleep(slowed(delay, began))
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

// lockFile waits for an exclusive flock on a file. Closing the file releases the lock.
func lockFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	for err = syscall.EINTR; err == syscall.EINTR; {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		_ = f.Close() // the error of flock is the cause
		return nil, fmt.Errorf("locking %s: %w", path, err)
	}
	return f, nil
}

// writer is a process that runs a script.
type writer struct {
	*script
	t      *testing.T
	stdin  io.Closer
	stderr strings.Builder
	done   atomic.Int64 // number of completed steps
	ended  chan struct{}
	err    error // set before ended is closed
}

func startWriter(t *testing.T, name, root string, seed uint64, pause time.Duration) *writer {
	t.Helper()
	w := &writer{script: newScript(name, seed), t: t, ended: make(chan struct{})}
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", root, fmt.Sprint(seed), pause.String())
	cmd.Env, cmd.Stderr = append(os.Environ(), writerVariable+"="+name), &w.stderr
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	w.stdin, err = cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	go func() {
		defer close(w.ended)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			w.done.Add(1)
		}
		if err := cmd.Wait(); err != nil {
			w.err = fmt.Errorf("writer %s failed in step %d: %w: %s", name, w.done.Load(), err, &w.stderr)
		}
	}()
	return w
}

// progress returns the number of steps that a successful fsync covers, and the number of steps
// that the writer may have started.
func (w *writer) progress() (synced, started int) {
	done := int(w.done.Load())
	w.step(done)
	for synced = done; synced > 0 && w.step(synced-1).action != fsync; {
		synced--
	}
	return synced, done + 1
}

// advance waits until the writer has completed n more steps.
func (w *writer) advance(n int) {
	w.t.Helper()
	goal := w.done.Load() + int64(n)
	testwait.True(w.t, patience, "writer "+w.writer+" makes progress", func() bool {
		select {
		case <-w.ended:
			w.t.Fatal(w.err)
		default:
		}
		return w.done.Load() >= goal
	})
}

// stop makes the writer exit at its next fsync. It returns the error that ended the writer earlier.
func (w *writer) stop() error {
	w.t.Helper()
	_ = w.stdin.Close() // the pipe is already closed if the writer has exited
	testwait.Receive(w.t, patience, "writer "+w.writer+" exits", w.ended)
	return w.err
}
