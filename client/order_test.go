package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func appendTo(ctx context.Context, s *client.Session, key, text string) (client.Result, error) {
	return s.Append(ctx, name(key), strings.NewReader(text), int64(len(text)))
}

// TestOrderOfOneSession: many goroutines append to one key through one session.
// Each one's lines are there once, in its order.
func TestOrderOfOneSession(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		const writers, each = 8, 25
		var wg sync.WaitGroup
		for w := range writers {
			wg.Go(func() {
				var last foci.Version
				for i := range each {
					r, err := appendTo(t.Context(), s, "log", fmt.Sprintf("%d %d\n", w, i))
					if err != nil || !last.Less(r.Version) {
						t.Errorf("version %v after %v, %v", r.Version, last, err)
					}
					last = r.Version
				}
			})
		}
		wg.Wait()
		lines := strings.Fields(strings.ReplaceAll(string(get(t, s, "log", client.GetOptions{})), " ", ":"))
		if len(lines) != writers*each {
			t.Fatalf("%d lines, want %d", len(lines), writers*each)
		}
		next := make([]int, writers)
		for _, l := range lines {
			var w, i int
			if _, err := fmt.Sscanf(l, "%d:%d", &w, &i); err != nil || next[w] != i {
				t.Fatalf("line %q of writer %d, want his %d", l, w, next[w])
			}
			next[w]++
		}
	})
}

// TestTurnsEnd checks that a queued write ends with its timeout or its context, even if the write
// ahead of it never ends, and that the key then passes to the next write.
func TestTurnsEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(neverGivesUp)
		put(t, s, "k", []byte("x"))
		c.stop(1)
		c.stop(2)
		// abandon starts 20 appends. It cancels half of them, and the others time out.
		abandon := func(want ...foci.Kind) {
			t.Helper()
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 20)
			for range cap(ended) / 2 {
				go func() {
					_, err := appendTo(ctx, s, "k", "y")
					ended <- err
				}()
				go func() {
					_, err := appendTo(t.Context(), s.With(briefly), "k", "y")
					ended <- err
				}()
			}
			defer cancel()
			for range cap(ended) {
				if err := testwait.Receive(t, patience, "an append ends", ended); err == nil || !slices.Contains(want, foci.KindOf(err)) {
					t.Errorf("got %v, want one of %v", err, want)
				}
				cancel() // Canceling only after the first timeout gives the appends time to enter the queue.
			}
		}
		abandon(foci.Busy, foci.Canceled, foci.NoQuorum, foci.OutcomeUnknown)

		front := appendAsync(s, t.Context(), "k", "y", nil)
		abandon(foci.Busy, foci.Canceled)
		next := appendAsync(s.With(client.SessionOptions{Timeout: patience}), t.Context(), "k", "z", nil)
		front.Cancel()
		if _, err := front.Result(); !errors.Is(err, foci.Canceled) {
			t.Errorf("the write at the front of the queue: %v, want Canceled", err)
		}
		c.start(1)
		c.start(2)
		if _, err := next.Result(); err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); !bytes.HasSuffix(got, []byte("z")) {
			t.Fatalf("got %q, want the last append at the end", got)
		}
	})
}

// TestCanceled: a context that has ended before the call changes nothing and
// says so; one that ends during it ends the call.
func TestCanceled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{})
		put(t, s, "k", []byte("old"))
		cause := errors.New("the user left")
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		check := func(what string, err error) {
			t.Helper()
			if !errors.Is(err, foci.Canceled) || !errors.Is(err, cause) {
				t.Errorf("%s: %v", what, err)
			}
		}
		calls := func(ctx context.Context, check func(string, error)) {
			_, err := s.Put(ctx, name("k"), strings.NewReader("new"), 3, client.PutOptions{})
			check("put", err)
			_, err = s.Put(ctx, name("k"), strings.NewReader("new"), -1, client.PutOptions{})
			check("put of unknown size", err)
			_, err = appendTo(ctx, s, "k", "new")
			check("append", err)
			_, err = s.Remove(ctx, name("k"))
			check("remove", err)
			_, err = s.Get(ctx, name("k"), client.GetOptions{})
			check("get", err)
			_, err = s.Stat(ctx, name("k"))
			check("stat", err)
			err = nil
			for _, err = range s.List(ctx, "test-bucket", client.ListOptions{}) {
				break
			}
			check("list", err)
			err = nil
			for _, err = range s.History(ctx, name("k")) {
				break
			}
			check("history", err)
		}
		calls(ctx, check)
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "old" {
			t.Fatalf("got %q", got)
		}
		c.stop(1)
		c.stop(2)
		ctx, cancel = context.WithCancelCause(t.Context())
		time.AfterFunc(50*time.Millisecond, func() { cancel(cause) })
		calls(ctx, check)
	})
}

// TestManyPuts has a thousand puts under way at the same time.
func TestManyPuts(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		const puts = 1000
		var wg sync.WaitGroup
		for i := range puts {
			wg.Go(func() {
				content := fmt.Appendf(nil, "content %d", i)
				key := fmt.Sprintf("many/%d", i)
				if _, err := s.Put(t.Context(), name(key), bytes.NewReader(content), int64(len(content)), client.PutOptions{}); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for i := range puts {
			wg.Go(func() {
				if got := get(t, s, fmt.Sprintf("many/%d", i), client.GetOptions{}); string(got) != fmt.Sprintf("content %d", i) {
					t.Errorf("%d: got %q", i, got)
				}
			})
		}
		wg.Wait()
	})
}

// TestLevels: with one of three nodes up only levels of one go on; with two, all
// but that of all.
func TestLevels(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		cl := c.dialWith(client.Config{})
		at := func(ack, read foci.Level) *client.Session {
			return cl.Session(client.SessionOptions{Ack: ack, Read: read, Timeout: patience})
		}
		one, quorum, all := at(foci.One, foci.One), at(foci.Quorum, foci.Quorum), at(foci.All, foci.All)
		put(t, all, "k", []byte("all"))
		try := func(s *client.Session, works bool) {
			t.Helper()
			if !works {
				s = s.With(briefly)
			}
			_, err := s.Put(t.Context(), name("k"), strings.NewReader("new"), 3, client.PutOptions{})
			if k := foci.KindOf(err); (err == nil) != works || err != nil && k != foci.OutcomeUnknown && k != foci.NoQuorum {
				t.Errorf("put: %v, want success: %v", err, works)
			}
			obj, err := s.Get(t.Context(), name("k"), client.GetOptions{})
			if (err == nil) != works || err != nil && foci.KindOf(err) != foci.NoQuorum {
				t.Errorf("get: %v, want success: %v", err, works)
			}
			if err == nil {
				_ = obj.Close()
			}
		}
		c.stop(2)
		try(one, true)
		try(quorum, true)
		try(all, false)
		c.stop(1)
		try(one, true)
		try(quorum, false)
	})
}
