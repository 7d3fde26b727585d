package fusecall

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// Status is the content of a thread's status file in /proc.
type Status string

// StatusOf returns the status of the thread with the ID from a request's header. The status is empty if the
// thread is hidden or outside this process's PID namespace.
func StatusOf(thread uint32) Status {
	if procIsForeign() {
		return ""
	}
	return readStatus(strconv.FormatUint(uint64(thread), 10))
}

// procIsForeign reports whether /proc belongs to an outer PID namespace, where the same IDs name other threads.
var procIsForeign = sync.OnceValue(func() bool { return len(strings.Fields(readStatus("self").Field("NSpid"))) > 1 })

func readStatus(thread string) Status {
	text, _ := os.ReadFile("/proc/" + thread + "/status")
	return Status(text)
}

// Field returns the value of a line, or "" if there is no such line.
func (s Status) Field(name string) string {
	for line := range strings.Lines(string(s)) {
		if key, value, _ := strings.Cut(line, ":"); key == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// Program returns the name of the thread's process, or "" if that name is unknown. The thread's own name can differ.
func (s Status) Program() string {
	process := s.Field("Tgid")
	if process == "" {
		return ""
	}
	return readStatus(process).Field("Name")
}

func (s Status) signals(name string) uint64 {
	set, _ := strconv.ParseUint(s.Field(name), 16, 64)
	return set
}

// Killed reports whether a thread is exiting because a signal has ended its process. Such a thread still closes its
// files, but it has no pending signal, and the kernel does not interrupt its requests.
func Killed(thread uint32) bool {
	if procIsForeign() {
		return false
	}
	stat, _ := os.ReadFile("/proc/" + strconv.FormatUint(uint64(thread), 10) + "/stat")
	return isKilled(string(stat))
}

// isKilled implements [Killed] for the text of a thread's stat file in /proc. The flag PF_SIGNALED is no help, because
// the kernel also uses a signal to end the other threads of a process that exits normally.
func isKilled(stat string) bool {
	// proc_pid_stat(5) numbers the fields from 1. Field 2 is the thread's name in parentheses, which can hold any text.
	const first, flagsField, exitCodeField, pfExiting = 3, 9, 52, 0x4
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= exitCodeField-first {
		return false
	}
	flags, _ := strconv.ParseUint(fields[flagsField-first], 10, 32)
	code, _ := strconv.ParseUint(fields[exitCodeField-first], 10, 32)
	return flags&pfExiting != 0 && syscall.WaitStatus(code).Signaled()
}

// harmlessSignals holds the signals whose default action does not end a process.
const harmlessSignals = 1<<(syscall.SIGCHLD-1) | 1<<(syscall.SIGURG-1) | 1<<(syscall.SIGWINCH-1) | 1<<(syscall.SIGCONT-1) |
	1<<(syscall.SIGSTOP-1) | 1<<(syscall.SIGTSTP-1) | 1<<(syscall.SIGTTIN-1) | 1<<(syscall.SIGTTOU-1)

// dying reports whether a pending signal ends the process as soon as the thread's system call returns. The kernel turns
// most such signals into SIGKILL, but it does not do so for a signal that dumps core or that follows another signal.
func (s Status) dying() bool {
	fatal := ^(s.signals("SigBlk") | s.signals("SigIgn") | s.signals("SigCgt") | harmlessSignals)
	if tracer, _ := strconv.Atoi(s.Field("TracerPid")); tracer != 0 {
		fatal = 1 << (syscall.SIGKILL - 1) // A debugger can discard every other signal.
	}
	return (s.signals("SigPnd")|s.signals("ShdPnd"))&fatal != 0
}
