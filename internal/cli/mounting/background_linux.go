package mounting

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// readyFD is the file descriptor on which a background process reports that it is ready.
const readyFD = 3

// Spawn runs this program with args, and returns when the new process has called [Detach]. Until then,
// it copies the process's standard error to stderr. If the process exits instead, the error is an
// [exec.ExitError].
func Spawn(ctx context.Context, args []string, stderr io.Writer) (ready Ready, err error) {
	self, err := os.Executable()
	if err != nil {
		return ready, err
	}
	readyIn, readyOut, err := os.Pipe()
	if err != nil {
		return ready, err
	}
	defer readyIn.Close()
	cmd := exec.Command(self, args...)
	cmd.Args[0], cmd.ExtraFiles = "foci", []*os.File{readyOut} // If the child inherited the program name of a mount helper, it would act as that helper.
	messages, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	_ = readyOut.Close() // Only the new process writes.
	if err != nil {
		return ready, fmt.Errorf("cannot start the background process: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })()
	if _, err := io.Copy(stderr, messages); err != nil {
		_, _ = io.Copy(io.Discard, messages) // The process must not block on its messages.
	}
	if json.NewDecoder(readyIn).Decode(&ready) == nil && ctx.Err() == nil {
		return ready, nil
	}
	if err := cmd.Wait(); err != nil {
		return ready, err
	}
	return ready, errors.New("the background process was stopped")
}

// Detach separates a process that [Spawn] started from its parent and its terminal. From then on, standard error goes
// to the log file, which also receives the trace of a crash.
//
// The process leaves its process group only after it has mounted, because until then an automount point
// blocks all processes outside that group.
func Detach(ready Ready, log *os.File) error {
	if _, err := unix.Setsid(); err != nil {
		return os.NewSyscallError("setsid", err)
	}
	if err := os.Chdir("/"); err != nil { // The old directory may be on a disk that the user wants to unmount.
		return err
	}
	if err := unix.Dup3(int(log.Fd()), unix.Stderr, 0); err != nil {
		return os.NewSyscallError("dup3", err)
	}
	parent := os.NewFile(readyFD, "the pipe to the parent process")
	defer parent.Close()
	return json.NewEncoder(parent).Encode(ready)
}
