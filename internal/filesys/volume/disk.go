package volume

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// diskTier keeps the blocks and the small files of a file system in a disk cache. The zero value caches nothing.
type diskTier struct {
	cache *diskcache.Cache
	id    string // id is the ID in the superblock.
	// permit is nil for a volume that opens files without a request. For such a volume, the state machine checks the
	// access rights.
	permit *diskcache.Permit
	warned sync.Once
}

// useDisk makes the store use the disk cache of the options. The request for the superblock began at the given time.
func (s *store) useDisk(o *Options, super *fsformat.Superblock, asked time.Time) {
	s.disk.cache, s.disk.id = o.DiskCache, string(super.ID[:])
	if o.Snapshot != "" || o.MaxStale > 0 {
		return
	}
	s.disk.permit = diskcache.NewPermit(asked, func(ctx context.Context) error {
		_, err := s.metadata.Stat(ctx, s.name(fsformat.SuperKey))
		s.finish(ctx, &mount.Request{Kind: mount.Get, Key: fsformat.SuperKey}, err)
		return err
	})
}

// mayCache reports whether a block may be on the disk. All blocks of a bucket with a default encryption count as
// encrypted, including the blocks that are older than the default.
func (s *store) mayCache(encrypted bool) bool {
	if s.disk.cache == nil {
		return false
	}
	if s.disk.cache.Admits(encrypted || !s.metadata.Client().Bucket(s.bucket).Encryption.IsZero()) {
		return true
	}
	s.disk.warned.Do(func() { s.log.Warn(diskcache.EncryptedWarning) })
	return false
}

// load returns the content of a new span from the disk cache or from the cluster. Content from the disk cache extends
// at least to the offset in the need argument.
func (s *store) load(ctx context.Context, sp *span, referrer *mount.Referrer, need int) (*buffer.Buffer, mount.Status) {
	if !s.mayCache(false) || s.disk.permit != nil && s.disk.permit.Check(ctx) != nil {
		data, _, status := s.fetch(ctx, sp.block, sp.start, sp.end)
		return data, status
	}
	cache := s.disk.cache
	l := s.readLabel(sp.block, referrer)
	defer func() {
		if l.changed {
			cache.Put(l.key, 0, l.encode())
		}
	}()
	if s.validate(ctx, l) {
		if data := cache.Get(l.contentKey(), sp.start, min(need, sp.end), min(sp.end, fsformat.MaxBlockSize)); data != nil {
			sp.fromDisk = true
			return data, mount.OK
		}
	}
	data, info, status := s.fetch(ctx, sp.block, sp.start, sp.end)
	if status == mount.OK && s.mayCache(!info.Encryption.IsZero()) {
		l.record(info.Written)
		cache.Put(l.contentKey(), sp.start, data.B)
	}
	return data, status
}

// DiskCache returns Options.DiskCache.
func (v *Volume) DiskCache() *diskcache.Cache { return v.store.disk.cache }

// Warm copies a range of the file into the disk cache, which the volume must have. It waits and fails
// as [Reader.ReadAt] does. It skips content that is still in a journal.
func (r *Reader) Warm(ctx context.Context, w *diskcache.Warming) error {
	scratch := buffer.New(diskcache.WarmStep)
	defer scratch.Free()
	request := *w
	_, err := r.withPlan(ctx, scratch.B, w.Offset, false, func(plan *readPlan) (*span, error) {
		*w = request
		for _, piece := range mergePieces(plan.pieces) {
			if status := r.v.store.warm(ctx, w, piece); status != mount.OK {
				return &span{block: piece.Block, status: status}, ctx.Err()
			}
		}
		if w.Offset > 0 {
			return nil, nil
		}
		return r.warmInline(ctx, w)
	})
	return err
}

// warmInline copies the file's inline content into the disk cache. On failure, it returns a span with the failure's
// status.
func (r *Reader) warmInline(ctx context.Context, w *diskcache.Warming) (failed *span, err error) {
	var page mount.InlinePage
	err = r.v.Do(ctx, func(c *mount.Call) (err error) {
		page, err = c.InlinePage(r.handle)
		return err
	})
	if err != nil || page.Len == 0 {
		return nil, err
	}
	if status := r.v.store.warmPage(ctx, w, page); status != mount.OK {
		return &span{status: status}, ctx.Err()
	}
	return nil, nil
}

// mergePieces merges all pieces of the same block into one piece that covers them.
func mergePieces(pieces []mount.Piece) (merged []mount.Piece) {
	positions := map[fsformat.BlockID]int{}
	for _, p := range pieces {
		i, found := positions[p.Block]
		if !found {
			positions[p.Block], merged = len(merged), append(merged, p)
			continue
		}
		m := &merged[i]
		start, end := min(m.BlockOff, p.BlockOff), max(m.BlockOff+m.Len, p.BlockOff+p.Len)
		m.BlockOff, m.Len = start, end-start
	}
	return merged
}

// warm copies a piece into the disk cache, unless the cache has the piece.
func (s *store) warm(ctx context.Context, w *diskcache.Warming, piece mount.Piece) mount.Status {
	if !s.mayCache(false) {
		w.Encrypted += int64(piece.Len)
		return mount.OK
	}
	l := s.readLabel(piece.Block, &piece.Referrer)
	status := s.warmContent(ctx, w, piece, l)
	if status == mount.OK && l.isValid() {
		s.disk.cache.KeepLabel(ctx, w, l.key, l.encode(), l.changed)
	}
	return status
}

func (s *store) warmContent(ctx context.Context, w *diskcache.Warming, piece mount.Piece, l *label) mount.Status {
	need := piece.BlockOff + piece.Len
	start, end := diskcache.Align(piece.BlockOff, need)
	if s.validate(ctx, l) && s.disk.cache.Probe(w, l.contentKey(), start, need) {
		return mount.OK
	}
	data, info, status := s.fetch(ctx, piece.Block, start, end)
	defer data.Free()
	switch {
	case status != mount.OK:
		return status
	case start+len(data.B) < need:
		return mount.Damaged
	case s.mayCache(!info.Encryption.IsZero()):
		l.record(info.Written)
		s.disk.cache.Fill(ctx, w, l.contentKey(), start, data.B)
	default:
		w.Encrypted += int64(piece.Len)
	}
	return mount.OK
}
