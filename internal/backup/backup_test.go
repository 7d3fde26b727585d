package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/network"
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	goleak.VerifyTestMain(m)
}

// usualNodes is the size of a cluster whose test does not depend on replication.
var usualNodes = testmain.Size(1, 3)

// largeSize is the size of an object that a put stores as two chunks.
var largeSize = testmain.Size(foci.MaxPayload+1000, 5<<20)

// start starts a cluster of n nodes.
func start(t *testing.T, n int) (*testcluster.Cluster, *client.Client) {
	t.Helper()
	return startWith(t, n, nil)
}

func startWith(t *testing.T, n int, change func(int, *node.Config)) (*testcluster.Cluster, *client.Client) {
	t.Helper()
	return startManual(t, n, 0, change)
}

// startManual starts n nodes, and assigns them to the groups round-robin. If groups is 0, placement is automatic.
func startManual(t *testing.T, n, groups int, change func(int, *node.Config)) (*testcluster.Cluster, *client.Client) {
	t.Helper()
	return startCluster(t, testcluster.Config{Tables: testcluster.Nodes(n), Groups: groups, Change: change})
}

func startCluster(t *testing.T, cfg testcluster.Config) (*testcluster.Cluster, *client.Client) {
	t.Helper()
	time.Sleep(time.Second) // A new cluster must be younger than the backups that it restores.
	c := testcluster.Start(t, cfg)
	return c, dial(t, c, c.Network)
}

// dialSlow returns a client for a backup that must race with writers.
func dialSlow(t *testing.T, c *testcluster.Cluster) *client.Client {
	return dial(t, c, bubble.SlowNet(t, 10*time.Millisecond))
}

func dial(t *testing.T, c *testcluster.Cluster, n network.Network) *client.Client {
	t.Helper()
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Addrs, Network: n, Logger: testcluster.Logger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return cl
}

func key(format string, args ...any) foci.Name {
	return foci.Name{Bucket: "books", Key: fmt.Sprintf(format, args...)}
}

func put(t *testing.T, s *client.Session, n foci.Name, content []byte) client.Result {
	t.Helper()
	defer time.Sleep(time.Microsecond) // Timestamps order the writes of different clients, and decide when history expires.
	r, err := s.Put(t.Context(), n, bytes.NewReader(content), int64(len(content)), client.PutOptions{Meta: client.Meta([]byte("of " + n.Key))})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// putChunked stores content as an upload of one part, so that even a small object has a chunk.
func putChunked(t *testing.T, s *client.Session, n foci.Name, content []byte) {
	t.Helper()
	u := check[*client.Upload](t)(s.Upload(n))
	check[client.Part](t)(u.Part(t.Context(), 1, bytes.NewReader(content), int64(len(content))))
	check[client.Result](t)(u.Complete(t.Context(), nil, client.PutOptions{Meta: client.Meta([]byte("of " + n.Key))}))
}

func random(n int, seed uint64) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	b := make([]byte, n)
	_, _ = rand.NewChaCha8(key).Read(b) // Read never fails.
	return b
}

// fill stores objects of all kinds.
func fill(t *testing.T, s *client.Session, objects int) {
	t.Helper()
	for i := range objects {
		put(t, s, key("small/%d", i), fmt.Appendf(nil, "content %d", i))
	}
	putChunked(t, s, key("large"), random(testmain.Size(100<<10, 9<<20), 1))
	put(t, s, key("large"), random(largeSize, 2))
	put(t, s, foci.Name{Bucket: "foci.policy", Key: "reserved"}, []byte("for administrators"))
	for i := range 100 { // more than one answer has
		if _, err := s.Append(t.Context(), key("log"), strings.NewReader("line\n"), 5); err != nil {
			t.Fatal(i, err)
		}
	}
	for i := range objects / 10 {
		if _, err := s.Remove(t.Context(), key("small/%d", i*10)); err != nil {
			t.Fatal(err)
		}
	}
	twice := put(t, s, key("void"), []byte("one"))
	put(t, s, key("void"), []byte("two"))
	if _, err := s.Void(t.Context(), key("void"), twice.Version); err != nil {
		t.Fatal(err)
	}
}

// state is what a client can see of the objects of a bucket.
type state struct {
	items   []client.Item
	content map[string]string
	history map[string][]client.HistoryEntry
}

func stateOf(t *testing.T, s *client.Session, bucket string) state {
	t.Helper()
	all := state{content: map[string]string{}, history: map[string][]client.HistoryEntry{}}
	for item, err := range s.List(t.Context(), bucket, client.ListOptions{Removed: true}) {
		if err != nil {
			t.Fatal(err)
		}
		all.items = append(all.items, item)
		n := foci.Name{Bucket: bucket, Key: item.Key}
		for e, err := range s.History(t.Context(), n) {
			if err != nil {
				t.Fatal(err)
			}
			all.history[item.Key] = append(all.history[item.Key], e)
		}
		if item.Removed {
			continue
		}
		obj, err := s.Get(t.Context(), n, client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(obj)
		if err := errors.Join(err, obj.Close()); err != nil {
			t.Fatal(err)
		}
		all.content[item.Key] = string(b)
	}
	return all
}
