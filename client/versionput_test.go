package client_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

func pastID(day int) foci.Version {
	return foci.Version{Time: time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC).UnixNano(), Nonce: 7}
}

func textOf(id foci.Version) client.VersionID { return client.VersionID(id.String()) }

func putVersion(t *testing.T, s *client.Session, key string, content []byte, o client.PutVersionOptions) (bool, error) {
	return s.PutVersion(t.Context(), name(key), bytes.NewReader(content), int64(len(content)), o)
}

func TestPutVersion(t *testing.T) {
	t.Parallel()
	small, large := []byte("small"), bytes.Repeat([]byte("large"), 1<<20)
	run := func(what string, test func(*testing.T, *client.Session)) {
		bubble.Run(t, what, func(t *testing.T) { test(t, versionedSession(t)) })
	}
	run("any order", func(t *testing.T, s *client.Session) {
		checked(putVersion(t, s, "a", small, client.PutVersionOptions{ID: pastID(2), Meta: client.Meta([]byte("m"))}))(t)
		checked(putVersion(t, s, "a", nil, client.PutVersionOptions{ID: pastID(4), DeleteMarker: true}))(t)
		native := checked(s.Put(t.Context(), name("a"), bytes.NewReader(nil), 0, client.PutOptions{}))(t)
		checked(putVersion(t, s, "a", large, client.PutVersionOptions{ID: pastID(1), Null: true}))(t)
		checked(putVersion(t, s, "a", small, client.PutVersionOptions{ID: pastID(3), Null: true}))(t)
		wantVersions(t, s, "a", native.VersionID, textOf(pastID(4)), textOf(pastID(3)), textOf(pastID(2)), client.NullVersion)
		wantContent(t, s, "a", client.GetOptions{VersionID: client.NullVersion}, large)
		wantContent(t, s, "a", client.GetOptions{At: time.Unix(0, pastID(2).Time+1)}, small)
		if checked(s.PutVersion(t.Context(), name("a"), iotest.ErrReader(errors.New("read")), int64(len(large)), client.PutVersionOptions{ID: pastID(1)}))(t) {
			t.Error("the version was stored twice")
		}
	})
	run("appended content", func(t *testing.T, s *client.Session) {
		for _, day := range []int{1, 2} {
			checked(putVersion(t, s, "b", small, client.PutVersionOptions{ID: pastID(day)}))(t)
		}
		for _, day := range []int{1, 2} {
			checked(putVersion(t, s, "b", []byte("small+"), client.PutVersionOptions{ID: pastID(day), Written: pastID(9)}))(t)
			checked(putVersion(t, s, "b", small, client.PutVersionOptions{ID: pastID(day)}))(t)
			wantContent(t, s, "b", client.GetOptions{VersionID: textOf(pastID(day))}, []byte("small+"))
		}
	})
	run("deleted IDs", func(t *testing.T, s *client.Session) {
		checked(putVersion(t, s, "c", small, client.PutVersionOptions{ID: pastID(3)}))(t)
		checked(s.RetractVersion(t.Context(), name("c"), textOf(pastID(3))))(t)
		_, err := putVersion(t, s, "c", small, client.PutVersionOptions{ID: pastID(3)})
		wantKind(t, foci.Gone, err)
		checked(putVersion(t, s, "c", small, client.PutVersionOptions{ID: pastID(2)}))(t)
		checked(putVersion(t, s, "c", small, client.PutVersionOptions{ID: pastID(4)}))(t)
		checked(s.DeleteVersion(t.Context(), name("c"), textOf(pastID(2))))(t)
		_, err = putVersion(t, s, "c", large, client.PutVersionOptions{ID: pastID(1)})
		wantKind(t, foci.Gone, err)
		wantVersions(t, s, "c", textOf(pastID(4)))
	})
	run("refusals", func(t *testing.T, s *client.Session) {
		for want, o := range map[foci.Kind]client.PutVersionOptions{
			foci.ClockAhead: {ID: foci.Version{Time: time.Now().Add(time.Hour).UnixNano(), Nonce: 1}},
			foci.Invalid:    {ID: pastID(1), Lock: client.ObjectLock{LegalHold: true}},
			foci.Corrupt:    {ID: pastID(1), Meta: func() ([]byte, error) { return nil, foci.Errorf(foci.Corrupt, "wrong checksum") }},
		} {
			_, err := putVersion(t, s, "d", small, o)
			wantKind(t, want, err)
		}
		_, err := s.PutVersion(t.Context(), foci.Name{Bucket: "plain", Key: "d"}, nil, 0, client.PutVersionOptions{ID: pastID(1)})
		wantKind(t, foci.Invalid, err)
		wantVersions(t, s, "d")
	})
	run("erasure code and encryption", func(t *testing.T, s *client.Session) { putCodedVersions(t, s, large[:1<<20]) })
	run("object lock", func(t *testing.T, s *client.Session) { putLockedVersions(t, s, large) })
	run("quota", func(t *testing.T, s *client.Session) { putVersionsOverQuota(t, s, small) })
}

