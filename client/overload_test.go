package client_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// beforeLogSync returns a file system that calls f before each fsync of a segment.
func beforeLogSync(f func()) vfs.FS {
	return vfs.WithErrors(testcluster.Unsynced(vfs.OS()), func(op vfs.Op) error {
		if (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) && strings.Contains(op.Path, ".seg") {
			f()
		}
		return nil
	})
}

// withSlowSyncs makes each write take simulated time, so that a move or a restart overlaps with other requests.
func withSlowSyncs(_ int, cfg *node.Config) {
	cfg.FS = beforeLogSync(func() { time.Sleep(10 * time.Millisecond) })
}

// newStoppableNode starts one node whose disk stands still while the mutex is locked.
func newStoppableNode(t *testing.T) (*cluster, *wait.RWMutex) {
	var disk wait.RWMutex
	c := newClusterWith(t, 1, func(_ int, cfg *node.Config) {
		cfg.FS = beforeLogSync(func() {
			disk.RLock()
			defer disk.RUnlock()
		})
	})
	return c, &disk
}

// putFromEach puts count objects at once from each session. The function that it returns waits for them.
func putFromEach(t *testing.T, sessions []*client.Session, count int, content []byte) func() {
	var puts sync.WaitGroup
	for _, s := range sessions {
		for range count {
			puts.Go(func() {
				if _, err := s.Put(t.Context(), name(rand.Text()), bytes.NewReader(content), int64(len(content)), client.PutOptions{}); err != nil {
					t.Error(err)
				}
			})
		}
	}
	return puts.Wait
}

// TestOverloadWaitsAtTheClients: three clients put 96 MiB while the node's disk stands still.
// The node takes 32 MiB and the first bytes of the other bodies. Then all puts succeed.
func TestOverloadWaitsAtTheClients(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, disk := newStoppableNode(t)
		var sessions []*client.Session
		for range 3 {
			sessions = append(sessions, c.dial(client.SessionOptions{Timeout: patience, Stall: patience}))
			put(t, sessions[len(sessions)-1], "first", []byte("x"))
		}
		content, idle := random(foci.MaxPayload, 1), c.Nodes[0].Mesh().Serving
		disk.Lock()
		resume := sync.OnceFunc(disk.Unlock)
		holds := func(requests, bytes int64) func() bool {
			return func() bool {
				s := c.Nodes[0].Mesh()
				return s.Serving >= idle+requests && s.BytesHeld >= bytes
			}
		}
		defer putFromEach(t, sessions[:1], 8, content)()
		defer resume()
		testwait.True(t, time.Minute, "eight admitted bodies", holds(8, 32<<20))
		defer putFromEach(t, sessions[1:], 8, content)()
		defer resume()
		testwait.True(t, time.Minute, "sixteen more bodies", holds(24, 36<<20))
		for range 100 { // reads go on meanwhile
			if _, err := sessions[2].Stat(t.Context(), name("first")); err != nil {
				t.Fatal(err)
			}
		}
		if held := c.Nodes[0].Mesh().BytesHeld; held > 64<<20 {
			t.Errorf("the node holds %d MiB, want about 36", held>>20)
		}
	})
}

// TestDefaultTimeoutWithoutQuorum: a long put to a node whose disk hangs ends by the default
// timeout, and so do the changes of the same key that wait behind it.
func TestDefaultTimeoutWithoutQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, disk := newStoppableNode(t)
		s := c.dial(client.SessionOptions{Stall: time.Hour})
		put(t, s, "first", []byte("x"))
		s.SetDefaultTimeout(200 * time.Millisecond)
		disk.Lock()
		defer disk.Unlock()
		content := random(1<<20, 1)
		var puts []*client.Future[client.Result]
		for range 3 {
			puts = append(puts, s.PutAsync(t.Context(), name("key"), bytes.NewReader(content), int64(len(content)), client.PutOptions{}, nil))
		}
		for _, f := range puts {
			if _, err := f.Wait(t.Context()); err == nil {
				t.Error("a put succeeded without an fsync")
			}
		}
	})
}

// TestUpdateWaitsBehindLongWrites: the default timeout does not end an update that waits for a
// long put or update of the same key. A timeout that the caller has set does.
func TestUpdateWaitsBehindLongWrites(t *testing.T) {
	t.Parallel()
	key, content := name("key"), random(1<<20, 1)
	update := func(ctx context.Context, s *client.Session) (client.Result, error) {
		return s.Update(ctx, key, client.UpdateOptions{}, func([]byte, *client.Info) ([]byte, error) { return content, nil })
	}
	for what, write := range map[string]func(context.Context, *client.Session) (client.Result, error){
		"update": update,
		"put": func(ctx context.Context, s *client.Session) (client.Result, error) {
			return s.Put(ctx, key, bytes.NewReader(content), int64(len(content)), client.PutOptions{})
		},
	} {
		bubble.Run(t, what, func(t *testing.T) {
			c, disk := newStoppableNode(t)
			s := c.dial(client.SessionOptions{Stall: time.Hour})
			put(t, s, "first", []byte("x"))
			disk.Lock()
			var ahead sync.WaitGroup
			defer ahead.Wait()
			defer disk.Unlock()
			ahead.Go(func() {
				if _, err := write(t.Context(), s); err != nil {
					t.Error(err)
				}
			})
			testwait.True(t, patience, "the long write", func() bool { return s.TransferRuns(key) })

			if _, err := update(t.Context(), s.With(client.SessionOptions{Timeout: time.Millisecond})); foci.KindOf(err) != foci.Busy {
				t.Errorf("with a timeout that is set: %v, want busy", err)
			}
			behind := s.With(client.SessionOptions{})
			behind.SetDefaultTimeout(time.Millisecond)
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			if _, err := update(ctx, behind); foci.KindOf(err) != foci.Canceled {
				t.Errorf("with the default timeout: %v, want it to wait until its context ends", err)
			}
		})
	}
}

// TestOverloadOutlastsTheDefaultTimeout: twelve clients put more than three slow disks store in
// 30 s. All puts succeed with the default settings.
func TestOverloadOutlastsTheDefaultTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		if os.Getenv("FOCI_OVERLOAD") == "" {
			t.Skip("needs 2 GiB: set FOCI_OVERLOAD=1")
		}
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.FS = beforeLogSync(func() { time.Sleep(time.Second) }) // at most 16 MiB a second
		})
		var sessions []*client.Session
		for range 12 {
			sessions = append(sessions, c.dial(client.SessionOptions{}))
		}
		began := time.Now()
		putFromEach(t, sessions, 6, random(2*foci.MaxPayload, 1))()
		t.Logf("576 MiB in %v", time.Since(began))
	})
}
