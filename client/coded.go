package client

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// This file writes and reads the chunks of buckets with erasure coding. A client with an outdated layout is slower but
// still correct. If it writes full copies, the replicas turn them into shards. If it asks for full content, the
// replicas decode the shards.

// isCoding reports whether the object's bucket stores new chunks as shards.
func (s *Session) isCoding(n foci.Name) bool {
	return s.client.layout.Load().SchemeOf(n.Bucket).IsCoding()
}

// putsChunk reports whether content of the given size is stored as a chunk although it fits into one record. Only chunks are
// written directly as shards.
func (s *Session) putsChunk(c *change, size int64) bool {
	return size > record.MinCoded && c.op == record.OpPut && s.fileSystemAccess() == 0 && s.isCoding(c.name) &&
		!s.client.layout.Load().Buckets[c.name.Bucket].FileSystem
}

// chunkWrite is a machine that stores one chunk.
type chunkWrite interface {
	quorum.Machine
	Result() (foci.Version, error)
}

func (s *Session) newChunkWrite(cfg quorum.Config, chunk record.Record) chunkWrite {
	if !cfg.Plan.Erasure.IsCoding() {
		return quorum.NewChunk(cfg, chunk)
	}
	return coded.NewDelegate(cfg, chunk, s.client.peer.Delegates(chunk.Name.Bucket, chunk.ID))
}

// fetchCoded starts fetching a range of a chunk that may be stored as shards. A goroutine verifies and decodes the chunk, so that
// the reader can meanwhile deliver the previous chunk.
func (s *Session) fetchCoded(ctx context.Context, n foci.Name, c paging.Chunk) pendingPart {
	return fetchInBackground(func() part {
		bodies := new(peer.Bodies)
		bodies.Hold()
		want := coded.Want{Subject: coded.Subject{Size: uint64(c.Size)}, Offset: c.Offset, Length: c.Length, OfContent: true}
		content, err := s.readCoded(ctx, n, c, want, bodies)
		if found, ok := errors.AsType[*coded.Compressed](err); ok {
			return expand(c.Compressed(found.Entry, nil), bodies, s.codedPayloadOf(ctx, n, c, &found.Entry))
		}
		return part{more: content, buffers: bodies, err: err}
	})
}

// codedPayloadOf is like [Session.payloadOf] for a chunk that may be stored as shards.
func (s *Session) codedPayloadOf(ctx context.Context, n foci.Name, c paging.Chunk, e *record.Entry) payloadFetcher {
	return func(offset, length uint32, bodies *peer.Bodies) ([]byte, error) {
		want := coded.Want{Subject: coded.Subject{Size: e.StoredSize(), Hash: e.Hash}, Offset: offset, Length: length}
		fragments, err := s.readCoded(ctx, n, c, want, bodies)
		if len(fragments) == 1 {
			return fragments[0], err
		}
		payload := bodies.Alloc(int(length))[:0]
		for _, f := range fragments {
			payload = append(payload, f...)
		}
		return payload, err
	}
}

// readCoded returns the wanted range of a chunk as consecutive slices, whose buffers are owned by the bodies argument.
func (s *Session) readCoded(ctx context.Context, n foci.Name, c paging.Chunk, want coded.Want, bodies *peer.Bodies) (content [][]byte, err error) {
	p, id := s.client.peer, foci.ChunkID(n.Bucket, c.Upload, c.Index)
	if ctx.Err() != nil {
		return nil, canceled(context.Cause(ctx))
	}
	want.ID, want.Version, want.Down = id, c.Version, p.Down(n.Bucket, id)
	op := s.op(id, wire.ChunkScope(n.Bucket, c.Upload, c.Index), n.Bucket, foci.Bulk, s.deadline(ctx))
	op.Trace, op.Bodies = traceOf(ctx), bodies
	var chunk record.Record
	var wrong []foci.Group
	err = p.ReadCoded(ctx, want, op, func(r *coded.Read) (err error) {
		_, wrong = r.WrongShards()
		chunk, content, err = r.Content()
		return err
	})
	if err != nil {
		return nil, c.Explain(err)
	}
	if err := s.checkReadable(encryptionOf(chunk.Encryption)); err != nil {
		return nil, err
	}
	if len(wrong) > 0 {
		s.reportWrongShard(ctx, n, c)
	}
	return content, nil
}

// reportWrongShard is called for a chunk that has a shard with wrong content. It makes a node decode the entire chunk.
// The node then finds the wrong shard itself, logs it and replaces it. The nodes therefore need not trust the client,
// and the client needs only the right to read.
func (s *Session) reportWrongShard(ctx context.Context, n foci.Name, c paging.Chunk) {
	all := c.Fetch(n.Bucket)
	all.Offset, all.MaxBytes, all.OfContent = 0, c.Size, false
	m, op, err := s.newFetch(ctx, n, paging.Request{Fetch: all}, wire.ChunkScope(n.Bucket, c.Upload, c.Index), nil)
	if err == nil { // The caller already has the content, so the result does not matter.
		s.run(ctx, m, op)
	}
}
