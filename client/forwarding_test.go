package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/errno"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

var (
	forwardAlways = client.Config{Forward: foci.ForwardAlways}
	ackAll        = client.SessionOptions{Ack: foci.All}
)

// fallsBackByChance reports whether a healthy forwarder may be too slow. With -short, the tests run under the race detector, which
// can delay a node for seconds. The client must then send the content again, as TestForwarderIsCutOff shows.
func fallsBackByChance() bool { return testing.Short() }

// wantSent fails unless the client sends about times the given size while write runs.
func (c *twoNetworks) wantSent(t *testing.T, what string, times, size int, write func()) {
	t.Helper()
	if got := float64(c.sentDuring(write)) / float64(size); got < float64(times) || got > float64(times)+0.5 && !fallsBackByChance() {
		t.Errorf("%s: the client sent %.2f bytes for each byte of content, want %d", what, got, times)
	}
}

func TestForwardingSendsContentOnce(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTwoNetworks(t, func(_ int, cfg *node.Config) { cfg.Auth = auth.WithKey(auth.Key{1}) })
		c.credential = credential(t, "admin,*=rw")
		large, small := random(foci.MaxPayload+1<<20, 1), random(1<<20, 2)
		put(t, c.connect(t, client.Config{}).Session(ackAll), "first", nil)

		t.Log("modes")
		// The nodes are on loopback, where the mode auto sends directly.
		for mode, times := range map[foci.Forwarding]int{foci.ForwardAlways: 1, foci.ForwardNever: 3, foci.ForwardAuto: 3} {
			s, before := c.connect(t, client.Config{Forward: mode}).Session(ackAll), c.records()
			c.wantSent(t, mode.String(), times, len(large), func() { put(t, s, mode.String(), large) })
			c.awaitRecords(t, before, 3)
			wantContent(t, s, mode.String(), client.GetOptions{}, large)
		}
		_, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs, Forward: foci.ForwardNever + 1})
		wantKind(t, foci.Invalid, err)
		t.Log("kinds of writes")
		s := c.connect(t, forwardAlways).Session(ackAll)
		for _, content := range [][]byte{small, large} {
			key, size := fmt.Sprint("kinds/", len(content)), int64(len(content))
			c.wantSent(t, "conditional put", 1, len(content), func() {
				checked(s.Put(t.Context(), name(key), bytes.NewReader(content), size, client.PutOptions{IfAbsent: true}))(t)
			})
			c.wantSent(t, "append of a stream", 1, len(content), func() {
				checked(s.Append(t.Context(), name(key), io.MultiReader(bytes.NewReader(content)), -1))(t)
			})
			wantContent(t, s, key, client.GetOptions{}, bytes.Repeat(content, 2))
		}
		for _, size := range []int{0, 1, 20 << 10} {
			put(t, s, "tiny", small[:size])
			wantContent(t, s, "tiny", client.GetOptions{}, small[:size])
		}
		t.Log("write-only credential")
		s = c.connect(t, client.Config{Forward: foci.ForwardAlways, Credential: credential(t, name("").Bucket+"=w")}).Session(ackAll)
		c.wantSent(t, "put", 1, len(small), func() { put(t, s, "allowed", small) })
		t.Log("trace")
		tracesForwarding(t, c, small)
		t.Log("encryption, versioning and object lock")
		forwardsProtectedContent(t, c)
		t.Log("quota")
		forwardsWithinQuota(t, c)
		// The bytes of a refused put may still arrive after its result, so no measurement follows this subtest.
		t.Log("missing rights")
		for _, rights := range []string{name("").Bucket + "=r", "other=rw"} {
			s := c.connect(t, client.Config{Forward: foci.ForwardAlways, Credential: credential(t, rights)}).Session(client.SessionOptions{})
			for _, content := range [][]byte{small, large} {
				_, err := s.Put(t.Context(), name("denied"), bytes.NewReader(content), int64(len(content)), client.PutOptions{})
				// The outcome is unknown if the third group is slow to refuse.
				if foci.KindOf(err) != foci.OutcomeUnknown || !strings.Contains(err.Error(), "lacks the right") {
					wantKind(t, foci.Denied, err)
				}
			}
		}
		wantKind(t, foci.NotFound, failed(c.connect(t, client.Config{}).Session(client.SessionOptions{Read: foci.All}).Stat(t.Context(), name("denied"))))
	})
}

