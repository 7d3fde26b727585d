package fsexport

import (
	"context"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/mount"
)

const (
	// maxWindows is the number of stripes that a reader has in memory.
	maxWindows = 3
	// parallelPieces is how many extents of one stripe are fetched at a time.
	parallelPieces = 4
	// maxPieces is far above the number of extents that mounts leave in a stripe.
	maxPieces = 1 << 14
)

// Reader reads a range of a file. Every byte that it returns belongs to the file's version. If the file changes, the reader
// fails with [ErrChanged]. A Reader must be closed, and is not safe for concurrent use.
//
// A Reader does not use the volume's block cache, in which concurrent downloads would displace each other's blocks.
type Reader struct {
	file      *File
	ctx       context.Context
	cancel    context.CancelFunc
	next, end int64     // next and end delimit the bytes that have not been assigned to a window yet.
	windows   []*window // windows is a queue. Its first element is the window that the caller is currently reading.
}

// window is the part of a range that lies in one stripe.
type window struct {
	buffer *buffer.Buffer
	done   chan struct{} // done is closed when unread and err are set.
	unread []byte
	err    error
}

// Range returns a reader for a range, which must lie within the file. Range waits for the first bytes, so that it reports
// most errors before the caller has begun its response. The context also applies to the reader.
func (f *File) Range(ctx context.Context, offset, length int64) (*Reader, error) {
	if offset < 0 || length < 0 || length > f.Size-offset {
		return nil, foci.Errorf(foci.Invalid, "%d bytes at offset %d are outside the file, which has %d bytes", length, offset, f.Size)
	}
	r := &Reader{file: f, next: offset, end: offset + length}
	r.ctx, r.cancel = context.WithCancel(ctx)
	if _, err := r.current(); err != nil && err != io.EOF {
		_ = r.Close() // never fails
		return nil, err
	}
	return r, nil
}

// current returns a window that has unread bytes, or io.EOF.
func (r *Reader) current() (*window, error) {
	for {
		for len(r.windows) < maxWindows && r.next < r.end {
			r.startWindow()
		}
		if len(r.windows) == 0 {
			return nil, io.EOF
		}
		w := r.windows[0]
		<-w.done
		if w.err != nil || len(w.unread) > 0 {
			return w, w.err
		}
		w.buffer.Free()
		r.windows = r.windows[1:]
	}
}

func (r *Reader) startWindow() {
	f, offset := r.file, r.next
	length := min(r.end-offset, f.stripeSize-offset%f.stripeSize)
	w := &window{buffer: buffer.Tight(int(length)), done: make(chan struct{})}
	r.next, r.windows = offset+length, append(r.windows, w)
	go func() {
		defer close(w.done)
		w.err = f.pool.use(r.ctx, f.spec.FileSystem, func(fs *fileSystem) error { return f.readAt(r.ctx, fs, w.buffer.B, offset) })
		w.unread = w.buffer.B
	}()
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	w, err := r.current()
	if err != nil {
		return 0, err
	}
	n := copy(p, w.unread)
	w.unread = w.unread[n:]
	return n, nil
}

// WriteTo implements io.WriterTo.
func (r *Reader) WriteTo(to io.Writer) (total int64, err error) {
	for {
		w, err := r.current()
		if err == io.EOF {
			return total, nil
		}
		if err != nil {
			return total, err
		}
		n, err := to.Write(w.unread)
		w.unread, total = w.unread[n:], total+int64(n)
		if err != nil {
			return total, err
		}
	}
}

// Close stops the fetches and frees their memory. It never fails.
func (r *Reader) Close() error {
	r.cancel()
	for _, w := range r.windows {
		<-w.done
		w.buffer.Free()
	}
	r.windows, r.next = nil, r.end
	return nil
}

// readAt fills p from one stripe. A mount may move the stripe's data to another block without changing the file, so
// readAt reads the extents again if a block is missing.
func (f *File) readAt(ctx context.Context, fs *fileSystem, p []byte, offset int64) error {
	if fs.volume.Origin() != f.origin {
		return errChanged
	}
	for attempt := 1; ; attempt++ {
		pieces, deleted, err := f.plan(ctx, fs, p, offset)
		if isGone(err) {
			// The volume may be newer than the File. If the inode exists only in a journal, the new volume discovers
			// that journal by reading the directories on the file's path.
			if _, err := (&export{f.spec, fs}).find(ctx, f.Key); err != nil && err != errNoFile && err != errDenied {
				return err
			}
			pieces, deleted, err = f.plan(ctx, fs, p, offset)
		}
		if isGone(err) {
			return errChanged
		}
		if err != nil {
			return err
		}
		err = f.fetch(ctx, fs, pieces, p, offset)
		switch kind := foci.KindOf(err); {
		case err == errChanged || kind != foci.NotFound && kind != foci.Gone:
			return err
		case deleted:
			return errChanged
		case attempt == maxAttempts:
			return mount.EIO
		}
	}
}

// plan copies the holes and the data that is in pages into p, and returns the pieces that hold the rest. It also
// reports whether the file's last link has been removed.
func (f *File) plan(ctx context.Context, fs *fileSystem, p []byte, offset int64) (pieces []mount.Piece, deleted bool, err error) {
	err = fs.do(ctx, 2, func(c *mount.Call) error {
		h, a, err := c.Open(f.version.ino, nil)
		if err != nil {
			return err
		}
		defer func() { _ = c.Release(h) }() // A handle without locks is released at once.
		if versionOf(&a) != f.version {
			return errChanged
		}
		deleted = a.Nlink == 0
		_, pieces, err = c.Read(h, offset, p)
		return err
	})
	if len(pieces) > maxPieces {
		return nil, false, unavailable("the file has too many extents", "replace the file with a copy")
	}
	return pieces, deleted, err
}

// fetch copies the pieces into p, and makes sure that they belong to the file's version.
func (f *File) fetch(ctx context.Context, fs *fileSystem, pieces []mount.Piece, p []byte, offset int64) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelPieces)
	// The extents of later stripes are in a map page, which can be newer than the inode that plan has checked. Every change
	// of that page also changes the inode, so a second read of the inode reveals the change.
	if offset/f.stripeSize >= int64(fs.volume.Superblock().DirectStripes) {
		g.Go(func() error { return f.confirm(ctx, fs) })
	}
	for _, piece := range pieces {
		g.Go(func() error { return fs.volume.FetchPiece(ctx, piece, p[piece.FileOff-offset:][:piece.Len]) })
	}
	return g.Wait()
}

// confirm fails with errChanged unless the file still has its version.
func (f *File) confirm(ctx context.Context, fs *fileSystem) error {
	return fs.do(ctx, 1, func(c *mount.Call) error {
		a, err := c.GetAttr(f.version.ino)
		if isGone(err) || err == nil && versionOf(&a) != f.version {
			return errChanged
		}
		return err
	})
}
