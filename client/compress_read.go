package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// payloadFetcher returns n bytes of a record's payload. The bytes are owned by the bodies argument, on which the caller
// holds a reference.
type payloadFetcher func(offset, n uint32, bodies *peer.Bodies) ([]byte, error)

// expand fetches the missing bytes of a compressed range, and returns the range's content. It takes over the caller's
// reference on the start argument, which owns the bytes of r.Start and may be nil.
func expand(r *paging.Compressed, start *peer.Bodies, fetch payloadFetcher) part {
	defer start.Release()
	fetched := new(peer.Bodies)
	fetched.Hold()
	defer fetched.Release()
	p := part{buffers: new(peer.Bodies)}
	p.buffers.Hold()
	content := buffer.New(int(r.Length))
	p.buffers.Keep(content)
	for {
		if p.err = fetchNeeded(r, fetch, fetched); p.err != nil {
			return p
		}
		err := r.Expand(content.B)
		if err == nil {
			p.b = content.B
			return p
		}
		if !r.Restart() {
			p.err = foci.Errorf(foci.Corrupt, "version %v: %w", r.Entry.Version, err)
			return p
		}
	}
}

// fetchNeeded fetches the ranges of the payload that r needs.
func fetchNeeded(r *paging.Compressed, fetch payloadFetcher, bodies *peer.Bodies) error {
	for offset, n := r.Needs(); n > 0; offset, n = r.Needs() {
		payload, err := fetch(offset, n, bodies)
		if err != nil {
			return err
		}
		if len(payload) != int(n) {
			return foci.Errorf(foci.Corrupt, "version %v: received %d bytes, but requested %d", r.Entry.Version, len(payload), n)
		}
		r.Add(offset, payload)
	}
	return nil
}

// payloadOf returns a fetcher for the payload of a compressed record. The fetcher tries the groups one at a time.
func (s *Session) payloadOf(ctx context.Context, n foci.Name, id foci.ID, scope wire.Scope, r *paging.Compressed) payloadFetcher {
	return func(offset, length uint32, bodies *peer.Bodies) ([]byte, error) {
		_, body, err := s.fetchIn(ctx, n, r.Request(id, offset, length), scope, bodies)
		if err == nil {
			bodies.Release() // The caller's own reference keeps the body valid.
		}
		return body, err
	}
}

// decompress starts reading a range of one of the object's own records. It starts a goroutine only if bytes must be fetched.
func (c *content) decompress(r *paging.Compressed) pendingPart {
	start, fetch := c.buffers, c.s.payloadOf(c.ctx, c.name, foci.ObjectID(c.name), wire.ObjectScope(c.name), r)
	start.Hold()
	if _, n := r.Needs(); n == 0 {
		return fetched(expand(r, start, fetch))
	}
	return fetchInBackground(func() part { return expand(r, start, fetch) })
}
