package client_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

func follow(t *testing.T, s *client.Session, o client.ChangeOptions) *client.ChangeFeed {
	t.Helper()
	return checked(s.Changes(t.Context(), name("").Bucket, o))(t)
}

// catchUp reads a feed until it covers the present. It returns the distinct changes as "kind key", sorted, with "gap" for a gap.
func catchUp(t *testing.T, f *client.ChangeFeed) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	seen := map[string]bool{}
	for now := time.Now(); ; {
		b, err := f.Next(ctx)
		if err != nil && foci.KindOf(err) != foci.NoQuorum {
			t.Fatalf("after %v: %v", seen, err)
		}
		for _, c := range b.Changes {
			seen[fmt.Sprint(c.Kind, " ", c.Key)] = true
		}
		if b.Gap {
			seen["gap"] = true
		}
		if b.Through.After(now) {
			return slices.Sorted(maps.Keys(seen))
		}
	}
}

func wantChanges(t *testing.T, f *client.ChangeFeed, want ...string) {
	t.Helper()
	if got := catchUp(t, f); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Fatalf("the feed reported %q, want %q", got, want)
	}
}

// everywhere returns a session whose writes reach all groups, so that no replica lists a write late.
func everywhere(s *client.Session) *client.Session {
	return s.With(client.SessionOptions{Ack: foci.All})
}

func TestChangesBelowAPrefix(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{})
		put(t, everywhere(s), "p/old", []byte("x"))
		f := follow(t, s, client.ChangeOptions{Prefix: "p/"})
		put(t, s, "other", nil)
		put(t, s, "p/large", random(foci.MaxPayload+1, 1))
		checked(s.Put(t.Context(), foci.Name{Bucket: "another", Key: "p/x"}, strings.NewReader("x"), 1, client.PutOptions{}))(t)
		checked(s.Remove(t.Context(), name("p/old")))(t)
		wantChanges(t, f, "put p/large", "remove p/old")

		// Each write reaches only two groups, and the feed then loses one of those groups.
		saved := f.Cursor()
		c.stop(0)
		checked(s.Append(t.Context(), name("p/log"), strings.NewReader("x"), 1))(t)
		c.stop(1)
		c.start(0)
		if got := catchUp(t, follow(t, s, client.ChangeOptions{Prefix: "p/", Cursor: "\ufeff" + saved + "\r\n\n"})); !slices.Contains(got, "put p/log") {
			t.Errorf("the resumed feed reported %q, want the append", got)
		}
		for _, o := range []client.ChangeOptions{{Prefix: "q/", Cursor: saved}, {Prefix: "p/", Cursor: saved[1:]}, {Prefix: "p/", Cursor: "!"}} {
			wantKind(t, foci.Invalid, failed(s.Changes(t.Context(), name("").Bucket, o)))
		}
	})
}

func TestChangesOfVersionsAndLocks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := everywhere(versionedSession(t)), t.Context()
		f := follow(t, s, client.ChangeOptions{Prefix: "k", Locks: true})
		first, second := put(t, s, "k", []byte("one")).VersionID, put(t, s, "k", []byte("two")).VersionID
		var ids []client.VersionID
		soon(t, "both versions are reported", func() bool {
			for _, c := range checked(f.Next(ctx))(t).Changes {
				if ids = append(ids, c.VersionID); c.Kind != client.ChangePut || c.Size != 3 {
					t.Fatalf("got %+v, want a put of 3 bytes", c)
				}
			}
			return slices.Contains(ids, first) && slices.Contains(ids, second)
		})
		checked(s.DeleteVersion(ctx, name("k"), first))(t)
		checked(s.Delete(ctx, name("k"), client.Condition{}))(t)
		wantChanges(t, f, "version delete k", "delete marker k")
		checked(s.Undelete(ctx, name("k")))(t)
		wantChanges(t, f, "version delete k", "version update k")

		checked(0, s.Client().SetBucket(ctx, name("").Bucket, client.BucketSettings{ObjectLock: &client.BucketLock{}}))(t)
		plain := follow(t, s, client.ChangeOptions{})
		checked(0, s.SetLegalHold(ctx, name("k"), second, true))(t)
		wantChanges(t, f, "lock k")
		wantChanges(t, plain)
	})
}