func tracesForwarding(t *testing.T, c *twoNetworks, content []byte) {
	conn, id := c.connect(t, forwardAlways), foci.TraceID(35).Note()
	checked(conn.Session(ackAll).Put(client.WithTrace(t.Context(), id), name("traced"), bytes.NewReader(content), int64(len(content)), client.PutOptions{}))(t)
	steps := fmt.Sprint(checked(peer.Trace(t.Context(), conn, id))(t))
	if fallsBackByChance() && peer.Of(conn).Txns().Counters.Resent > 0 {
		return
	}
	if strings.Count(steps, "which forwards 2 copies") != 1 || strings.Count(steps, "through forwarder node ") != 2 || strings.Count(steps, "came from a forwarder") != 2 {
		t.Errorf("the trace does not show one forwarder and two copies:\n%s", steps)
	}
}

func forwardsWithinQuota(t *testing.T, c *twoNetworks) {
	conn := c.connect(t, forwardAlways)
	if err := errors.Join(
		conn.CreateBucket(t.Context(), "counted", client.BucketOptions{}),
		conn.SetBucket(t.Context(), "counted", client.BucketSettings{Quota: &client.Quota{Bytes: 3 << 19}}),
	); err != nil {
		t.Fatal(err)
	}
	c.awaitSameLayout(t)
	b := usageBucket{conn.Session(ackAll), t}
	c.wantSent(t, "put within the quota", 1, 1<<20, func() { b.store("fits", 1<<20) })
	b.wantRefusal(b.put("too large", 2<<20, client.PutOptions{}))
}

func forwardsProtectedContent(t *testing.T, c *twoNetworks) {
	conn, n := c.connect(t, forwardAlways), foci.Name{Bucket: "protected", Key: "key"}
	settings := client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{Mode: client.Compliance, Days: 1}, Encryption: &defaultKey}
	if err := errors.Join(conn.CreateBucket(t.Context(), n.Bucket, client.BucketOptions{}), conn.SetBucket(t.Context(), n.Bucket, settings)); err != nil {
		t.Fatal(err)
	}
	c.awaitSameLayout(t)
	s, contents := conn.Session(ackAll), [][]byte{confidentialText("small", 1<<20), confidentialText("large", chunkedSize)}
	var results []client.Result
	for _, content := range contents {
		c.wantSent(t, "protected put", 1, len(content), func() {
			results = append(results, checked(s.Put(t.Context(), n, bytes.NewReader(content), int64(len(content)), client.PutOptions{}))(t))
		})
	}
	for i, r := range results {
		if _, err := s.DeleteVersion(t.Context(), n, r.VersionID); !errors.Is(err, foci.ErrLocked) {
			t.Errorf("deleting a locked version: %v", err)
		}
		got := checked(readAll(checked(s.Get(t.Context(), n, client.GetOptions{VersionID: r.VersionID}))(t)))(t)
		if !bytes.Equal(got, contents[i]) {
			t.Errorf("version %d has other content", i)
		}
	}
	c.wantNoPlainText("forwarded puts")
}

// The forwarder fails when it has received a quarter of the content.
func TestForwarderIsCutOff(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTwoNetworks(t, nil)
		content := random(foci.MaxPayload, 3)
		put(t, c.connect(t, client.Config{}).Session(ackAll), "first", nil)
		for _, fault := range []string{"silent", "disconnected", "shut down"} {
			t.Log(fault)
			conn := c.connect(t, client.Config{Forward: foci.ForwardAlways, Stall: 500 * time.Millisecond, Resends: 50})
			s, before := conn.Session(client.SessionOptions{}), c.records()
			var write *client.Future[client.Result]
			held := c.holdForwarder(t, 1<<20, func() {
				write = s.AppendAsync(t.Context(), name(fault), bytes.NewReader(content), int64(len(content)), nil)
			})
			switch fault {
			case "disconnected":
				held.disconnect()
			case "shut down":
				c.stop(held.node)
				held.resume()
			}
			checked(write.Wait(t.Context()))(t)
			if held.resume(); fault == "shut down" {
				c.start(held.node)
			}
			// An append shows a duplicate in the content as well as in the records.
			soon(t, "all groups respond", func() bool {
				return failed(s.With(client.SessionOptions{Read: foci.All}).Stat(t.Context(), name(fault))) == nil
			})
			wantContent(t, s, fault, client.GetOptions{}, content)
			c.awaitRecords(t, before, 1)
			if k := peer.Of(conn).Txns().Counters; k.Forwarded != 2 || k.ForwardFallbacks == 0 {
				t.Errorf("%d copies were forwarded and %d fell back, want 2 and at least 1", k.Forwarded, k.ForwardFallbacks)
			}
		}
	})
}

