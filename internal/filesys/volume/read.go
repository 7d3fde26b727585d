package volume

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// maxRead is the most that one call of the machine reads. It bounds the time under the lock and
// the memory of the fetches.
const maxRead = 16 << 20

// readBackoff sets the delay between the attempts of a read that finds no quorum.
var readBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: time.Second}

// Reader reads the content of one open file, and reads ahead if the reads are sequential. It is safe
// for concurrent use and need not be closed.
type Reader struct {
	v      *Volume
	handle *mount.Handle
	stream stream // stream is guarded by the volume's mutex.
}

// NewReader returns a reader for a handle.
func (v *Volume) NewReader(h *mount.Handle) *Reader { return &Reader{v: v, handle: h} }

// ReadAt reads len(p) bytes at an offset. It returns fewer bytes without an error only at the end of
// the file. While there is no quorum, it waits until ctx ends.
func (r *Reader) ReadAt(ctx context.Context, p []byte, off int64) (n int, err error) {
	for {
		part := p[n:min(len(p), n+maxRead)]
		got, err := r.read(ctx, part, off+int64(n))
		if n += got; err != nil || got < len(part) || n == len(p) {
			return n, err
		}
	}
}

// read reads up to maxRead bytes.
func (r *Reader) read(ctx context.Context, p []byte, off int64) (int, error) {
	return r.withPlan(ctx, p, off, true, func(plan *readPlan) (*span, error) { return r.fill(ctx, p, off, plan) })
}

// withPlan plans a read and passes the plan to the use function. It repeats both steps until the function returns no
// failed span. If the ahead argument is set, the first plan includes read-ahead.
//
// A block may be missing because another mount has replaced it since the file's extents were cached. withPlan then
// repeats the read with fresh extents. If the fresh extents still refer to the block, the data is lost.
func (r *Reader) withPlan(ctx context.Context, p []byte, off int64, ahead bool, use func(*readPlan) (failed *span, err error)) (int, error) {
	var missing []fsformat.BlockID
	shortOnDisk := false
	for first, pause := ahead, readBackoff.First; ; first = false {
		plan, err := r.plan(ctx, p, off, first, missing)
		if err != nil {
			return 0, err
		}
		plan.shortOnDisk = shortOnDisk
		failed, err := use(&plan)
		switch {
		case err != nil:
			return 0, err
		case failed == nil:
			return plan.n, nil
		case failed.fromDisk:
			r.v.blocks.remove(failed.block)
			shortOnDisk = true
		case failed.status == mount.NotFound:
			missing = append(missing, failed.block)
		case failed.status == mount.Denied:
			return 0, mount.EACCES
		case failed.status == mount.Unavailable:
			observeWait(ctx, mount.Wait{Kind: mount.WaitQuorum})
			if err := r.v.sleep(ctx, pause); err != nil {
				return 0, err
			}
			pause = readBackoff.Next(pause)
		default:
			return 0, mount.EIO
		}
	}
}

// readPlan is the machine's result for one read.
type readPlan struct {
	n      int
	pieces []mount.Piece // pieces holds the ranges that must be fetched to complete the read.
	ahead  []mount.Piece // ahead holds the ranges that should be fetched for later reads.
	behind []mount.Piece // behind holds the ranges that will probably not be read again.
	// shortOnDisk reports that the disk cache had too little of a block in an earlier attempt. The read then accepts only
	// complete spans from the disk, because several pieces may share a span.
	shortOnDisk bool
}

