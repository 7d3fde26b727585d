package fusefs

import (
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/core/mount"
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
// A request holds a fixed number of pages, and each buffer of a writev takes at least one page. The kernel therefore
// splits even a small writev with many buffers, and does not mark the parts. Only the system call's arguments give the
// total length. The kernel locks the inode for the whole call, so the parts arrive in order.
func (r *request) restOfAppend(h *handle, in *fuse.WriteIn) *appendRest {
	size, total := uint64(in.Size), uint64(0)
	if rest := h.rest.Swap(nil); rest != nil && rest.thread == in.Pid && rest.offset == in.Offset {
		total = rest.bytes
	} else if size >= uint64(maxRequest/os.Getpagesize()) && in.Flags&syscall.O_DIRECT == 0 {
		// A shorter request cannot have reached the page limit. With O_DIRECT the write may be asynchronous, and its
		// thread need not sleep.
		total = r.syscall(appendPatience).VectorBytes()
	}
	if total <= size || total > maxRequest {
		return nil
	}
	return &appendRest{in.Pid, in.Offset + size, total - size}
}

// sizeRange holds the file sizes in the range [low, high). The zero value is empty.
type sizeRange struct{ low, high int64 }

func (s *sizeRange) add(size int64) {
	if *s == (sizeRange{}) {
		s.low = size
	}
	s.low, s.high = min(s.low, size), max(s.high, size+1)
}

// mayBeEnd reports whether the kernel could have chosen the given offset for an append.
func (t *nodeTable) mayBeEnd(f *openFile, off int64) (may bool) {
	t.update(f.ino, func(n *node) { may = off >= n.size || f.ends.low <= off && off < f.ends.high })
	return may
}

// truncated records that the kernel has set a file's size, and so has replaced any earlier size.
func (t *nodeTable) truncated(ino mount.Ino) {
	t.update(ino, func(*node) {
		if f := t.files[ino]; f != nil {
			f.ends = sizeRange{}
		}
	})
}

// hasFlag reports whether a write is known to come from a pwritev2 with the given flag.
func (r *request) hasFlag(in *fuse.WriteIn, flag uint64) bool {
	// With O_DIRECT the write may be asynchronous, and its thread need not sleep.
	return in.Flags&syscall.O_DIRECT == 0 && r.syscall(appendPatience).HasWriteFlag(in.NodeId, flag)
}

// place stores a write at its offset or at the end of the file. It returns the offset after the data, and the mode
// bits that it has cleared.
//
// The request has the descriptor's current flags, but omits RWF_APPEND and RWF_NOAPPEND. For RWF_APPEND the kernel
// sends its cached size as the offset, but another mount may already have appended data at that offset. Reading the
// system call is slow, so the place method does that only if the offset suggests such a flag.
func (r *request) place(h *handle, in *fuse.WriteIn, data []byte, lose privileges) (end int64, cleared uint32, err error) {
	t, off := r.fs.nodes, int64(in.Offset)
	appending, onlyAtEnd := false, false
	switch {
	case in.WriteFlags&fuse.WRITE_CACHE != 0:
	case in.Flags&syscall.O_APPEND != 0:
		appending = off == t.sizeOf(r.ino) || !r.hasFlag(in, unix.RWF_NOAPPEND)
	default:
		onlyAtEnd = t.mayBeEnd(h.file, off)
	}
	var rest *appendRest
	if appending {
		rest = r.restOfAppend(h, in)
	}
	change := func(c *mount.Call) (err error) {
		switch {
		case appending:
			end, err = c.Append(h.Handle, data, rest != nil)
		case onlyAtEnd:
			end, err = c.WriteIfAtEnd(h.Handle, off, data)
		default:
			end, err = c.Write(h.Handle, off, data)
		}
		return err
	}
	if cleared, err = r.modify(lose, change); errors.Is(err, mount.ErrNotAtEnd) {
		if appending, onlyAtEnd = r.hasFlag(in, unix.RWF_APPEND), false; appending {
			t.update(r.ino, func(*node) { h.file.ends.add(off + int64(len(data))) }) // The call's next request starts there.
		}
		cleared, err = r.modify(lose, change)
	}
	if err == nil && rest != nil {
		h.rest.Store(rest)
	}
	return end, cleared, err
}