func TestPendingCopiesAreShown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTwoNetworks(t, nil)
		conn, content := c.connect(t, forwardAlways), random(foci.MaxPayload, 4)
		put(t, conn.Session(ackAll), "first", nil) // A node refuses writes for a moment after it has started.
		var write *client.Future[client.Result]
		held := c.holdForwarder(t, 1<<20, func() {
			write = conn.Session(ackAll).PutAsync(t.Context(), name("key"), bytes.NewReader(content), int64(len(content)), client.PutOptions{}, nil)
		})
		pending, forwarder := peer.Of(conn).Txns().Pending, c.Nodes[held.node].ID()
		held.resume()
		uploads, copies := 0, 0
		for _, p := range pending {
			if p.Peer == forwarder && p.Copies == 2 && !p.Forwarded {
				uploads++
			} else if p.Peer != forwarder && p.Via == forwarder && p.Forwarded {
				copies++
			}
		}
		if uploads != 1 || copies != 2 {
			t.Errorf("want one upload and two copies, got %+v", pending)
		}
		checked(write.Wait(t.Context()))(t)
	})
}

// Neither reusing the content nor closing the client after the put may lose the remaining copies.
func TestCloseWaitsForForwardedCopies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTwoNetworks(t, nil)
		put(t, c.connect(t, client.Config{}).Session(ackAll), "first", nil)
		for i, ack := range []foci.Level{foci.Quorum, foci.One} {
			conn, content, before := c.connect(t, forwardAlways), random(1<<20, uint64(i)), c.records()
			c.wantSent(t, ack.String(), 1, len(content), func() {
				put(t, conn.Session(client.SessionOptions{Ack: ack}), ack.String(), content)
				clear(content)
				if err := conn.Close(); err != nil {
					t.Fatal(err)
				}
			})
			c.awaitRecords(t, before, 1)
		}
	})
}

func TestForwarderWithAFullDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var full [3]atomic.Bool
		c := newTwoNetworks(t, func(i int, cfg *node.Config) {
			// The disks are in memory, because writes to real segments bypass the injected errors.
			cfg.FS = vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
				if full[i].Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, ".seg") {
					return errno.DiskFull
				}
				return nil
			})
		})
		s := c.connect(t, forwardAlways).Session(client.SessionOptions{})
		put(t, s.With(ackAll), "first", nil)
		want, content := c.records(), random(foci.MaxPayload, 5)
		var write *client.Future[client.Result]
		held := c.holdForwarder(t, 1<<20, func() {
			write = s.PutAsync(t.Context(), name("key"), bytes.NewReader(content), int64(len(content)), client.PutOptions{}, nil)
		})
		full[held.node].Store(true)
		defer full[held.node].Store(false)
		held.resume()
		checked(write.Wait(t.Context()))(t)
		for i := range want {
			if i != held.node {
				want[i]++
			}
		}
		if got := c.records(); got != want {
			t.Errorf("the groups have %v records, want %v", got, want)
		}
		if k := peer.Of(s.Client()).Txns().Counters; k.Forwarded != 2 || k.ForwardFallbacks != 0 && !fallsBackByChance() {
			t.Errorf("%d copies were forwarded and %d fell back, want 2 and 0", k.Forwarded, k.ForwardFallbacks)
		}
	})
}

// The layout changes while the forwarder receives the content.
func TestForwardingDuringALayoutChange(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newTwoNetworks(t, nil)
		s, content := c.connect(t, client.Config{Forward: foci.ForwardAlways, Stall: 5 * time.Second}).Session(client.SessionOptions{}), random(foci.MaxPayload, 6)
		put(t, s.With(ackAll), "first", nil)
		var write *client.Future[client.Result]
		held := c.holdForwarder(t, 1<<20, func() {
			write = s.AppendAsync(t.Context(), name("key"), bytes.NewReader(content), int64(len(content)), nil)
		})
		if n := peer.Of(s.Client()).Txns().Counters.Forwarded; n != 2 {
			t.Errorf("%d copies are being forwarded, want 2", n)
		}
		checked(c.Nodes[0].ChangeLayout(t.Context(), &layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[1].ID, Group: 1}}}, true))(t)
		held.resume()
		checked(write.Wait(t.Context()))(t)
		large := random(3*foci.MaxPayload, 7)
		put(t, s, "during", large)
		c.settled()
		put(t, s.With(ackAll), "after", large) // One node now holds two replicas of some chunks.
		wantContent(t, s, "key", client.GetOptions{}, content)
		wantContent(t, s, "during", client.GetOptions{}, large)
		wantContent(t, s, "after", client.GetOptions{}, large)
	})
}
