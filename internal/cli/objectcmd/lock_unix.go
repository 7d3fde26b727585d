//go:build unix

package objectcmd

import (
	"os"
	"syscall"
)

// forwardedSignals are the signals that foci lock passes on to its command.
var forwardedSignals = []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2}

// guardedProcess is a command that must stop when the lock of foci lock is lost.
type guardedProcess struct{ process *os.Process }

func guardProcess(p *os.Process) (guardedProcess, error) { return guardedProcess{p}, nil }

// terminate asks the command to stop.
func (g guardedProcess) terminate() { _ = g.process.Signal(syscall.SIGTERM) } // the process may have exited already

// release is called after the command has ended.
func (guardedProcess) release() {}
