package fusefs

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// caller identifies the thread that made a request. Pid is a thread ID, or 0 if the thread is outside the
// mount's PID namespace.
type caller fuse.Caller

// procStatus is the content of a thread's status file in /proc. It is empty if that file is not readable.
type procStatus string

func (c caller) status() procStatus {
	text, _ := os.ReadFile("/proc/" + strconv.FormatUint(uint64(c.Pid), 10) + "/status")
	return procStatus(text)
}

func (s procStatus) field(name string) string {
	for line := range strings.Lines(string(s)) {
		if key, value, _ := strings.Cut(line, ":"); key == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func (s procStatus) signals(name string) uint64 {
	set, _ := strconv.ParseUint(s.field(name), 16, 64)
	return set
}

// signalKind classifies the signals that are pending for a thread.
type signalKind int

const (
	handledSignal signalKind = iota // any other signal, or an unknown one
	routineSignal                   // only frequent signals that do not ask a program to stop, such as SIGURG
	fatalSignal                     // the thread is being killed
)

const routineSignals = 1<<(syscall.SIGURG-1) | 1<<(syscall.SIGCHLD-1) | 1<<(syscall.SIGWINCH-1) |
	1<<(syscall.SIGPROF-1) | 1<<(syscall.SIGVTALRM-1)

func (c caller) pendingSignal() signalKind { return c.status().pendingSignal() }

func (s procStatus) pendingSignal() signalKind {
	pending := (s.signals("SigPnd") | s.signals("ShdPnd")) &^ s.signals("SigBlk")
	switch {
	case pending&(1<<(syscall.SIGKILL-1)) != 0: // The kernel turns every fatal signal into SIGKILL.
		return fatalSignal
	case pending != 0 && pending&^routineSignals == 0:
		return routineSignal
	}
	return handledSignal
}

// inGroup reports whether the caller is root or a member of a group.
func (c caller) inGroup(gid uint32) bool {
	return c.Uid == 0 || c.Gid == gid ||
		slices.Contains(strings.Fields(c.status().field("Groups")), strconv.FormatUint(uint64(gid), 10))
}
