package rebalance

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/store"
)

// fakeHost is a Host whose methods call the functions that a test sets. Other methods panic.
type fakeHost struct {
	Host
	layout  func() *layout.Snapshot
	call    func(context.Context, codec.Message, time.Duration) (codec.Message, []byte, error)
	linked  func(foci.NodeID) bool
	propose func(context.Context, *layout.Layout) error
	rate    func() int64
}

func (h *fakeHost) Layout() *layout.Snapshot { return h.layout() }

func (h *fakeHost) Call(ctx context.Context, q codec.Message, timeout time.Duration) (codec.Message, []byte, error) {
	return h.call(ctx, q, timeout)
}

func (h *fakeHost) Linked(node foci.NodeID) bool { return h.linked(node) }

func (h *fakeHost) Propose(ctx context.Context, next *layout.Layout) error {
	return h.propose(ctx, next)
}

func (*fakeHost) RebuildShards(context.Context, *layout.Snapshot, *store.Backend, *layout.Move) error {
	return nil
}

func (h *fakeHost) Rate() int64 { return h.rate() }
