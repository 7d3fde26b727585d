package fusefs

import (
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// appendPatience is how long an append waits for its thread to go to sleep.
const appendPatience = time.Second

// appendRest describes the part of a writev that the kernel has not sent yet.
type appendRest struct {
	thread        uint32
	offset, bytes uint64
}

// restOfAppend returns the part of the caller's append that follows this request, or nil.
//
// A request holds a fixed number of pages, and each buffer of a writev takes at least one. The kernel therefore
// splits even a small writev with many buffers, and does not mark the parts. Only the system call has the total.
// The kernel locks the inode for the whole call, so the parts arrive in order.
func (r *request) restOfAppend(h *handle, in *fuse.WriteIn) *appendRest {
	size, total := uint64(in.Size), uint64(0)
	if rest := h.rest.Swap(nil); rest != nil && rest.thread == in.Pid && rest.offset == in.Offset {
		total = rest.bytes
	} else if size >= uint64(maxRequest/os.Getpagesize()) && in.Flags&syscall.O_DIRECT == 0 {
		// A shorter request cannot be full. With O_DIRECT the write may be asynchronous, and its thread need not sleep.
		total = r.syscall(appendPatience).VectorBytes()
	}
	if total <= size || total > maxRequest {
		return nil
	}
	return &appendRest{in.Pid, in.Offset + size, total - size}
}
