package bucketfs

import (
	"context"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	blockSize = 1 << 20 // blockSize is the unit of read-ahead.
	// Read-ahead starts once minRun bytes have been read in sequence. The read-ahead is twice as long as the sequence,
	// up to maxAhead.
	minRun   = 256 << 10
	maxAhead = 16 * blockSize
)

// file is an open version of an object. The kernel caches the pages that programs have read, so a
// file holds only the blocks that it has read ahead.
type file struct {
	fs     *fileSystem
	entry  entry
	object atomic.Pointer[client.Object] // object is nil while the disk cache has served every read.
	disk   *diskState                    // disk is nil if the mount has no disk cache.
	size   int64
	ctx    context.Context // ctx ends when the file is closed.
	cancel context.CancelFunc

	mu     sync.Mutex       // guards the fields below
	next   int64            // next is the end of the furthest read in the current sequence.
	run    int64            // run is the number of bytes in the current sequence of reads.
	blocks map[int64]*block // blocks holds the read-ahead, by offset divided by blockSize.
}

// block is a part of an object that is being read ahead.
type block struct {
	data []byte
	err  error
	done chan struct{}      // done is closed when data and err are final.
	drop context.CancelFunc // drop cancels the fetch and releases the block's share of the read-ahead memory.
}

// Release closes a file.
func (fs *fileSystem) Release(_ <-chan struct{}, in *fuse.ReleaseIn) { fs.files.remove(in.Fh).cancel() }

// Read reads from an open file.
func (fs *fileSystem) Read(cancel <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	f, off := fs.files.get(in.Fh), int64(in.Offset)
	buf = buf[:min(int64(len(buf)), int64(in.Size), max(f.size-off, 0))]
	if status := fs.serve("read", cancel, in.Pid, func(ctx context.Context) error { return f.read(ctx, buf, off) }); !status.Ok() {
		fs.inodes.setLastOpen(in.NodeId, nil) // The version may be gone, so the next open must find the current version.
		return nil, status
	}
	return fuse.ReadResultData(buf), fuse.OK
}

// read fills p, which lies within the object.
func (f *file) read(ctx context.Context, p []byte, off int64) error {
	f.readAhead(off, off+int64(len(p)))
	for len(p) > 0 {
		f.mu.Lock()
		b := f.blocks[off/blockSize]
		f.mu.Unlock()
		part := p[:min(int64(len(p)), blockSize-off%blockSize)]
		if b != nil && b.await(ctx) {
			copy(part, b.data[off%blockSize:])
		} else if err := f.load(ctx, part, off); err != nil {
			return err
		}
		p, off = p[len(part):], off+int64(len(part))
	}
	return nil
}

// await waits for the block and reports whether it has arrived intact.
func (b *block) await(ctx context.Context) bool {
	select {
	case <-b.done:
		return b.err == nil
	case <-ctx.Done():
		return false
	}
}

// readAhead records a read, drops the blocks that are no longer useful, and starts the next blocks if
// the reads are sequential. The kernel sends several reads at once, so a read may be out of order by up
// to a block.
func (f *file) readAhead(off, end int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if off < f.next-2*blockSize || off > f.next+blockSize {
		f.run, f.next = 0, end
	}
	f.run, f.next = f.run+end-off, max(f.next, end)
	first := off / blockSize
	for i, b := range f.blocks {
		if i < first-1 || i > first+2*maxAhead/blockSize {
			b.drop()
			delete(f.blocks, i)
		}
	}
	if f.run < minRun || end-off == f.run { // One read is not a sequence.
		return
	}
	for i := f.next / blockSize; i*blockSize < min(f.next+min(2*f.run, maxAhead), f.size) && f.next < f.size; i++ {
		if f.blocks[i] == nil && !f.start(i) {
			return
		}
	}
}

// start begins to fetch block i, unless the memory for read-ahead is used up.
func (f *file) start(i int64) bool {
	size := min(blockSize, f.size-i*blockSize)
	if !f.fs.memory.TryAcquire(size) {
		return false
	}
	f.fs.cached.Add(size)
	ctx, drop := context.WithCancel(f.ctx)
	b := &block{done: make(chan struct{}), drop: drop}
	if f.blocks == nil {
		f.blocks = map[int64]*block{}
	}
	f.blocks[i] = b
	go func() {
		b.data = make([]byte, size)
		b.err = f.load(ctx, b.data, i*blockSize)
		close(b.done)
		<-ctx.Done()
		f.fs.cached.Add(-size)
		f.fs.memory.Release(size)
	}()
	return true
}

// fetch fills p from the cluster.
func (f *file) fetch(ctx context.Context, p []byte, off int64) error {
	object, err := f.opened(ctx)
	if err != nil {
		return err
	}
	err = f.fs.retry(ctx, func() error {
		r := object.Range(off, int64(len(p)))
		defer r.Close()
		defer context.AfterFunc(ctx, func() { _ = r.Close() })()
		_, err := io.ReadFull(r, p)
		return err
	})
	switch {
	case err == nil:
		f.fs.readBytes.Add(int64(len(p)))
	case foci.KindOf(err) == foci.NotFound:
		err = foci.Errorf(foci.Gone, "the open version has been deleted: %w", err)
	}
	return err
}
