package mesh

import (
	"bytes"
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// startStoring starts a node that admits seven and a half MiB of bodies, and has places for
// twelve more. It passes each complete body to the test, which plays the disk.
func startStoring(t *testing.T) (*node, <-chan *Incoming) {
	complete := make(chan *Incoming, 64)
	return startNode(t, 1, func(c *Config) {
		c.Limits.Bytes = 16 << 20
		c.Handler = HandlerFunc(func(in *Incoming) {
			in.CollectFor(foci.BackendID{1}, func(err error) {
				if err != nil {
					in.Fail(err)
					return
				}
				complete <- in
			})
		})
	}), complete
}

// admitEight fills the node with eight bodies that it has not answered.
func admitEight(t *testing.T, l *Link, complete <-chan *Incoming) (held []*Incoming) {
	for range 8 {
		ask(t, l, &Request{Class: foci.Bulk, Method: methodSink, Body: make([]byte, 1<<20)})
		held = append(held, nextComplete(t, complete))
	}
	return held
}

func nextComplete(t *testing.T, complete <-chan *Incoming) *Incoming {
	t.Helper()
	select {
	case in := <-complete:
		return in
	case <-testContext(t).Done():
		t.Fatal("no body was admitted")
		return nil
	}
}

// TestQueuedBodiesWait: bodies that exceed the node's memory wait at their senders, appear to
// move there, and arrive intact without being sent twice. Six of them share one channel, which
// has credit for four.
func TestQueuedBodiesWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nd, complete := startStoring(t)
		held := admitEight(t, connect(t, startClient(t), nd, false), complete)
		l := connect(t, startClient(t, oneChannel), nd, false)
		content := bytes.Repeat([]byte("0123456"), 150_000)
		var requests []*Request
		var outcomes []<-chan outcome
		for range 6 {
			q := &Request{Class: foci.Bulk, Method: methodSink, Body: content}
			requests, outcomes = append(requests, q), append(outcomes, ask(t, l, q))
		}
		for _, q := range requests {
			waitFor(t, "credit for one more byte", func() bool {
				sent, _ := q.Moved()
				return sent > 256<<10 && sent < 257<<10
			})
		}
		if n := nd.Stats().BytesHeld; n > 10<<20 || len(complete) > 0 {
			t.Fatalf("the node holds %d bytes, and %d queued bodies are complete", n, len(complete))
		}
		held[0].Reply(nil, nil)
		for range requests {
			in := nextComplete(t, complete)
			if !bytes.Equal(in.Body, content) {
				t.Error("a queued body has other content")
			}
			in.Reply(nil, nil)
		}
		for _, c := range outcomes {
			if o := get(t, c); o.err != nil {
				t.Error(o.err)
			}
		}
		for _, in := range held[1:] {
			in.Reply(nil, nil)
		}
		idle(t, nd.Mesh)
	})
}

// TestFullQueueRefuses: a sender that has its part of the queue is told that the queue is full,
// and gets the places back that it cancels.
func TestFullQueueRefuses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nd, complete := startStoring(t)
		held := admitEight(t, connect(t, startClient(t), nd, false), complete)
		l := connect(t, startClient(t, oneChannel), nd, false)
		for range 2 {
			var queued []*Request
			for i := range int64(6) {
				q := &Request{Class: foci.Bulk, Method: methodSink, Body: make([]byte, 1<<20)}
				ask(t, l, q)
				queued = append(queued, q)
				waitFor(t, "the body to be queued", func() bool { return nd.Stats().Serving == 9+i })
			}
			_, err := l.Call(testContext(t), foci.Bulk, methodSink, nil, make([]byte, 1<<20))
			if said := new(PeerError); !errors.As(err, &said) || said.Overload != wire.QueueFull || foci.KindOf(err) != foci.Busy {
				t.Fatalf("the seventh body: %v, want a full queue", err)
			}
			for _, q := range queued {
				q.Cancel()
			}
			waitFor(t, "the queue to be empty", func() bool { return nd.Stats().Serving == 8 })
		}
		for _, in := range held {
			in.Reply(nil, nil)
		}
		idle(t, nd.Mesh)
	})
}
