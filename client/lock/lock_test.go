package lock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	m.Run()
}

const bucket = "jobs"

type cluster struct {
	*testcluster.Cluster
	t *testing.T
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	return newClusterWith(t, nil)
}

func newClusterWith(t *testing.T, change func(int, *node.Config)) *cluster {
	t.Helper()
	return &cluster{testcluster.Start(t, testcluster.Config{Change: change}), t}
}

// dial is a process of its own.
func (c *cluster) dial() *client.Client {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	cl, err := client.Dial(ctx, client.Config{Network: c.Network, Remotes: c.Addrs, Logger: testcluster.Logger()})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// session is a session of locks in a process of its own.
func (c *cluster) session(ttl time.Duration) *lock.Session {
	c.t.Helper()
	s, err := lock.NewSession(c.t.Context(), c.dial().Session(client.SessionOptions{}), bucket, ttl)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = s.Close(context.WithoutCancel(c.t.Context())) })
	return s
}

func want(t *testing.T, kind foci.Kind, err error) {
	t.Helper()
	if foci.KindOf(err) != kind || err == nil {
		t.Fatalf("%v, want %v", err, kind)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func putWith(t *testing.T, s *client.Session, key string, f client.Fence) error {
	t.Helper()
	_, err := s.Put(t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader(f.String()), int64(len(f.String())), client.PutOptions{Fence: f})
	return err
}

// TestLostHolder: a holder that is not heard of for its TTL loses the lock, and what it writes after
// that is refused.
func TestLostHolder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		lost := c.dial()
		a, err := lock.NewSession(t.Context(), lost.Session(client.SessionOptions{}), bucket, 30*time.Second)
		must(t, err)
		first, err := a.Mutex("m").Lock(t.Context())
		must(t, err)
		must(t, lost.Close()) // as if the process was stopped
		b := c.session(time.Minute)
		second, err := b.Mutex("m").Lock(t.Context())
		must(t, err)
		s := c.dial().Session(client.SessionOptions{})
		if first.Fence().Token != 1 || second.Fence().Token != 2 {
			t.Fatalf("%v, %v", first.Fence(), second.Fence())
		}
		must(t, putWith(t, s, "report", second.Fence()))
		want(t, foci.PreconditionFailed, putWith(t, s, "report", first.Fence()))
		select {
		case <-first.Done():
			if !errors.Is(a.Err(), foci.Unreachable) {
				t.Fatalf("%v", a.Err())
			}
		default:
			t.Fatal("the first holder still believes that it holds the lock")
		}
		if _, err := a.Mutex("m").Lock(t.Context()); err == nil {
			t.Fatal("a session that has ended acquires a lock")
		}
	})
}

// TestOrder: those that wait are served in order, each with the next token.
func TestOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.session(time.Minute)
		m := s.Mutex("m")
		held, err := m.Lock(t.Context())
		must(t, err)
		_, err = m.TryLock(t.Context())
		want(t, foci.Busy, err)
		type turn struct {
			i    int
			held *lock.Held
		}
		turns := make(chan turn)
		const waiters = 5
		watched, end := context.WithCancel(t.Context())
		defer end()
		for i := range waiters {
			begun := make(chan struct{})
			go func() {
				for range lock.Watch(watched, c.dial().Session(client.SessionOptions{}), foci.Name{Bucket: bucket, Key: "m"}) {
					select {
					case begun <- struct{}{}:
					case <-watched.Done():
						return
					}
				}
			}()
			<-begun // it has seen the lock as it is
			go func() {
				h, err := c.session(time.Minute).Mutex("m").Lock(t.Context())
				if err != nil {
					t.Error(err)
				}
				turns <- turn{i, h}
			}()
			<-begun // the lock has changed: this one waits
		}
		for i := range waiters {
			must(t, held.Unlock(t.Context()))
			next := <-turns
			if next.i != i || next.held.Fence().Token != uint64(i+2) {
				t.Fatalf("turn %d: waiter %d has %v", i, next.i, next.held.Fence())
			}
			want(t, foci.PreconditionFailed, held.Unlock(t.Context())) // the lock of another
			held = next.held
		}
		must(t, held.Unlock(t.Context()))
	})
}

// TestGivenUp: who no longer waits is not served.
func TestGivenUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.session(time.Minute)
		held, err := s.Mutex("m").Lock(t.Context())
		must(t, err)
		store, object := c.dial().Session(client.SessionOptions{}), foci.Name{Bucket: bucket, Key: "m"}
		before, err := store.Stat(t.Context(), object)
		must(t, err)
		// Cancel the waiter once it is in the queue. With a deadline instead, Lock could fail with NoQuorum during a read.
		waiting, cancel := context.WithCancel(t.Context())
		queued := make(chan error, 1)
		go func() {
			defer cancel()
			_, err := store.Await(waiting, object, before.Version)
			queued <- err
		}()
		_, err = s.Mutex("m").Lock(waiting)
		want(t, foci.Canceled, err)
		must(t, <-queued)
		must(t, held.Unlock(t.Context()))
		next, err := s.Mutex("m").Lock(t.Context())
		must(t, err)
		if next.Fence().Token < 2 {
			t.Fatal(next.Fence())
		}
		_, err = lock.NewSession(t.Context(), c.dial().Session(client.SessionOptions{}), bucket, time.Second-1)
		want(t, foci.Invalid, err)
		_, err = lock.NewSession(t.Context(), c.dial().Session(client.SessionOptions{}), bucket, time.Hour+1)
		want(t, foci.Invalid, err)
	})
}

// TestRemovedLock: tokens go on above those before a lock's object was removed.
func TestRemovedLock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.session(time.Minute)
		store := c.dial().Session(client.SessionOptions{})
		last := uint64(0)
		for range 3 {
			held, err := s.Mutex("m").Lock(t.Context())
			must(t, err)
			if held.Fence().Token <= last {
				t.Fatalf("%v after %d", held.Fence(), last)
			}
			last = held.Fence().Token
			_, err = store.Remove(t.Context(), foci.Name{Bucket: bucket, Key: "m"})
			must(t, err)
			want(t, foci.PreconditionFailed, held.Unlock(t.Context()))
		}
	})
}

func TestKinds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.session(time.Minute)
		rw := s.RWMutex("rw")
		one, err := rw.RLock(t.Context())
		must(t, err)
		two, err := rw.RLock(t.Context())
		must(t, err)
		_, err = rw.TryLock(t.Context())
		want(t, foci.Busy, err)
		must(t, errors.Join(one.Unlock(t.Context()), two.Unlock(t.Context())))
		writer, err := rw.Lock(t.Context())
		must(t, err)
		_, err = s.Mutex("rw").Lock(t.Context())
		want(t, foci.Invalid, err)
		must(t, writer.Unlock(t.Context()))

		sem := s.Semaphore("sem", 2)
		for range 2 {
			_, err := sem.Lock(t.Context())
			must(t, err)
		}
		_, err = sem.TryLock(t.Context())
		want(t, foci.Busy, err)

		e := s.Election("leader")
		_, _, err = e.Leader(t.Context())
		want(t, foci.NotFound, err)
		leads, err := e.Campaign(t.Context(), "10.0.0.7:80")
		must(t, err)
		value, f, err := c.session(time.Minute).Election("leader").Leader(t.Context())
		if err != nil || value != "10.0.0.7:80" || f != leads.Fence() || fmt.Sprint(f) != "jobs/leader:1" {
			t.Fatalf("%q %v, %v", value, f, err)
		}
		must(t, s.Close(t.Context()))
		_, err = sem.Lock(t.Context())
		want(t, foci.Closed, err)
	})
}
