package objectlock

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/network"
)

// stallingNet is a client's network that delays one write, and with it the rest of that connection. As in TCP, the data
// arrives even if the client has closed the connection meanwhile.
type stallingNet struct {
	network.Network
	left   atomic.Int64  // left counts down to the write that stalls.
	resume chan struct{} // resume ends the stall.
}

func (n *stallingNet) Dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, kind, addr)
	if err != nil {
		return nil, err
	}
	return &stallingConn{Conn: c, net: n}, nil
}

type stallingConn struct {
	net.Conn
	net                 *stallingNet
	isStalled, isClosed atomic.Bool
}

func (c *stallingConn) Write(b []byte) (int, error) {
	if c.net.left.Add(-1) == 0 {
		c.isStalled.Store(true)
		<-c.net.resume
		defer func() {
			if c.isStalled.Store(false); c.isClosed.Load() {
				time.AfterFunc(time.Second, func() { _ = c.Conn.Close() })
			}
		}()
	}
	return c.Conn.Write(b)
}

func (c *stallingConn) Close() error {
	if c.isClosed.Store(true); c.isStalled.Load() {
		return nil
	}
	return c.Conn.Close()
}

// Each message of a forbidden request is delayed in turn, until the version's protection has ended.
func TestRefusalHasNoLateEffect(t *testing.T) {
	t.Parallel()
	type request func(context.Context, *client.Session, version) error
	remove := func(ctx context.Context, s *client.Session, v version) error {
		_, err := s.DeleteVersion(ctx, v.name, v.id)
		return err
	}
	expire := func(ctx context.Context, s *client.Session, v version) error {
		return s.ExpireVersion(ctx, v.name, v.id)
	}
	weaken := func(ctx context.Context, s *client.Session, v version) error {
		return s.SetRetention(ctx, v.name, v.id, client.Governance, time.Now().Add(time.Hour))
	}
	for what, tc := range map[string]struct {
		send                         request
		isHeld, isNull, isNoncurrent bool
	}{
		"delete the last version":     {send: remove},
		"delete a held version":       {send: remove, isHeld: true, isNoncurrent: true},
		"delete the null version":     {send: remove, isNull: true},
		"expire a noncurrent version": {send: expire, isNoncurrent: true},
		"change the mode":             {send: weaken},
	} {
		bubble.Run(t, what, func(t *testing.T) {
			const writes = 10
			c, ctx := newCluster(t), t.Context()
			versioning := map[bool]client.Versioning{true: client.VersioningSuspended, false: client.VersioningEnabled}[tc.isNull]
			c.must(c.admin.SetBucket(ctx, bucket, client.BucketSettings{Versioning: versioning}))
			var all []version
			for i := range writes {
				all = append(all, c.put(fmt.Sprint("doc", i), []byte("one"), client.ObjectLock{}))
			}
			c.enable(client.BucketLock{})
			stalling := &stallingNet{Network: c.Network, resume: make(chan struct{})}
			c.Network = stalling
			s, refusals := c.dial("*=rw").Session(client.SessionOptions{}), 0
			for i, v := range all {
				if tc.isNoncurrent {
					c.put(v.name.Key, []byte("two"), client.ObjectLock{})
				}
				until := time.Now().Add(4 * time.Second)
				if tc.isHeld {
					c.must(c.s.SetLegalHold(ctx, v.name, v.id, true))
				} else {
					c.must(c.s.SetRetention(ctx, v.name, v.id, client.Compliance, until))
				}
				before := c.lockOf(v)
				stalling.left.Store(int64(i + 1))
				err := tc.send(ctx, s, v)
				hasStalled := stalling.left.Swap(0) <= 0
				if tc.isHeld {
					c.must(c.s.SetLegalHold(ctx, v.name, v.id, false))
				}
				bubble.Sleep(time.Until(until))
				if hasStalled {
					stalling.resume <- struct{}{}
				}
				bubble.Sleep(time.Second)
				if !errors.Is(err, foci.ErrLocked) && !errors.Is(err, foci.Denied) {
					t.Logf("write %d was late: %v", i+1, err)
					continue
				}
				refusals++
				if after, lockErr := c.s.ObjectLock(ctx, v.name, v.id); lockErr != nil || after.Mode != before.Mode {
					t.Fatalf("write %d was late, and the request was refused: %v\nbut the lock is %+v, %v", i+1, err, after, lockErr)
				}
				c.wantKind("the refusal", foci.Denied, err)
				c.must(c.s.SetLegalHold(ctx, v.name, v.id, true)) // A released version cannot be locked.
			}
			if refusals < writes/2 {
				t.Errorf("only %d of %d requests were refused", refusals, writes)
			}
		})
	}
}

// A node that is down must not turn a refusal into an unknown outcome, which S3 clients would retry.
func TestRefusalIsCertainWithOneNodeDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newLocked(t, client.BucketLock{Mode: client.Compliance, Days: 1})
		old, last := c.put("doc", []byte("one"), client.ObjectLock{}), c.put("last", []byte("two"), client.ObjectLock{})
		c.put("doc", []byte("three"), client.ObjectLock{})
		outside := c.s
		c.enterNode()
		c.must(c.Stop(2))
		for _, s := range []*client.Session{outside, c.s} {
			c.wantLocked("delete an old version", c.delete(s, old))
			c.wantLocked("delete the last version", c.delete(s, last))
			c.wantLocked("expire", s.ExpireVersion(t.Context(), old.name, old.id))
		}
		if err := c.delete(outside, last); strings.Contains(fmt.Sprint(err), "node") {
			t.Errorf("the refusal names a node: %v", err)
		}
		c.wantLocked("shorten", outside.SetRetention(t.Context(), old.name, old.id, "", time.Time{}))
	})
}
