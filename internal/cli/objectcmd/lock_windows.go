package objectcmd

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/foci-store/foci/internal/cli/command"
)

// forwardedSignals are the signals that foci lock leaves to its command. Windows delivers
// them to every process of the console, so the command receives them directly.
var forwardedSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// guardedProcess is a command that must stop when the lock of foci lock is lost. The command
// and its descendants run in a job object, which Windows terminates if foci is killed.
type guardedProcess struct{ job windows.Handle }

func guardProcess(p *os.Process) (guardedProcess, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return guardedProcess{}, err
	}
	g := guardedProcess{job}
	var assignErr error
	err = errors.Join(g.setLimits(windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE), p.WithHandle(func(handle uintptr) {
		assignErr = windows.AssignProcessToJobObject(job, windows.Handle(handle))
		if state, _ := windows.WaitForSingleObject(windows.Handle(handle), 0); state == windows.WAIT_OBJECT_0 {
			assignErr = nil // the command has already ended
		}
	}))
	if err = errors.Join(err, assignErr); err != nil {
		g.release()
		return guardedProcess{}, err
	}
	return g, nil
}

// terminate kills the command and its descendants. Windows cannot ask a single process to stop.
func (g guardedProcess) terminate() {
	_ = windows.TerminateJobObject(g.job, command.StatusSignal+uint32(syscall.SIGTERM)) // the caller also kills the process after a delay
}

// release is called after the command has ended. Background processes that it started keep running.
func (g guardedProcess) release() {
	_ = g.setLimits(0) // if this fails, the background processes end with the job
	_ = windows.CloseHandle(g.job)
}

func (g guardedProcess) setLimits(flags uint32) error {
	// The call takes the address as an integer, so the value must be on the heap, where it does not move.
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	var pin runtime.Pinner
	pin.Pin(limits)
	defer pin.Unpin()
	limits.BasicLimitInformation.LimitFlags = flags
	_, err := windows.SetInformationJobObject(g.job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	return err
}
