package client

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// freeWindow is how many chunks are freed at a time.
const freeWindow = 16

// free deletes chunks that no manifest record references.
// Records are immutable, so free supersedes each chunk with an empty record, and compaction later
// reclaims the chunk. The empty record's version is derived from the chunk's, so free is
// idempotent.
//
// The first chunk of each part is freed before any other chunk, because [Upload.Complete] assumes that a whole part is
// stored if the part's first chunk exists.
func (s *Session) free(ctx context.Context, n foci.Name, all []record.Manifest) error {
	if err := s.freeRange(ctx, n, all, 0, 1); err != nil {
		return err
	}
	return s.freeRange(ctx, n, all, 1, foci.MaxChunks)
}

// freeRange frees the chunks of each manifest whose index is in the range [first, end).
func (s *Session) freeRange(caller context.Context, n foci.Name, all []record.Manifest, first, end int) error {
	eg, ctx := errgroup.WithContext(caller)
	eg.SetLimit(freeWindow)
	for _, m := range all {
		if m.Size == 0 {
			continue // No chunk of this upload was sent.
		}
		for i := first; i < min(end, m.Chunks()) && ctx.Err() == nil; i++ {
			eg.Go(func() error { return s.freeChunk(ctx, n, &m, uint32(i)) })
		}
	}
	err := eg.Wait()
	if caller.Err() != nil {
		return foci.Errorf(foci.Canceled, "canceled before all chunks were freed: %w", context.Cause(caller))
	}
	return err
}

func (s *Session) freeChunk(ctx context.Context, n foci.Name, m *record.Manifest, index uint32) error {
	w := &chunkWriter{Session: s, name: n, manifest: *m}
	w.manifest.Version.Time++
	rec := w.chunk(index, 0)
	rec.Seal()
	cfg, err := s.config(ctx, n, rec.ID, s.opts.Ack)
	if err != nil {
		return err
	}
	chunk := quorum.NewChunk(cfg, rec)
	s.run(ctx, chunk, s.op(rec.ID, wire.ChunkScope(n.Bucket, m.Upload, index), n.Bucket, foci.Bulk, cfg.Deadline))
	if _, err := chunk.Result(); err != nil {
		return foci.Errorf(foci.KindOf(err), "chunk %d was not freed: %w", index, err)
	}
	return nil
}
