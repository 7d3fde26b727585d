package fusefs

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/filesys/fusecall"
)

// caller identifies the thread that made a request. Pid is a thread ID, or 0 if the thread is outside the
// mount's PID namespace.
type caller fuse.Caller

func (c caller) status() fusecall.Status { return fusecall.StatusOf(c.Pid) }

// syscall returns the system call behind the request.
func (r *request) syscall(patience time.Duration) fusecall.Syscall {
	if !r.fs.server.KernelSettings().SupportsVersion(7, 32) { // This is the protocol of Linux 5.10.
		return fusecall.Syscall{}
	}
	return fusecall.SyscallOf(r.caller.Pid, patience)
}

// inStat reports whether the request is known to come from stat or one of its variants.
func (r *request) inStat() bool { return r.syscall(time.Millisecond).IsStat() }

// inQuery reports whether the request is known to come from a call that only describes a file.
func (r *request) inQuery() bool {
	call := r.syscall(time.Millisecond)
	return call.IsQuery() || call.MakesHandle() && r.listedDir() == r.ino
}

// MayRemove implements [mount.User].
func (c caller) MayRemove(dirOwner, fileOwner uint32) bool {
	return c.Uid == 0 || c.Uid == dirOwner || c.Uid == fileOwner || fusecall.OverridesOwner(c.Pid, fileOwner)
}

// inGroup reports whether the caller is root or a member of a group.
func (c caller) inGroup(gid uint32) bool {
	return c.Uid == 0 || c.Gid == gid ||
		slices.Contains(strings.Fields(c.status().Field("Groups")), strconv.FormatUint(uint64(gid), 10))
}
