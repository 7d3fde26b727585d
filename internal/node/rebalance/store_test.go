package rebalance

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestPullWhileTombstonesAreDestroyed: the watermark of the backend that takes over rises all
// the time. It gets every old object at the first attempt.
func TestPullWhileTombstonesAreDestroyed(t *testing.T) {
	from, to := backend(t, 1), backend(t, 2)
	const objects = 50
	for i := range objects {
		storeIn(t, from, fmt.Sprint(i), record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}, Size: 1}, Payload: []byte("x")})
	}
	for _, b := range []*store.Backend{from, to} {
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	}
	ctx, cancel := context.WithCancel(t.Context())
	var raising sync.WaitGroup
	raising.Go(func() {
		for ctx.Err() == nil {
			if err := to.RaiseWatermark(0, math.MaxUint64, foci.Version{Time: time.Now().UnixNano()}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	p := puller{
		pace: to.Device().NewTask(pace.Normal, nil),
		cfg: &Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			return answer(from, q)
		}}},
		to: to, sets: []uint32{0}, ranges: []ring.TokenRange{{First: 0, Last: math.MaxUint64}}, count: new(atomic.Int64),
	}
	moved, err := p.run(t.Context())
	cancel()
	raising.Wait()
	if moved != objects || err != nil {
		t.Errorf("%d of %d objects have moved; %v", moved, objects, err)
	}
}
