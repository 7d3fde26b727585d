package vfs

import (
	"errors"
	"io"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

const (
	// minStageBytes and maxStageBytes bound the size of the staging buffer for one system call.
	minStageBytes = 1 << 20
	maxStageBytes = 4<<20 + 64<<10
)

// Direct appends to one file without using the page cache (O_DIRECT). Its zero value is ready for
// use.
//
// Direct I/O writes whole pages only. Direct therefore rewrites the file's last partial page
// with the same bytes, as the page cache would, and pads the final page with zeros.
type Direct struct {
	last    []byte // the bytes of the page in which the last append ended
	end     int64  // file offset at which the last append ended
	checked bool   // the field usable has been set
	usable  bool
}

// Append is like [WriteAll]. offset must be the file's current offset. Append returns the offset at
// which the zero padding ends. It falls back to WriteAll where direct writes are unsafe or
// rejected.
func (d *Direct) Append(f File, offset int64, parts [][]byte) (zeros int64, err error) {
	if !d.checked {
		d.checked, d.usable = true, coherent(f)
	}
	if d.usable {
		if zeros, err = d.append(f, offset, parts); !errors.Is(err, unix.EINVAL) {
			return zeros, err
		}
		d.usable = false
	}
	return 0, WriteAll(f, parts)
}

// CacheLastPage prepares an ordinary write that continues the last append at offset. It writes the partial last page again,
// this time into the page cache. The kernel would otherwise read that page from the disk. CacheLastPage is best effort, and
// does nothing if the last append did not end at offset.
func (d *Direct) CacheLastPage(f File, offset int64) {
	if d.end != offset || len(d.last) == 0 {
		return
	}
	page := make([]byte, Page)
	_, _ = f.WriteAt(page, offset-int64(copy(page, d.last)))
	d.end, d.last = 0, d.last[:0]
}

// coherent reports whether f's file system keeps the page cache coherent when direct writes
// overlap with cached reads. POSIX does not guarantee this, so only tested file systems with
// page-sized blocks qualify.
func coherent(f File) bool {
	blockSize, ok := ext4OrXFS(f)
	return ok && blockSize == Page && os.Getpagesize() == Page
}

// append performs the direct write. It advances the file offset only after everything has been
// written.
func (d *Direct) append(f File, at int64, parts [][]byte) (zeros int64, err error) {
	length := int(at % Page)
	for _, p := range parts {
		length += len(p)
	}
	memory := buffer.New(min(max(length+2*Page, minStageBytes), maxStageBytes))
	defer memory.Free()
	s := stage{file: f, fd: int(f.Fd()), at: at - at%Page, b: aligned(memory.B)[:at%Page]}
	if d.end == at {
		copy(s.b, d.last)
	} else if _, err := f.ReadAt(s.b, s.at); err != nil {
		return 0, err
	}
	if err := s.withDirectIO(func() error { return s.write(parts) }); err != nil {
		return 0, err
	}
	end := at - at%Page + int64(length)
	d.last, d.end = append(d.last[:0], s.b[len(s.b)-length%Page:]...), end
	_, err = unix.Seek(s.fd, end, io.SeekStart)
	return wholePages(end), os.NewSyscallError("lseek", err)
}

// stage is the aligned buffer for direct writes.
type stage struct {
	file File
	fd   int
	at   int64  // page-aligned file offset of b
	b    []byte // page-aligned in memory; its capacity is a multiple of the page size
}

// withDirectIO calls the write function while the file bypasses the page cache.
func (s *stage) withDirectIO(write func() error) error {
	if _, err := unix.FcntlInt(uintptr(s.fd), unix.F_SETFL, unix.O_DIRECT); err != nil {
		return os.NewSyscallError("fcntl", err)
	}
	err := write()
	_, restored := unix.FcntlInt(uintptr(s.fd), unix.F_SETFL, 0)
	return errors.Join(err, os.NewSyscallError("fcntl", restored))
}

// write writes the staged bytes followed by parts. The last bytes remain in the stage.
func (s *stage) write(parts [][]byte) error {
	for _, p := range parts {
		for len(p) > 0 {
			if len(s.b) == cap(s.b) {
				if err := s.flush(); err != nil {
					return err
				}
				s.at, s.b = s.at+int64(len(s.b)), s.b[:0]
			}
			n := min(len(p), cap(s.b)-len(s.b))
			s.b, p = append(s.b, p[:n]...), p[n:]
		}
	}
	return s.flush()
}

// flush writes the staged bytes, padded with zeros to the end of the last page.
func (s *stage) flush() error {
	defer beginOn(s.file, diskhealth.Write).end()
	b := s.b[:wholePages(int64(len(s.b)))]
	clear(b[len(s.b):])
	for done := 0; done < len(b); {
		n, err := unix.Pwrite(s.fd, b[done:], s.at+int64(done))
		switch {
		case err == unix.EINTR:
		case err != nil:
			return noteOn(s.file, os.NewSyscallError("pwrite", err))
		case n == 0:
			return io.ErrShortWrite
		default:
			done += n
		}
	}
	return nil
}

// aligned returns the part of b that consists of whole, aligned memory pages.
func aligned(b []byte) []byte {
	b = b[-uintptr(unsafe.Pointer(unsafe.SliceData(b)))%Page:]
	n := len(b) - len(b)%Page
	return b[:n:n]
}

func wholePages(n int64) int64 { return (n + Page - 1) / Page * Page }