// TestDelayedDeletionKeepsAnInsertedVersion sends the request of a client that was paused while it deleted the object's only version.
// Meanwhile, another client has inserted an older version.
func TestDelayedDeletionKeepsAnInsertedVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, n := newTimed(t, false), name("a")
		s := c.session()
		keepVersions(t, s, client.VersioningEnabled)
		for _, day := range []int{2, 1} {
			checked(putVersion(t, s, n.Key, []byte("content"), client.PutVersionOptions{ID: pastID(day)}))(t)
		}
		c.Layout = peer.Of(s.Client()).Layout().Layout
		for i := range c.Nodes {
			checked(0, c.send(i, c.raw(i), wire.Store{Record: record.Erasure{ID: pastID(2), AndOlder: true}.Record(foci.ObjectID(n), n)}))(t)
		}
		checked(s.DeleteVersion(t.Context(), n, textOf(pastID(2))))(t)
		wantVersions(t, s, n.Key, textOf(pastID(1)))
		wantContent(t, s, n.Key, client.GetOptions{}, []byte("content"))
	})
}

func TestPutVersionNeedsTheAdminRight(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, testcluster.Config{Tables: testcluster.Nodes(3), Change: func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) }})
		admin := c.dialWith(client.Config{Credential: credential(t, "admin,*=rw")}).Session(client.SessionOptions{})
		writer := c.dialWith(client.Config{Credential: credential(t, "*=rw")}).Session(client.SessionOptions{})
		keepVersions(t, admin, client.VersioningEnabled)
		checked(putVersion(t, admin, "a", nil, client.PutVersionOptions{ID: pastID(2)}))(t)
		for _, o := range []client.PutVersionOptions{{ID: pastID(3)}, {ID: pastID(1)}, {ID: pastID(3), DeleteMarker: true}, {ID: pastID(1), DeleteMarker: true}} {
			if _, err := putVersion(t, writer, "a", nil, o); !errors.Is(err, foci.Denied) || !strings.Contains(err.Error(), "admin") {
				t.Errorf("a writer stores %+v: got %v", o, err)
			}
		}
		wantVersions(t, admin, "a", textOf(pastID(2)))
	})
}

func putVersionsOverQuota(t *testing.T, s *client.Session, small []byte) {
	checked(0, s.Client().SetBucket(t.Context(), name("").Bucket, client.BucketSettings{Quota: &client.Quota{Bytes: 1}}))(t)
	for _, key := range []string{"a", "new"} { // a noncurrent version and a current version
		if _, err := putVersion(t, s, key, small, client.PutVersionOptions{ID: pastID(20)}); !errors.Is(err, foci.ErrQuotaExceeded) {
			t.Errorf("%s: got %v, want an exceeded quota", key, err)
		}
	}
}

func putCodedVersions(t *testing.T, s *client.Session, content []byte) {
	n, encryption := foci.Name{Bucket: "coded", Key: "a"}, client.Encryption{Key: client.DefaultKey}
	checked(0, s.Client().CreateBucket(t.Context(), n.Bucket, client.BucketOptions{Erasure: "2+1", AcceptLowerRedundancy: true}))(t)
	checked(0, s.Client().SetBucket(t.Context(), n.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled, Encryption: &encryption}))(t)
	for day, want := range [][]byte{content[:9], content, content[1:], content[:5]} {
		day = []int{3, 4, 1, 2}[day] // Both sizes are stored as current and as noncurrent versions.
		checked(s.PutVersion(t.Context(), n, bytes.NewBuffer(want), int64(len(want)), client.PutVersionOptions{ID: pastID(day)}))(t)
		r := checked(s.Get(t.Context(), n, client.GetOptions{VersionID: textOf(pastID(day))}))(t)
		if got := checked(io.ReadAll(r))(t); r.Close() != nil || !bytes.Equal(got, want) || r.Encryption != encryption {
			t.Errorf("day %d: got %d bytes with %v, want %d bytes with %v", day, len(got), r.Encryption, len(want), encryption)
		}
	}
}

func putLockedVersions(t *testing.T, s *client.Session, large []byte) {
	setting := client.BucketSettings{ObjectLock: &client.BucketLock{Mode: client.Compliance, Days: 1}}
	checked(0, s.Client().SetBucket(t.Context(), name("").Bucket, setting))(t)
	retained := client.ObjectLock{Mode: client.Compliance, RetainUntil: time.Now().Add(time.Hour).Truncate(time.Second)}
	for _, c := range []struct {
		day  int
		lock client.ObjectLock
	}{{2, retained}, {3, client.ObjectLock{}}, {1, client.ObjectLock{LegalHold: true}}} {
		for range 2 {
			checked(putVersion(t, s, "locked", large, client.PutVersionOptions{ID: pastID(c.day), Lock: c.lock}))(t)
		}
		got := checked(s.ObjectLock(t.Context(), name("locked"), textOf(pastID(c.day))))(t)
		if got.Mode != c.lock.Mode || got.LegalHold != c.lock.LegalHold || !got.RetainUntil.Equal(c.lock.RetainUntil) {
			t.Errorf("day %d: the lock is %+v, want %+v", c.day, got, c.lock)
		}
		if _, err := s.RetractVersion(t.Context(), name("locked"), textOf(pastID(c.day))); errors.Is(err, foci.ErrLocked) != (got.Mode != "" || got.LegalHold) {
			t.Errorf("day %d: the deletion returned %v", c.day, err)
		}
	}
	if _, err := putVersion(t, s, "locked", nil, client.PutVersionOptions{ID: pastID(2), Written: pastID(9)}); !errors.Is(err, foci.ErrLocked) {
		t.Errorf("replacing locked content: got %v", err)
	}
	wantContent(t, s, "locked", client.GetOptions{}, large)
}
