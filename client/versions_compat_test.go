package client_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestVoidOfAnAppendKeepsTheObject voids an append that History lists. The append's version is also
// the ID of the null version, which holds the whole content.
func TestVoidOfAnAppendKeepsTheObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		put(t, s, "log", []byte("a"))
		last := checked(s.Append(t.Context(), name("log"), strings.NewReader("b"), 1))(t)
		keepVersions(t, s, client.VersioningEnabled)
		_, err := s.Void(t.Context(), name("log"), last.Version)
		wantKind(t, foci.Invalid, err)
		wantContent(t, s, "log", client.GetOptions{}, []byte("ab"))
	})
}

func TestGetWithTheVersionOfAChangedObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := versionedSession(t)
		put(t, s, "k", []byte("a"))
		r := checked(s.Append(t.Context(), name("k"), strings.NewReader("b"), 1))(t)
		wantContent(t, s, "k", client.GetOptions{Version: r.Version}, []byte("ab"))
		checked(s.Remove(t.Context(), name("k")))(t)
		checked(s.Undelete(t.Context(), name("k")))(t)
		wantContent(t, s, "k", client.GetOptions{Version: checked(s.Stat(t.Context(), name("k")))(t).Version}, []byte("ab"))
	})
}

// putAtOnce has many clients put the same key at once, and returns the version IDs. Client i writes the
// byte i. With that many writers, some learn their outcome only after more than 16 other puts.
func putAtOnce(t *testing.T, c *cluster, key string) []client.VersionID {
	t.Helper()
	n := testmain.Size(24, 32)
	if testing.Short() { // The work grows with the square of n, and the race detector makes it ten times slower.
		n = 20
	}
	writers, ids := make([]*client.Session, n), make([]client.VersionID, n)
	for i := range writers {
		writers[i] = c.dial(client.SessionOptions{Timeout: patience})
	}
	var eg errgroup.Group
	for i, w := range writers {
		eg.Go(func() error {
			r, err := w.Put(t.Context(), name(key), bytes.NewReader([]byte{byte(i)}), 1, client.PutOptions{})
			ids[i] = r.VersionID
			return err
		})
	}
	if err := eg.Wait(); err != nil {
		t.Fatal(err)
	}
	return ids
}

// TestConcurrentPutsAllSucceed does not run in parallel, because its writers would take the CPU from other tests.
func TestConcurrentPutsAllSucceed(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{})
		keepVersions(t, s, client.VersioningEnabled)
		ids := putAtOnce(t, c, "k")
		for i, id := range ids {
			wantContent(t, s, "k", client.GetOptions{VersionID: id}, []byte{byte(i)})
		}
		if all, _ := listVersions(t, s, client.ListVersionsOptions{}); len(all) != len(ids) {
			t.Errorf("%d puts added %d versions", len(ids), len(all))
		}
		keepVersions(t, s, client.VersioningSuspended)
		putAtOnce(t, c, "suspended")
		wantVersions(t, s, "suspended", client.NullVersion)
	})
}

func TestFencesOutliveDeletedVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := versionedSession(t)
		write := func(token uint64) (client.Result, error) {
			return s.Put(t.Context(), name("k"), strings.NewReader("x"), 1, client.PutOptions{Fence: client.Fence{Lock: "lock", Token: token}})
		}
		first, second := checked(write(1))(t), checked(write(2))(t)
		for _, id := range []client.VersionID{second.VersionID, first.VersionID} {
			checked(s.DeleteVersion(t.Context(), name("k"), id))(t)
			if _, err := write(1); !errors.Is(err, foci.PreconditionFailed) {
				t.Fatalf("a put with an old token after version %s was deleted: %v", id, err)
			}
		}
	})
}

func TestExpireVersionKeepsWhatReadsReturn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := versionedSession(t)
		expire := func(id client.VersionID) error { return s.ExpireVersion(t.Context(), name("k"), id) }
		write := func() client.VersionID {
			return checked(s.Put(t.Context(), name("k"), strings.NewReader("x"), 1, client.PutOptions{}))(t).VersionID
		}
		a, b, c := write(), write(), write()
		wantKind(t, foci.PreconditionFailed, expire(c))
		checked(0, expire(a))(t)
		marker := checked(s.Delete(t.Context(), name("k"), client.Condition{}))(t).VersionID
		wantKind(t, foci.PreconditionFailed, expire(marker))
		checked(0, expire(c))(t)
		wantKind(t, foci.NotFound, expire(c))
		wantVersions(t, s, "k", marker, b)
		checked(0, expire(b))(t)
		wantVersions(t, s, "k", marker)
		checked(0, expire(marker))(t)
		wantVersions(t, s, "k")
	})
}

// An expiry stores the current version again, which must not fail the condition of another writer.
func TestExpireVersionKeepsConditionsTrue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := versionedSession(t)
		write := func(o client.PutOptions) client.Result {
			return checked(s.Put(t.Context(), name("k"), strings.NewReader("x"), 1, o))(t)
		}
		a, b, c := write(client.PutOptions{}), write(client.PutOptions{}), write(client.PutOptions{Meta: client.Meta([]byte("meta"))})
		checked(0, s.ExpireVersion(t.Context(), name("k"), a.VersionID))(t)
		checked(0, s.ExpireVersion(t.Context(), name("k"), b.VersionID))(t)
		if info := checked(s.Stat(t.Context(), name("k")))(t); info.Written != c.Version || string(info.Meta) != "meta" {
			t.Errorf("the current version has changed: %+v", info)
		}
		wantVersions(t, s, "k", write(client.PutOptions{IfVersion: c.Version}).VersionID, c.VersionID)
	})
}

// TestVersionsWithLargeMetadata uses metadata that leaves little or no room for a version's header.
func TestVersionsWithLargeMetadata(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		write := func(key string, meta int) {
			checked(s.Put(t.Context(), name(key), strings.NewReader("x"), 1, client.PutOptions{Meta: client.Meta(make([]byte, meta))}))(t)
		}
		write("too large", foci.MaxMetaLen)
		keepVersions(t, s, client.VersioningEnabled)
		t.Log("delete")
		checked(s.DeleteVersion(t.Context(), name("too large"), client.NullVersion))(t)
		wantVersions(t, s, "too large")
		t.Log("undelete")
		const size = foci.MaxMetaLen - 200
		write("large", size)
		for range 16 { // Each change makes the lineage in the next record longer.
			checked(s.Remove(t.Context(), name("large")))(t)
		}
		if v := checked(s.Undelete(t.Context(), name("large")))(t); !v.Latest || len(v.Meta) != size {
			t.Errorf("latest: %v, %d bytes of metadata", v.Latest, len(v.Meta))
		}
	})
}
