package client_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// add is a change that adds a text to the content.
func add(text string) func([]byte, *client.Info) ([]byte, error) {
	return func(old []byte, _ *client.Info) ([]byte, error) { return append(old, text...), nil }
}

// oneMore is a change that counts.
func oneMore(old []byte, _ *client.Info) ([]byte, error) {
	n, err := strconv.Atoi("0" + string(old))
	return strconv.AppendInt(nil, int64(n+1), 10), err
}

// updated updates a key and wants success.
func updated(t *testing.T, s *client.Session, key string, change func([]byte, *client.Info) ([]byte, error)) client.Result {
	t.Helper()
	r, err := s.Update(t.Context(), name(key), client.UpdateOptions{}, change)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestUpdate: a change gets what is there, whichever client has written it and how; what it returns is there afterwards.
func TestUpdate(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, other := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		want := func(text string) {
			t.Helper()
			if got := get(t, other, "k", client.GetOptions{}); string(got) != text {
				t.Fatalf("%q, want %q", got, text)
			}
		}
		updated(t, s, "k", func(old []byte, info *client.Info) ([]byte, error) {
			if old != nil || !info.Version.IsZero() {
				t.Errorf("a new object: %q, %+v", old, info)
			}
			info.Meta = []byte("mine")
			return nil, nil
		})
		want("")
		updated(t, s, "k", func(old []byte, _ *client.Info) ([]byte, error) {
			if old == nil {
				t.Error("an empty object is missing")
			}
			return []byte("one"), nil
		})
		want("one")
		if _, err := appendTo(t.Context(), other, "k", " two"); err != nil {
			t.Fatal(err)
		}
		updated(t, s, "k", add(" three"))
		want("one two three")
		r := updated(t, s, "k", add(" four"))
		if info, err := other.Stat(t.Context(), name("k")); err != nil || info.Version != r.Version || info.Appends != 0 || string(info.Meta) != "mine" {
			t.Errorf("%+v, %v after %+v", info, err, r)
		}
		for _, text := range []string{"a", "b"} { // without a put below it, and after a removal
			if _, err := appendTo(t.Context(), other, "new", text); err != nil {
				t.Fatal(err)
			}
			updated(t, s, "new", add("+"))
			if got := get(t, s, "new", client.GetOptions{}); string(got) != text+"+" {
				t.Errorf("%q after an append of %q", got, text)
			}
			if _, err := other.Remove(t.Context(), name("new")); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestUpdatesThatFail write nothing.
func TestUpdatesThatFail(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, other := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		updated(t, s, "k", add("old"))
		putPlain(t, other, "k", "kept")
		never := errors.New("never")
		for what, try := range map[string]struct {
			o      client.UpdateOptions
			change func([]byte, *client.Info) ([]byte, error)
			want   error
		}{
			"a refusal": {change: func(old []byte, _ *client.Info) ([]byte, error) {
				if string(old) == "kept" { // what another client has put
					return nil, never
				}
				return nil, errors.New("it is out of date")
			}, want: never},
			"more than fits": {change: func([]byte, *client.Info) ([]byte, error) { return make([]byte, foci.MaxPayload+1), nil }, want: foci.TooLarge},
			"half a fence":   {o: client.UpdateOptions{Fence: client.Fence{Lock: "l"}}, change: add("never"), want: foci.Invalid},
		} {
			if _, err := s.Update(t.Context(), name("k"), try.o, try.change); !errors.Is(err, try.want) {
				t.Errorf("%s: %v, want %v", what, err, try.want)
			}
		}
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "kept" {
			t.Errorf("%q", got)
		}
		fence := func(token uint64) error {
			_, err := s.Update(t.Context(), name("k"), client.UpdateOptions{Fence: client.Fence{Lock: "l", Token: token}}, add("!"))
			return err
		}
		if err := errors.Join(fence(2), fence(2)); err != nil {
			t.Fatal(err)
		}
		if err := fence(1); !errors.Is(err, foci.PreconditionFailed) {
			t.Errorf("a token of an earlier holder: %v", err)
		}
		put(t, s, "large", random(foci.MaxPayload+1, 1))
		if _, err := s.Update(t.Context(), name("large"), client.UpdateOptions{}, add("never")); !errors.Is(err, foci.TooLarge) {
			t.Errorf("a large object: %v", err)
		}
	})
}

// TestUpdatesTakeTurns: callers of one session do not disturb each other, whatever else changes the key there: each
// change is called once.
func TestUpdatesTakeTurns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const callers, times = 16, 5
		s := newCluster(t, 3).dial(client.SessionOptions{})
		calls := 0
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for range times {
					updated(t, s, "k", func(old []byte, info *client.Info) ([]byte, error) {
						calls++ // no two run at a time
						return oneMore(old, info)
					})
				}
			})
		}
		all.Wait()
		if got := get(t, s, "k", client.GetOptions{}); string(got) != strconv.Itoa(callers*times) || calls != callers*times {
			t.Errorf("%s after %d calls, want %d", got, calls, callers*times)
		}
	})
}

