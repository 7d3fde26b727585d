package client

import (
	"context"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// GetAsync starts a [Session.Get] and returns immediately. It calls done as [Session.PutAsync]
// does. The caller must close the Reader. When ctx ends, reading stops too; Cancel has that effect
// only until the future completes.
//
// Content of up to 256 KiB arrives with the version responses and needs no goroutine. Larger reads
// are started by a pool of at most 64 goroutines.
func (s *Session) GetAsync(ctx context.Context, n foci.Name, o GetOptions, done func(*Reader, error)) *Future[*Reader] {
	f := newFuture(s.client, done)
	free, err := s.client.peer.Admit(0)
	if err != nil {
		f.complete(nil, annotate("get", n, err))
		return f
	}
	f.cleanup = free
	if err := o.check(n); err != nil {
		f.complete(nil, err)
		return f
	}
	f.follow(ctx)
	g := &asyncGet{s: s, n: n, o: o, f: f, r: new(Reader)}
	g.ctx, g.end = context.WithCancelCause(ctx)
	f.onCancel(g.cancel)
	g.start()
	return f
}

// asyncGet is a Get without a waiting goroutine.
type asyncGet struct {
	s           *Session
	n           foci.Name
	o           GetOptions
	f           *Future[*Reader]
	r           *Reader
	ctx         context.Context // ctx also covers reading from r.
	end         context.CancelCauseFunc
	cancelQuery atomic.Pointer[func()] // cancelQuery cancels the version query. It is nil until the query starts.
}

func (g *asyncGet) cancel(why error) {
	g.end(why)
	if cancelQuery := g.cancelQuery.Load(); cancelQuery != nil {
		(*cancelQuery)()
	}
}

// start sends the version query. If an older version was requested, start reads the object's log
// instead.
func (g *asyncGet) start() {
	if sel := g.o.selection(); !sel.isCurrent() {
		g.s.client.readers.add(func() { g.begin(nil) })
		return
	}
	m, op, err := g.s.versionQuery(g.ctx, g.n, g.o.finder())
	if err != nil {
		g.complete(err)
		return
	}
	op.Bodies = &g.r.inline
	op.Bodies.Hold()
	op.Done = func() {
		found, err := g.s.queryResult(g.ctx, g.n, m)
		switch {
		case found.ReplicaState.BaseOp == record.OpMarker: // Describing the delete marker may need another request.
			op.Bodies.Release()
			g.s.client.readers.add(func() { g.begin(nil) })
		case err != nil:
			g.complete(err)
		case found.Inline:
			g.begin(&found) // Inline content does not block.
		default:
			g.s.client.readers.add(func() { g.begin(&found) })
		}
	}
	cancelQuery := g.s.client.peer.Run(m, op)
	g.cancelQuery.Store(&cancelQuery)
	if g.ctx.Err() != nil {
		cancelQuery() // cancel may have run before cancelQuery was stored.
	}
}

func (g *asyncGet) begin(found *quorum.Found) { g.complete(g.s.get(g.ctx, g.r, g.n, g.o, found)) }

func (g *asyncGet) complete(err error) {
	if err != nil {
		g.end(nil)
		g.f.complete(nil, annotate("get", g.n, err))
		return
	}
	closed := g.r.cancel
	g.r.cancel = func() {
		if closed != nil {
			closed()
		}
		g.end(nil)
	}
	g.f.complete(g.r, nil)
}
