package node

import (
	"context"
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TestInquiriesAreBounded: one search for evidence too many is refused at once,
// and those that have not begun end with the node.
func TestInquiriesAreBounded(t *testing.T) {
	t.Parallel()
	q := newEvidenceFinder(new(env))
	var ends []error
	end := func(_ int64, err error) { ends = append(ends, err) }
	for range maxSearches {
		q.enqueue(share.Who{Member: true}, &wire.Store{}, end)
	}
	if len(ends) != 0 {
		t.Fatalf("%d have ended already: %v", len(ends), ends)
	}
	q.enqueue(share.Who{Member: true}, &wire.Store{}, end)
	var e *foci.Error
	if len(ends) != 1 || !errors.As(ends[0], &e) || e.Kind != foci.Busy || e.RetryAfter <= 0 {
		t.Fatalf("one too many: %v", ends)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	q.run(ctx)
	if len(ends) != maxSearches+1 || q.slots.used() != 0 {
		t.Fatalf("%d have ended, %d still hold a slot", len(ends), q.slots.used())
	}
	for _, err := range ends[1:] {
		if !errors.Is(err, foci.Closed) {
			t.Fatalf("got %v, want Closed", err)
		}
	}
}

// TestInquiryAfterTheEnd: a record that needs evidence when the node has ended
// its searches is answered.
func TestInquiryAfterTheEnd(t *testing.T) {
	t.Parallel()
	q := newEvidenceFinder(new(env))
	ctx, stop := context.WithCancel(t.Context())
	stop()
	q.run(ctx)
	var ends []error
	q.enqueue(share.Who{Member: true}, &wire.Store{}, func(_ int64, err error) { ends = append(ends, err) })
	if len(ends) != 1 || !errors.Is(ends[0], foci.Closed) || q.slots.used() != 0 {
		t.Fatalf("%v, %d slots are held", ends, q.slots.used())
	}
}

// TestInquiriesPerPrincipal: a client that sends forged times without end does
// not take the evidence from honest ones.
func TestInquiriesPerPrincipal(t *testing.T) {
	t.Parallel()
	q := newEvidenceFinder(new(env))
	refused := 0
	end := func(int64, error) { refused++ }
	for range maxSearches {
		q.enqueue(share.Who{Principal: "client/liar"}, &wire.Store{}, end)
	}
	if held := len(q.queue); held != maxSearches/8 || refused != maxSearches-held {
		t.Fatalf("one client holds %d of %d slots, %d were refused", held, maxSearches, refused)
	}
	refused = 0
	q.enqueue(share.Who{Principal: "client/honest"}, &wire.Store{}, end)
	q.enqueue(share.Who{Principal: "node/1", Member: true}, &wire.Store{}, end)
	if refused != 0 {
		t.Fatalf("%d others were refused", refused)
	}
}

// used is the number of slots that are taken.
func (s *slots) used() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pool.Used()
}
