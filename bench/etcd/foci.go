package main

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

type focis struct {
	nodes  *testcluster.Cluster
	apart  []*member // set if the nodes run in separate processes
	client *client.Client
	store  *client.Session
	others []*client.Client // one client per caller, for the loads whose callers share no state
	locks  []*lock.Session
}

// newFoci starts three nodes. If apart is set, each runs in a separate process that can be killed.
func newFoci(ctx context.Context, dir string, apart bool) (_ *focis, err error) {
	nodes, err := testcluster.New(testcluster.Config{Dir: filepath.Join(dir, "foci"), Tables: testcluster.Nodes(3), Groups: 3})
	if err != nil {
		return nil, err
	}
	f := &focis{nodes: nodes}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	if apart {
		for i := range nodes.Nodes { // the new processes reuse the initialized directories
			if err = nodes.Stop(i); err != nil {
				return nil, err
			}
			f.apart = append(f.apart, &member{Name: testcluster.Name(i), Dir: nodes.Dir(i)})
		}
		if err = startAll(f.apart); err != nil {
			return nil, err
		}
	}
	if f.client, err = client.Dial(ctx, client.Config{Remotes: nodes.Addrs}); err != nil {
		return nil, err
	}
	f.store = f.client.Session(client.SessionOptions{})
	return f, nil
}

func put(ctx context.Context, s *client.Session, n foci.Name, o client.PutOptions) (foci.Version, error) {
	r, err := s.Put(ctx, n, strings.NewReader("value"), 5, o)
	return r.Version, err
}

func (f *focis) change(ctx context.Context, key string, strict bool) (func() error, error) {
	n := foci.Name{Bucket: "bench", Key: key}
	put := func(o client.PutOptions) (foci.Version, error) { return put(ctx, f.store, n, o) }
	var first client.PutOptions
	if strict {
		first.Fence = client.Strict(n)
	}
	v, err := put(first)
	return func() (err error) {
		v, err = put(client.PutOptions{IfVersion: v})
		return err
	}, err
}

func (f *focis) compete(ctx context.Context, key string, apart bool) (func() error, error) {
	n := foci.Name{Bucket: "bench", Key: key}
	if !apart {
		return func() error {
			_, err := f.store.Update(ctx, n, client.UpdateOptions{Fence: client.Strict(n)}, func([]byte, *client.Info) ([]byte, error) {
				return []byte("value"), nil
			})
			return err
		}, nil
	}
	c, err := client.Dial(ctx, client.Config{Remotes: f.nodes.Addrs})
	if err != nil {
		return nil, err
	}
	f.others = append(f.others, c)
	s := c.Session(client.SessionOptions{})
	var v foci.Version // last version seen; zero if the key does not exist
	return func() error {
		for {
			next, err := put(ctx, s, n, client.PutOptions{IfAbsent: v.IsZero(), IfVersion: v, Fence: client.Strict(n)})
			var found foci.Found
			switch {
			case err == nil:
				v = next
				return nil
			case ctx.Err() != nil:
				return ctx.Err()
			case errors.As(err, &found):
				v = found.Version
			default: // a node was killed
				if info, err := s.Stat(ctx, n); err == nil {
					v = info.Version
				}
			}
		}
	}, nil
}

func (f *focis) processes() []*member { return f.apart }

func (f *focis) lock(ctx context.Context, name string) (func() error, error) {
	s, err := lock.NewSession(ctx, f.store, "bench", time.Minute)
	if err != nil {
		return nil, err
	}
	f.locks = append(f.locks, s)
	m := s.Mutex(name)
	return func() error {
		held, err := m.Lock(ctx)
		if err != nil {
			return err
		}
		return held.Unlock(ctx)
	}, nil
}

func (f *focis) Close() error {
	var errs []error
	for _, s := range f.locks {
		errs = append(errs, s.Close(context.Background()))
	}
	for _, c := range f.others {
		errs = append(errs, c.Close())
	}
	if f.client != nil {
		errs = append(errs, f.client.Close())
	}
	return errors.Join(append(errs, killAll(f.apart), f.nodes.Close())...)
}
