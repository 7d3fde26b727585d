package node

import (
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// changes serves a page of the change feed.
func (rs *replicaService) changes(in *mesh.Incoming, m *wire.Changes) {
	rs.serveFeed(in, &m.Target, m.Bucket, func(b *store.Backend) (codec.Message, error) {
		// The watermarks are read last, so that their sum reflects every tombstone destroyed before the page was
		// complete.
		reply, err := b.Changes(m)
		if err == nil {
			owned := rs.layout.Load().Ring.Owned(ring.Member{Group: m.Group, Backend: m.Backend})
			reply.Epoch, reply.Watermarks = m.Epoch, b.Watermarks().Sum(owned)
		}
		return reply, err
	})
}

// locate reports which records of the change feed a backend holds.
func (rs *replicaService) locate(in *mesh.Incoming, m *wire.Locate) {
	rs.serveFeed(in, &m.Target, m.Bucket, func(b *store.Backend) (codec.Message, error) {
		reply, err := b.Locate(m)
		if err == nil {
			reply.Epoch = m.Epoch
		}
		return reply, err
	})
}

// serveFeed applies the checks of a listing to a request of the change feed.
func (rs *replicaService) serveFeed(in *mesh.Incoming, t *wire.Target, bucket string, answer func(*store.Backend) (codec.Message, error)) {
	rs.traceArrival(in, t)
	b := rs.quorumBackend(in, t, nil)
	if b == nil {
		return
	}
	reply, err := answer(b)
	// Check again, because the backend may have given up or swept records meanwhile.
	if rs.quorumBackend(in, t, nil) == nil || rs.refusesBucket(in, t, bucket) {
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), nil)
}
