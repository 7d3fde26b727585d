package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// resolved converts the result of a version query to the form that package paging uses.
func resolved(n foci.Name, f *quorum.Found) *paging.Object {
	return &paging.Object{ID: foci.ObjectID(n), ReplicaState: f.ReplicaState, Holders: f.Holders, Past: f.Past}
}

// describeSnapshot fills in the fields that come from the base record of a snapshot.
func (i *Info) describeSnapshot(s *paging.Snapshot) error {
	base := s.Base()
	if base == nil {
		return nil
	}
	return i.describe(&base.Entry, base.Meta)
}

// scan lists and verifies the records of a found object, and fetches up to prefetch bytes of
// payload with them. If the owner argument is not nil, the payload is in a pooled buffer: scan
// releases *owner and sets it to the holder of the new buffer.
func (s *Session) scan(ctx context.Context, n foci.Name, f *quorum.Found, prefetch uint32, owner **peer.Bodies) (*paging.Snapshot, error) {
	if f.Inline {
		return paging.Inline(paging.Default(), *resolved(n, f), f.Entry, f.Meta, f.Payload), nil
	}
	scanner := paging.NewScanner(paging.Default(), *resolved(n, f), prefetch)
	for {
		q := scanner.Request()
		var bodies *peer.Bodies
		if owner != nil && q.Fetch.MaxBytes > 0 {
			bodies = new(peer.Bodies)
		}
		reply, body, err := s.fetch(ctx, n, q, bodies)
		if err != nil {
			return nil, err
		}
		if bodies != nil {
			(*owner).Release()
			*owner = bodies
		}
		if snapshot, err := scanner.Add(reply, body); snapshot != nil || err != nil {
			return snapshot, err
		}
	}
}

// newFetch builds the state machine and the operation for a fetch. On success it takes a reference on the bodies
// argument, which receives the buffer of the response and may be nil.
func (s *Session) newFetch(ctx context.Context, n foci.Name, q paging.Request, scope wire.Scope, bodies *peer.Bodies) (*quorum.Any, peer.Op, error) {
	if ctx.Err() != nil {
		return nil, peer.Op{}, canceled(context.Cause(ctx))
	}
	op := s.op(q.Fetch.ID, scope, n.Bucket, foci.Bulk, s.deadline(ctx))
	cfg, err := s.client.peer.ReadConfig(&op, foci.Quorum, path.ForFetch, int(q.Fetch.MaxBytes))
	if err != nil {
		return nil, peer.Op{}, err
	}
	q.Avoid(cfg.Plan.Slow)
	cfg.Plan.Groups = q.Groups(cfg.Plan.Groups)
	op.Trace, op.Bodies = traceOf(ctx), bodies
	bodies.Hold()
	return quorum.NewAny(cfg, q.Fetch).Only(q.Wanted), op, nil
}

// fetch sends a request for a page of an object's log. It fails with Gone if no group has a record
// in the requested range. If bodies is not nil, the returned body is in a pooled buffer, and the
// caller must release bodies unless fetch fails.
func (s *Session) fetch(ctx context.Context, n foci.Name, q paging.Request, bodies *peer.Bodies) (*wire.FetchReply, []byte, error) {
	return s.fetchIn(ctx, n, q, wire.ObjectScope(n), bodies)
}

// fetchIn is like [Session.fetch] for the object or chunk that the scope names.
func (s *Session) fetchIn(ctx context.Context, n foci.Name, q paging.Request, scope wire.Scope, bodies *peer.Bodies) (*wire.FetchReply, []byte, error) {
	m, op, err := s.newFetch(ctx, n, q, scope, bodies)
	if err != nil {
		return nil, nil, err
	}
	s.run(ctx, m, op)
	reply, body, err := m.Result()
	if err = orCanceled(ctx, err); err != nil {
		bodies.Release()
		if foci.KindOf(err) == foci.NotFound {
			err = paging.Destroyed(q.Fetch.From)
		}
		return nil, nil, err
	}
	return reply, body, nil
}

// fetchChunk starts fetching a range of one chunk.
func (s *Session) fetchChunk(ctx context.Context, n foci.Name, c paging.Chunk) pendingPart {
	if c.Size > record.MinCodedChunk && s.client.layout.Load().SchemeOf(n.Bucket) != nil {
		return s.fetchCoded(ctx, n, c)
	}
	q, scope := paging.Request{Fetch: c.Fetch(n.Bucket)}, wire.ChunkScope(n.Bucket, c.Upload, c.Index)
	m, op, err := s.newFetch(ctx, n, q, scope, new(peer.Bodies))
	if err != nil {
		return fetched(part{err: err})
	}
	done := make(chan part, 1)
	op.Done = func() {
		reply, body, err := m.Result()
		if err = c.Check(reply, body, err); err == nil {
			if err = s.checkReadable(encryptionOf(reply.Entries[0].Encryption)); err != nil {
				body = nil // The chunk has an encryption label that its manifest record lacks. Only objects from older releases are like that.
			}
		}
		if err == nil && reply.Entries[0].IsCompressed() {
			r := c.Compressed(reply.Entries[0].Entry, body)
			go func() { done <- expand(r, op.Bodies, s.payloadOf(ctx, n, q.Fetch.ID, scope, r)) }() // This callback must not block.
			return
		}
		done <- part{b: body, buffers: op.Bodies, err: err}
	}
	return pendingPart{done, context.AfterFunc(ctx, s.client.peer.Run(m, op))}
}