// plan reads the holes and the unstored data into p, and finds the blocks that hold the rest. The
// missing argument lists the blocks that earlier attempts did not find.
func (r *Reader) plan(ctx context.Context, p []byte, off int64, first bool, missing []fsformat.BlockID) (plan readPlan, err error) {
	var lost *mount.Piece
	err = r.v.Do(ctx, func(c *mount.Call) (err error) {
		if len(missing) > 0 {
			c.Fresh()
		}
		if plan.n, plan.pieces, err = c.Read(r.handle, off, p); err != nil {
			if err == mount.ErrWait {
				observeWait(ctx, c.Waiting())
			}
			return err
		}
		for i := range plan.pieces {
			if slices.Contains(missing, plan.pieces[i].Block) {
				lost = &plan.pieces[i]
				return r.lostBlockError(c)
			}
		}
		if first && plan.n == len(p) {
			r.planAhead(c, &plan, off)
		}
		return nil
	})
	switch {
	case err == mount.ENOENT:
		return plan, mount.ESTALE
	case err == mount.EIO && lost != nil:
		r.v.log.Error("a block of a file is missing; run foci fs check", "key", lost.Block.Key(), "offset", lost.FileOff)
	}
	return plan, err
}

// lostBlockError returns the error for a file whose current extents name a missing block. That is
// expected only while a deleted file is being reclaimed, or after the file's snapshot has been removed.
func (r *Reader) lostBlockError(c *mount.Call) error {
	if err := r.v.confirmSnapshot(c); err != nil {
		return err
	}
	attr, err := c.GetAttr(r.handle.Ino())
	switch {
	case err != nil:
		return err
	case attr.Nlink == 0:
		return mount.ESTALE
	}
	return mount.EIO
}

// part is the portion of a read that one span serves.
type part struct {
	span *span
	from int // from is the position in the span's data.
	to   []byte
}

// fill fetches the pieces of a read in parallel, and copies them into p. If a fetch fails, fill
// returns its span, whose data must not be used.
func (r *Reader) fill(ctx context.Context, p []byte, off int64, plan *readPlan) (failed *span, err error) {
	v := r.v
	parts := make([]part, 0, 4)
	defer func() {
		for i := range parts {
			parts[i].span.release()
		}
	}()
	for _, piece := range plan.pieces {
		to := p[piece.FileOff-off:][:piece.Len]
		for start := piece.BlockOff; len(to) > 0; {
			s, isNew := v.blocks.acquire(piece.Block, start, start+len(to))
			if isNew && plan.shortOnDisk {
				v.fetch(s, piece.Referrer, s.end)
			} else if isNew {
				v.fetch(s, piece.Referrer, start+len(to))
			}
			n := min(len(to), s.end-start)
			parts = append(parts, part{s, start - s.start, to[:n]})
			start, to = start+n, to[n:]
		}
	}
	r.readAhead(plan)
	for _, part := range parts {
		s := part.span
		if err := await(ctx, s.done); err != nil {
			return nil, err
		}
		short := len(s.data) < part.from+len(part.to)
		if s.status != mount.OK || short && s.fromDisk {
			return s, nil
		}
		if short {
			v.log.Error("a block is shorter than its file says; run foci fs check", "key", s.block.Key(), "size", s.start+len(s.data))
			v.blocks.remove(s.block)
			return nil, mount.EIO
		}
		copy(part.to, s.data[part.from:])
	}
	return nil, nil
}

// fetch starts to fetch a new span for a reader that needs the block up to an offset. The fetch continues if its
// reader is interrupted, because other readers may wait for the same span.
func (v *Volume) fetch(s *span, referrer mount.Referrer, need int) {
	started := false
	v.update(func(*mount.Machine) { // The lock ensures that no goroutine starts after Close has begun to wait.
		started = true
		v.goroutines.Go(func() {
			data, status := v.store.load(v.ctx, s, &referrer, need)
			v.blocks.complete(s, data, status)
		})
	})
	if !started {
		v.blocks.complete(s, nil, mount.Unavailable)
	}
}

// await waits until done is closed. If it is already closed, await succeeds even if ctx has ended.
func await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	default:
		observeWait(ctx, mount.Wait{Kind: mount.WaitBlock})
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sleep waits for a duration. It fails if ctx ends or the volume stops first.
func (v *Volume) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-v.ctx.Done():
		return context.Cause(v.ctx)
	}
}
