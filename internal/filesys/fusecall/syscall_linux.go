package fusecall

import (
	"fmt"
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
	// runningPause is the polling interval for a thread that has not gone to sleep yet.
	runningPause = 50 * time.Microsecond
)

// statCalls lists the numbers of stat and its variants.
var statCalls = map[string][]uint64{"amd64": {4, 5, 6, 262, 332}, "arm64": {79, 80, 291}}[runtime.GOARCH]

// queryCalls lists the numbers of access, readlink, getxattr, listxattr and their variants.
var queryCalls = map[string][]uint64{
	"amd64": {21, 269, 439, 89, 267, 191, 192, 194, 195},
	"arm64": {48, 439, 78, 8, 9, 11, 12},
}[runtime.GOARCH]

// Syscall is the system call in which a thread waits. The zero value is an unknown call.
type Syscall struct {
	thread uint32
	number uint64
	args   [6]uint64
}

// SyscallOf returns the system call behind a request. A request can arrive before its thread has gone to sleep, and
// SyscallOf waits for that, for at most the duration in the patience argument. The call is unknown unless this process
// may trace the thread.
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
	if strconv.IntSize == 64 && values[7]>>32 == 0 {
		return Syscall{} // A 32-bit program uses different system call numbers. On x86, the 32-bit open has the same number as the 64-bit fstat.
	}
	return Syscall{thread, values[0], [6]uint64(values[1:7])}
}

// IsStat reports whether the call only returns the attributes of a file.
func (s Syscall) IsStat() bool { return slices.Contains(statCalls, s.number) }

// IsQuery reports whether the call only describes a file, and neither opens nor changes the file.
func (s Syscall) IsQuery() bool { return s.IsStat() || slices.Contains(queryCalls, s.number) }

// MakesHandle reports whether the call is name_to_handle_at.
func (s Syscall) MakesHandle() bool { return s.number == unix.SYS_NAME_TO_HANDLE_AT }

// OpensHandle reports whether the call is open_by_handle_at.
func (s Syscall) OpensHandle() bool { return s.number == unix.SYS_OPEN_BY_HANDLE_AT }

// HasWriteFlag reports whether the call is a pwritev2 to the given inode with a flag such as RWF_APPEND. The
// inode matters because the thread of an asynchronous write may have begun another call.
func (s Syscall) HasWriteFlag(ino, flag uint64) bool {
	if s.number != unix.SYS_PWRITEV2 || s.args[5]&flag == 0 {
		return false
	}
	var st unix.Statx_t // With AT_STATX_DONT_SYNC, the kernel sends no request to the mount.
	path := fmt.Sprintf("/proc/%d/fd/%d", s.thread, uint32(s.args[0]))
	return unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &st) == nil && st.Ino == ino
}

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
