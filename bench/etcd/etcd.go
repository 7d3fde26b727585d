package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
)

type etcds struct {
	members  []*embed.Etcd
	apart    []*member // set if the members run in separate processes
	client   *clientv3.Client
	sessions []*concurrency.Session
}

// urls holds the addresses of one etcd member.
type urls struct {
	Peer, Client string
	Cluster      string // all members and their peer URLs, in etcd's initial-cluster format
}

// members picks addresses for three members and returns them with their client endpoints.
func members() (all []urls, endpoints []string, err error) {
	all = make([]urls, 3)
	var initial []string
	for i := range all {
		if all[i].Peer, err = freeURL(); err == nil {
			all[i].Client, err = freeURL()
		}
		if err != nil {
			return nil, nil, err
		}
		initial, endpoints = append(initial, memberName(i)+"="+all[i].Peer), append(endpoints, all[i].Client)
	}
	for i := range all {
		all[i].Cluster = strings.Join(initial, ",")
	}
	return all, endpoints, nil
}

func memberName(i int) string { return fmt.Sprint("m", i) }

// start starts a member in this process, with etcd's default fsync, and waits until it is ready.
func (u *urls) start(name, dir string) (*embed.Etcd, error) {
	m, err := u.begin(name, dir)
	if err == nil {
		err = awaitReady(m)
	}
	return m, err
}

func (u *urls) begin(name, dir string) (*embed.Etcd, error) {
	peer, err := url.Parse(u.Peer)
	if err != nil {
		return nil, err
	}
	own, err := url.Parse(u.Client)
	if err != nil {
		return nil, err
	}
	c := embed.NewConfig()
	c.Name, c.Dir, c.LogLevel, c.InitialCluster = name, dir, "panic", u.Cluster
	c.ListenPeerUrls, c.AdvertisePeerUrls = []url.URL{*peer}, []url.URL{*peer}
	c.ListenClientUrls, c.AdvertiseClientUrls = []url.URL{*own}, []url.URL{*own}
	return embed.StartEtcd(c)
}

func awaitReady(m *embed.Etcd) error {
	select {
	case <-m.Server.ReadyNotify():
		return nil
	case err := <-m.Err():
		return err
	case <-time.After(time.Minute):
		return errors.New("etcd did not start")
	}
}

// newEtcd starts three members. If apart is set, each runs in a separate process that can be killed.
func newEtcd(ctx context.Context, dir string, apart bool) (_ *etcds, err error) {
	all, endpoints, err := members()
	if err != nil {
		return nil, err
	}
	e := &etcds{}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Close())
		}
	}()
	for i := range all {
		name := memberName(i)
		if apart {
			e.apart = append(e.apart, &member{Name: name, Dir: filepath.Join(dir, "etcd-"+name), Etcd: &all[i]})
			continue
		}
		m, err := all[i].begin(name, filepath.Join(dir, "etcd-"+name))
		if err != nil {
			return nil, err
		}
		e.members = append(e.members, m)
	}
	if err = startAll(e.apart); err != nil {
		return nil, err
	}
	for _, m := range e.members {
		if err = awaitReady(m); err != nil {
			return nil, err
		}
	}
	e.client, err = clientv3.New(clientv3.Config{Endpoints: endpoints, Context: ctx, DialTimeout: 10 * time.Second})
	return e, err
}

// freeURL returns a loopback URL with an unused port.
func freeURL() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return "http://" + l.Addr().String(), l.Close()
}

func (e *etcds) change(ctx context.Context, key string, _ bool) (func() error, error) {
	r, err := e.client.Put(ctx, key, "value")
	if err != nil {
		return nil, err
	}
	revision := r.Header.Revision
	return func() error {
		r, err := e.client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(clientv3.OpPut(key, "value")).Commit()
		if err == nil && !r.Succeeded {
			err = errors.New("the revision has changed")
		}
		if err == nil {
			revision = r.Header.Revision
		}
		return err
	}, nil
}

func (e *etcds) compete(ctx context.Context, key string, _ bool) (func() error, error) {
	revision := int64(0) // last revision seen; 0 if the key does not exist
	return func() error {
		for {
			r, err := e.client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
				Then(clientv3.OpPut(key, "value")).Else(clientv3.OpGet(key)).Commit()
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case err != nil: // a member was killed
			case r.Succeeded:
				revision = r.Header.Revision
				return nil
			default:
				revision = 0
				if kvs := r.Responses[0].GetResponseRange().Kvs; len(kvs) > 0 {
					revision = kvs[0].ModRevision
				}
			}
		}
	}, nil
}

func (e *etcds) processes() []*member { return e.apart }

func (e *etcds) lock(ctx context.Context, name string) (func() error, error) {
	s, err := concurrency.NewSession(e.client, concurrency.WithTTL(60))
	if err != nil {
		return nil, err
	}
	e.sessions = append(e.sessions, s)
	m := concurrency.NewMutex(s, "/locks/"+name)
	return func() error {
		if err := m.Lock(ctx); err != nil {
			return err
		}
		return m.Unlock(ctx)
	}, nil
}

func (e *etcds) Close() error {
	var errs []error
	for _, s := range e.sessions {
		errs = append(errs, s.Close())
	}
	if e.client != nil {
		errs = append(errs, e.client.Close())
	}
	for _, m := range e.members {
		m.Close()
	}
	return errors.Join(append(errs, killAll(e.apart))...)
}
