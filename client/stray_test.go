package client_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// moved is an object of a bucket that gets other groups.
var moved = foci.Name{Bucket: "moved", Key: "key"}

// leftBehind has group 1 alone store an object of a bucket that was never acknowledged by a
// quorum, and then gives the bucket other groups while group 1 is down.
func (c *cluster) leftBehind(conn *client.Client, groups ...foci.Group) {
	t := c.t
	t.Helper()
	for _, first := range []string{"one", "two"} { // so that all keepers have the log
		if err := conn.CreateBucket(t.Context(), "change-"+first, client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	writer := c.dialWith(client.Config{})
	c.stop(1)
	c.stop(2)
	one := writer.Session(client.SessionOptions{Ack: foci.One, Read: foci.One, Timeout: patience})
	if _, err := one.Put(t.Context(), moved, bytes.NewReader([]byte("left")), 4, client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := writer.Close(); err != nil { // or it may send the others what they have missed
		t.Fatal(err)
	}
	c.stop(0)
	c.start(1)
	c.start(2)
	soon(t, "the bucket is created", func() bool {
		err := conn.CreateBucket(t.Context(), moved.Bucket, client.BucketOptions{Groups: groups})
		if err != nil {
			t.Log(err)
		}
		return err == nil
	})
	c.start(0)
}

// TestLeftBehindIsNoDifference: what a group that was down has of a bucket's former time does not
// make the replicas differ for ever.
func TestLeftBehindIsNoDifference(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, groups := range [][]foci.Group{{1, 2}, {2, 3}} {
			c := newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery = -1 })
			conn := c.dialWith(client.Config{})
			c.leftBehind(conn, groups...)
			c.compared(conn)
		}
	})
}

// TestLeftBehindStaysAway: it does not come back above a later remove when the bucket gets its
// former groups again.
func TestLeftBehindStaysAway(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.CompareEvery, cfg.UploadAge, cfg.HistoryAge, cfg.SegmentBytes, cfg.CompactGarbage = -1, 4*time.Second, time.Millisecond, 64<<10, 5
		})
		conn := c.dialWith(client.Config{})
		c.leftBehind(conn, 3)
		s := conn.Session(client.SessionOptions{Timeout: patience})
		if _, err := s.Put(t.Context(), moved, bytes.NewReader([]byte("newer")), 5, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Remove(t.Context(), moved); err != nil {
			t.Fatal(err)
		}
		soon(t, "the bucket is removed", func() bool { // a node that has just started may not know it yet
			return conn.RemoveBucket(t.Context(), moved.Bucket, client.BucketOptions{}) == nil
		})
		kept := random(70<<10, 1) // more than a segment: the newest one is not compacted
		soon(t, "the tombstone is destroyed, and the bucket has its former groups again", func() bool {
			put(t, s, "kept", kept)
			if _, err := topology.Compactions(t.Context(), conn, true); err != nil {
				t.Fatal(err)
			}
			return conn.CreateBucket(t.Context(), moved.Bucket, client.BucketOptions{Groups: []foci.Group{1, 2, 3}}) == nil
		})
		all := conn.Session(client.SessionOptions{Read: foci.All, Timeout: patience})
		if _, err := all.Get(t.Context(), moved, client.GetOptions{}); !errors.Is(err, foci.NotFound) {
			t.Errorf("a removed object is back: %v", err)
		}
	})
}