// TestStrictUpdates: a strict object that one client updates again and again is neither read nor
// promised, but for the first time.
func TestStrictUpdates(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newCluster(t, 3)
		c := nodes.dialWith(client.Config{})
		s := c.Session(client.SessionOptions{})
		var before uint64
		asked := func() uint64 { return served(t, c, "query") + served(t, c, "prepare") }
		for i := range 21 {
			if _, err := s.Update(t.Context(), name("k"), client.UpdateOptions{Fence: client.Strict(name("k"))}, oneMore); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				before = asked()
			}
		}
		if n := asked() - before; n > 18 { // some each time that the test stands still for seconds
			t.Errorf("20 updates took %d requests before their records", n)
		}
	})
}

// TestUpdatesOfTwoSessions: a change whose object another session has changed meanwhile is called again on
// what that has left.
func TestUpdatesOfTwoSessions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, other := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		calls := 0
		updated(t, s, "k", func(old []byte, _ *client.Info) ([]byte, error) {
			if calls++; calls < 3 {
				updated(t, other, "k", add("other "))
			}
			return append(old, "mine"...), nil
		})
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "other other mine" || calls != 3 {
			t.Errorf("%q after %d calls", got, calls)
		}
	})
}

// TestUpdateWithinItself: a change that updates its own object fails instead of waiting for ever, and so does a
// caller whose context ends while it waits.
func TestUpdateWithinItself(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		ctx, cancel := context.WithCancel(t.Context())
		updated(t, s, "k", func([]byte, *client.Info) ([]byte, error) {
			short := s.With(client.SessionOptions{Timeout: 10 * time.Millisecond})
			if _, err := short.Update(t.Context(), name("k"), client.UpdateOptions{}, add("never")); !errors.Is(err, foci.Busy) {
				t.Errorf("within itself: %v", err)
			}
			time.AfterFunc(10*time.Millisecond, cancel)
			if _, err := s.Update(ctx, name("k"), client.UpdateOptions{}, add("never")); !errors.Is(err, foci.Canceled) {
				t.Errorf("canceled: %v", err)
			}
			return []byte("x"), nil
		})
		if _, err := s.Update(ctx, name("k"), client.UpdateOptions{}, add("never")); !errors.Is(err, foci.Canceled) {
			t.Errorf("canceled before: %v", err)
		}
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "x" {
			t.Errorf("%q", got)
		}
	})
}

// TestUpdateOfUnknownOutcome: a change that was sent to too few replicas is not tried again.
func TestUpdateOfUnknownOutcome(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{})
		strict := client.UpdateOptions{Fence: client.Strict(name("k"))}
		if _, err := s.Update(t.Context(), name("k"), strict, oneMore); err != nil {
			t.Fatal(err)
		}
		calls := 0
		short := s.With(client.SessionOptions{Timeout: 300 * time.Millisecond})
		_, err := short.Update(t.Context(), name("k"), strict, func(old []byte, info *client.Info) ([]byte, error) {
			if calls++; calls == 1 {
				c.stop(1)
				c.stop(2)
			}
			return oneMore(old, info)
		})
		// No quorum: the nodes took so long to stop that promises were needed again.
		if !errors.Is(err, foci.OutcomeUnknown) && !errors.Is(err, foci.NoQuorum) || calls != 1 {
			t.Errorf("%v after %d calls", err, calls)
		}
		c.start(1)
		c.start(2)
		updated(t, s, "k", oneMore)
		if got := string(get(t, s, "k", client.GetOptions{})); got != "2" && got != "3" {
			t.Errorf("%s after two changes and one of unknown outcome", got)
		}
	})
}

// TestCompetingUpdates: callers of two sessions lose no change, and none is made twice. After many changes by others
// it may be unknown whether one was made.
func TestCompetingUpdates(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, other := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		const times = 20
		var made, unknown atomic.Int64
		var all sync.WaitGroup
		for _, s := range []*client.Session{s, s, other, other} {
			all.Go(func() {
				for range times {
					switch _, err := s.Update(t.Context(), name("n"), client.UpdateOptions{}, oneMore); {
					case err == nil:
						made.Add(1)
					case errors.Is(err, foci.OutcomeUnknown):
						unknown.Add(1)
					default:
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		n, err := strconv.ParseInt(string(get(t, s, "n", client.GetOptions{})), 10, 64)
		if err != nil || n < made.Load() || n > made.Load()+unknown.Load() {
			t.Errorf("%d, %v: %d were made, and %d may have been", n, err, made.Load(), unknown.Load())
		}
	})
}

// Without latency, the cached snapshot has the same time as the call, as it can with a coarse clock.
func TestUpdateRereadsASnapshotOfTheSameInstant(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		bubble.Host(t).SetLatency(0)
		s, other := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		updated(t, s, "k", add("old"))
		putPlain(t, other, "k", "new")
		_, err := s.Update(t.Context(), name("k"), client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
			if string(old) != "new" {
				return nil, fmt.Errorf("the update sees %q", old)
			}
			return old, nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}