// TestChangesIgnoreMovedRecords checks that a move, a refill and a repair repeat no change, and hide none.
//
// A follower may repeat a change if an owner outside the quorum responds late. The bucket that must show no
// repeats therefore has two groups, so that every round waits for both owners.
func TestChangesIgnoreMovedRecords(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManual(t, 3, 3, nil)
		s, missed := c.dial(client.SessionOptions{Timeout: patience}), foci.Name{Bucket: "three-groups", Key: "missed"}
		checked(0, s.Client().CreateBucket(t.Context(), name("").Bucket, client.BucketOptions{Groups: []foci.Group{1, 2}}))(t)
		f, ofThree := follow(t, s, client.ChangeOptions{}), checked(s.Changes(t.Context(), missed.Bucket, client.ChangeOptions{}))(t)
		for i := range 40 {
			put(t, s, fmt.Sprint("old/", i), []byte("x"))
		}
		put(t, s, "large", random(foci.MaxPayload+1, 1))
		checked(s.Append(t.Context(), name("old/0"), strings.NewReader("y"), 1))(t)
		checked(s.Remove(t.Context(), name("old/1")))(t)
		catchUp(t, f)
		f = follow(t, s, client.ChangeOptions{Cursor: f.Cursor()}) // This feed does not remember the recent changes.
		put(t, s, "during", nil)
		c.change(&layout.Change{AddBackends: []layout.Backend{{Node: c.Layout.Nodes[2].ID, Group: 1}}})
		c.change(&layout.Change{Remove: []foci.BackendID{c.Layout.Backends[0].ID}})
		wantChanges(t, f, "put during")

		c.stop(1)
		dir := filepath.Dir(filepath.Dir(c.segments(1)[0]))
		checked(0, os.RemoveAll(dir))(t)
		checked(0, os.Mkdir(dir, 0o700))(t)
		checked(s.Put(t.Context(), missed, strings.NewReader("x"), 1, client.PutOptions{}))(t)
		c.start(1)
		soon(t, "the refill begins", func() bool {
			return failed(topology.ChangeLayout(t.Context(), s.Client(), &topology.LayoutChange{Refill: c.Layout.Backends[1].ID})) == nil
		})
		soon(t, "the disk is refilled", func() bool {
			l := c.Nodes[1].Layout()
			return len(l.Moves) == 0 && !l.Backend(c.Layout.Backends[1].ID).Birth.IsZero()
		})
		put(t, s, "after", nil)
		wantChanges(t, f, "put after")
		wantChanges(t, ofThree, "put missed")
	})
}

// TestChangesAfterCompaction follows a bucket with a feed that is away while compaction moves records, and then while tombstones are destroyed.
func TestChangesAfterCompaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, cfg *node.Config) {
			cfg.UploadAge, cfg.HistoryAge, cfg.SegmentBytes, cfg.CompactGarbage = 2*time.Second, time.Millisecond, 64<<10, 5
		})
		s := c.dial(client.SessionOptions{})
		put(t, s, "p/before", nil)
		put(t, s, "p/removed", nil)
		f := follow(t, s, client.ChangeOptions{Prefix: "p/"})
		put(t, s, "p/after", nil)
		put(t, s, "litter", random(8<<10, 1)) // The next litter turns this record into garbage.
		first, litter := slices.Max(c.segments(0)), rarely(func() {
			put(t, s, "litter", random(70<<10, 1))
			checked(topology.Compactions(t.Context(), s.Client(), true))(t)
		})
		soon(t, "the segment with the unread change is compacted", func() bool {
			litter()
			return !slices.Contains(c.segments(0), first)
		})
		wantChanges(t, f, "put p/after")

		checked(s.Remove(t.Context(), name("p/removed")))(t)
		soon(t, "the tombstone is destroyed", func() bool {
			litter()
			return c.objects(0, 1) == 3
		})
		c.stop(0)
		c.start(0)
		if got := catchUp(t, f); !slices.Contains(got, "gap") {
			t.Errorf("the feed reported %q, want a gap", got)
		}
		wantChanges(t, f)
	})
}

func TestChangesRespectRights(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		s := c.dialWith(client.Config{Credential: credential(t, "photos=r,drop=w")}).Session(client.SessionOptions{})
		checked(s.Changes(t.Context(), "photos", client.ChangeOptions{}))(t)
		wantKind(t, foci.Denied, failed(s.Changes(t.Context(), "photos", client.ChangeOptions{Locks: true})))
		admin := c.dialWith(client.Config{Credential: credential(t, "admin,photos=r")}).Session(client.SessionOptions{})
		checked(admin.Changes(t.Context(), "photos", client.ChangeOptions{Locks: true}))(t)
		wantKind(t, foci.Denied, failed(admin.Changes(t.Context(), "other", client.ChangeOptions{Locks: true})))
		for _, bucket := range []string{"drop", "other", "foci.s3", "foci.lock.photos"} {
			wantKind(t, foci.Denied, failed(s.Changes(t.Context(), bucket, client.ChangeOptions{})))
		}
	})
}
