//go:build unix

package cli

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// forwardedSignals are the signals that foci lock passes on to its command.
var forwardedSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2}

// terminalWidth returns the number of columns of a terminal, or 0 if f is not a terminal.
func terminalWidth(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}

// guardedProcess is a command that must stop when the lock of foci lock is lost.
type guardedProcess struct{ process *os.Process }

func guardProcess(p *os.Process) (guardedProcess, error) { return guardedProcess{p}, nil }

// terminate asks the command to stop.
func (g guardedProcess) terminate() { _ = g.process.Signal(syscall.SIGTERM) } // the process may have exited already

// release is called after the command has ended.
func (guardedProcess) release() {}

// copyOwner gives f the owner, group and permissions of another file.
func copyOwner(f *os.File, from os.FileInfo) error {
	if s, ok := from.Sys().(*syscall.Stat_t); ok {
		if err := f.Chown(int(s.Uid), int(s.Gid)); err != nil {
			return err
		}
	}
	return f.Chmod(from.Mode().Perm())
}
