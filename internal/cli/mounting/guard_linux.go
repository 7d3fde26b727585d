package mounting

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
)

const (
	abortFD     = 3               // abortFD is the guard's file descriptor of the abort file.
	deathSignal = syscall.SIGUSR2 // deathSignal tells the guard that the mount process is dying.
)

// guard is a child process that aborts the FUSE connection when the mount process dies.
//
// The kernel aborts a connection by itself when the last thread of the mount process has exited. But a thread that
// invalidates the kernel's cache waits for the requests that have locked the same pages or directory, and on many
// kernels SIGKILL does not end this wait. No thread is left to respond to these requests, so the process and its
// callers would hang forever. For the same reason, the guard cannot wait for the process to exit or for a pipe to
// close. It uses the parent death signal, which the kernel sends as soon as the thread that started the guard exits.
type guard struct {
	abortFile *os.File
	cmd       *exec.Cmd
	exited    chan struct{}
}

// startGuard starts the guard, and returns once the guard is watching this process.
func startGuard(e mountEntry) (*guard, error) {
	abortFile, err := openAbortFile(e.device)
	if err != nil {
		return nil, err
	}
	g := &guard{abortFile: abortFile, exited: make(chan struct{}), cmd: &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{GuardName}, Dir: "/", ExtraFiles: []*os.File{abortFile},
		// In its own session, the guard survives a SIGKILL for the process group.
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Pdeathsig: deathSignal},
	}}
	started := make(chan error)
	go func() {
		defer close(g.exited)
		runtime.LockOSThread() // This thread must neither exit early nor send notifications.
		defer runtime.UnlockOSThread()
		started <- g.start()
		_ = g.cmd.Wait() // The mount works without its guard.
	}()
	if err := <-started; err != nil {
		return nil, errors.Join(fmt.Errorf("cannot start the guard process: %w", err), abortFile.Close())
	}
	return g, nil
}

func (g *guard) start() error {
	if _, err := g.cmd.StdinPipe(); err != nil { // g.cmd keeps the pipe open.
		return err
	}
	ready, err := g.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := g.cmd.Start(); err != nil {
		return err
	}
	_, err = ready.Read(make([]byte, 1))
	return err
}

// stop aborts the connection if it still exists, and ends the guard process.
func (g *guard) stop() error {
	err := abortConnection(g.abortFile)
	_ = g.cmd.Process.Kill() // The process may have exited.
	<-g.exited
	return err
}

// RunGuard is the main function of the process that a mount starts under the name [GuardName].
func RunGuard() error {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // systemd signals all processes of a unit.
	dying := make(chan os.Signal, 1)
	signal.Notify(dying, deathSignal)
	go func() {
		// The kernel sends no death signal to a program with file capabilities, so also exit when stdin is closed.
		_, _ = os.Stdin.Read(make([]byte, 1))
		dying <- deathSignal
	}()
	if _, err := os.Stdout.WriteString("\n"); err == nil {
		<-dying
	}
	return abortConnection(os.NewFile(abortFD, "the abort file"))
}
