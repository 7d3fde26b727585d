package fusecall

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// maxVectors is the number of buffers that writev accepts.
	maxVectors = 1024
	// runningPause is the pause between two reads of the state of a thread that has not gone to sleep yet.
	runningPause = 50 * time.Microsecond
)

// statCalls lists the numbers of stat and its variants. In a 32-bit program, none of these numbers is a call that
// takes a path.
var statCalls = map[string][]uint64{"amd64": {4, 5, 6, 262, 332}, "arm64": {79, 80, 291}}[runtime.GOARCH]

// Syscall is the system call in which a thread waits. The zero value is an unknown call.
type Syscall struct {
	thread uint32
	number uint64
	args   [6]uint64
}

// SyscallOf returns the system call behind a request. A request can arrive before its thread has gone to sleep,
// and SyscallOf waits up to patience for that. The call is unknown unless this process may trace the thread.
//
// Do not use SyscallOf before Linux 5.7, where it waits for the end of the thread's execve.
func SyscallOf(thread uint32, patience time.Duration) Syscall {
	if thread == 0 || procIsForeign() {
		return Syscall{}
	}
	fd, err := unix.Open("/proc/"+strconv.FormatUint(uint64(thread), 10)+"/syscall", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return Syscall{}
	}
	defer unix.Close(fd)
	var buf [256]byte
	for start := time.Now(); ; {
		n, err := unix.Pread(fd, buf[:], 0)
		if err != nil {
			return Syscall{}
		}
		if text := string(buf[:n]); text != "running\n" || time.Since(start) >= patience {
			return parseSyscall(thread, text)
		}
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(runningPause))), nil) // time.Sleep can take a millisecond.
	}
}

// parseSyscall parses a call's number, its six arguments, the stack pointer and the program counter.
func parseSyscall(thread uint32, text string) Syscall {
	var values [9]uint64
	fields := strings.Fields(text)
	if len(fields) != len(values) {
		return Syscall{}
	}
	for i, field := range fields {
		var err error
		if values[i], err = strconv.ParseUint(field, 0, 64); err != nil {
			return Syscall{}
		}
	}
	if values[8] == 0 {
		return Syscall{} // A worker of io_uring shows the registers of the thread that created it.
	}
	return Syscall{thread, values[0], [6]uint64(values[1:7])}
}

// IsStat reports whether the call only returns the attributes of a file.
func (s Syscall) IsStat() bool { return slices.Contains(statCalls, s.number) }

// VectorBytes returns how many bytes a writev or pwritev writes. It returns 0 for any other call.
func (s Syscall) VectorBytes() (total uint64) {
	count := s.args[2]
	if s.number != unix.SYS_WRITEV && s.number != unix.SYS_PWRITEV && s.number != unix.SYS_PWRITEV2 || count == 0 || count > maxVectors {
		return 0
	}
	vectors := make([]unix.RemoteIovec, count)
	size := len(vectors) * unix.SizeofIovec
	local := unix.Iovec{Base: (*byte)(unsafe.Pointer(&vectors[0]))}
	local.SetLen(size)
	remote := unix.RemoteIovec{Base: uintptr(s.args[1]), Len: size}
	if n, err := unix.ProcessVMReadv(int(s.thread), []unix.Iovec{local}, []unix.RemoteIovec{remote}, 0); err != nil || n != size {
		return 0
	}
	for _, v := range vectors {
		total += uint64(v.Len)
	}
	return total
}
