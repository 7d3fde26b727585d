package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// keptVersions is the expected content of each version of each key.
type keptVersions map[string]map[client.VersionID][]byte

func startVersioned(t *testing.T, c *cluster) *client.Session {
	t.Helper()
	conn := c.dialWith(client.Config{})
	s := conn.Session(client.SessionOptions{Timeout: patience})
	if err := conn.CreateBucket(t.Context(), name("").Bucket, client.BucketOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetBucket(t.Context(), name("").Bucket, client.BucketSettings{Versioning: client.VersioningEnabled}); err != nil {
		t.Fatal(err)
	}
	return s
}

func (k keptVersions) put(t *testing.T, s *client.Session, key string, content []byte) client.VersionID {
	t.Helper()
	r, err := s.Put(t.Context(), name(key), bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if k[key] == nil {
		k[key] = map[client.VersionID][]byte{}
	}
	k[key][r.VersionID] = content
	return r.VersionID
}

func (k keptVersions) delete(t *testing.T, s *client.Session, key string, id client.VersionID) {
	t.Helper()
	if _, err := s.DeleteVersion(t.Context(), name(key), id); err != nil {
		t.Fatal(err)
	}
	delete(k[key], id)
}

// check compares every key's versions with the expected ones.
func (k keptVersions) check(t *testing.T, s *client.Session, when string) {
	t.Helper()
	for key, want := range k {
		listed := 0
		for v, err := range s.Versions(t.Context(), name(key)) {
			if foci.KindOf(err) == foci.NotFound && len(want) == 0 {
				break
			}
			if err != nil || want[v.ID] == nil {
				t.Fatalf("%s: %s has the unexpected version %q, error %v", when, key, v.ID, err)
			}
			listed++
			r, err := s.Get(t.Context(), name(key), client.GetOptions{VersionID: v.ID})
			if err != nil {
				t.Fatalf("%s: %s, version %s: %v", when, key, v.ID, err)
			}
			got, err := io.ReadAll(r)
			if err = errors.Join(err, r.Close()); err != nil || !bytes.Equal(got, want[v.ID]) {
				t.Fatalf("%s: %s, version %s has other content, error %v", when, key, v.ID, err)
			}
		}
		if listed != len(want) {
			t.Fatalf("%s: %s has %d versions, want %d", when, key, listed, len(want))
		}
	}
}

// refill empties a node's directory, and waits until the node has its data again and votes as a keeper. Emptying
// the next node any earlier would leave the keepers without a majority.
func (c *cluster) refill(t *testing.T, i int) {
	t.Helper()
	c.stop(i)
	empty(t, c.Dir(i))
	c.start(i)
	soon(t, "the backend has claimed its place", func() bool { return !c.Nodes[i].Layout().Backends[i].Birth.IsZero() })
	c.settled()
	awaitKeepers(t, c.dialWith(client.Config{}))
}

// awaitKeepers waits until the cluster has three keepers that all vote.
func awaitKeepers(t *testing.T, conn *client.Client) {
	t.Helper()
	soon(t, "every keeper votes", func() bool {
		l, err := topology.Layout(t.Context(), conn)
		return err == nil && len(l.Keepers) == 3 && !slices.ContainsFunc(l.Keepers, func(k topology.KeeperStatus) bool { return !k.Joined })
	})
}

// TestVersionsSurviveLostDisksAndMoves replaces every disk that the versions were written to.
func TestVersionsSurviveLostDisksAndMoves(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, nil)
		s, all := startVersioned(t, c), keptVersions{}
		for k := range testmain.Size(6, 8) {
			key := fmt.Sprint("key/", k)
			var ids []client.VersionID
			for i := range 6 {
				ids = append(ids, all.put(t, s, key, fmt.Appendf(nil, "version %d of %s", i, key)))
			}
			all.delete(t, s, key, ids[k%6])
		}
		all.put(t, s, "large", random(5<<20, 1))
		all.put(t, s, "large", []byte("small"))
		c.refill(t, 0)
		c.refill(t, 1)
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[0].ID, Group: 3}}})
		c.change(&layout.Change{Remove: []foci.BackendID{c.Layout.Backends[2].ID}})
		all.check(t, s, "after all disks were replaced")
	})
}

// TestDeletedVersionsStayDeleted puts an old copy of a disk back after the tombstones of its objects
// were destroyed. One of the keys has been written again since.
func TestDeletedVersionsStayDeleted(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.UploadAge, cfg.HistoryAge, cfg.SegmentBytes, cfg.CompactGarbage = 7*time.Second, time.Millisecond, 64<<10, 5
		})
		s, all := startVersioned(t, c), keptVersions{}
		for i := range 6 {
			all.put(t, s, []string{"gone", "again"}[i%2], []byte("deleted content"))
		}
		older := c.copyOf(2)
		for key, versions := range all {
			for id := range versions {
				all.delete(t, s, key, id)
			}
		}
		litter := func() {
			if _, err := s.Put(t.Context(), foci.Name{Bucket: "litter", Key: "kept"}, bytes.NewReader(random(70<<10, 1)), 70<<10, client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			if _, err := topology.Compactions(t.Context(), s.Client(), true); err != nil {
				t.Fatal(err)
			}
		}
		sometimes := rarely(litter)
		soon(t, "all groups have destroyed the tombstones", func() bool {
			sometimes()
			return c.objects(0, 1) == 1 && c.objects(1, 2) == 1 && c.objects(2, 3) == 1
		})
		all.put(t, s, "again", []byte("new content"))
		c.stop(0)
		before := c.remembered(0, 2)
		litter()
		c.start(0)
		soon(t, "the log's end is remembered", func() bool { return c.remembered(0, 2) > before })
		c.stop(2)
		c.putBack(2, older)
		c.start(2)
		soon(t, "the older copy is brought up to date", func() bool {
			l := c.Nodes[2].Layout()
			return len(l.Moves) == 0 && !l.Backend(c.Layout.Backends[2].ID).Birth.IsZero()
		})
		c.stop(0)
		all.check(t, s, "after an older copy was put back")
	})
}
