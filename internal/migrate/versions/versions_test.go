package versions

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const bucket = "photos"

// oldBucket writes a bucket as the gateway of release 0.3.0 did.
type oldBucket struct {
	*testing.T
	s     *client.Session
	began int64
	first *node.Node
}

func newOldBucket(t *testing.T) *oldBucket {
	t.Helper()
	c := testcluster.Start(t, testcluster.Config{})
	b := &oldBucket{T: t, first: c.Nodes[0], began: time.Now().Add(-time.Hour).UnixNano()}
	conn, err := client.Dial(t.Context(), client.Config{Network: c.Network, Remotes: c.Addrs, Logger: testcluster.Logger()})
	b.must(err)
	t.Cleanup(func() { _ = conn.Close() })
	b.s = conn.Session(client.SessionOptions{})
	b.put(reserved.Name(reserved.Marker, bucket), "", "")
	b.put(reserved.Name(reserved.Versioning, bucket), "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", "")
	return b
}

func (b *oldBucket) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func name(key string) foci.Name { return foci.Name{Bucket: bucket, Key: key} }

// id returns the ID of the version that was written in the given second.
func (b *oldBucket) id(second int) foci.Version {
	return foci.Version{Time: b.began + int64(second)*int64(time.Second), Nonce: 7}
}

func (b *oldBucket) put(n foci.Name, content, meta string) {
	b.Helper()
	_, err := b.s.Put(b.Context(), n, strings.NewReader(content), int64(len(content)), client.PutOptions{Meta: client.Meta([]byte(meta))})
	b.must(err)
}

func (b *oldBucket) current(key string, second int, content string) {
	b.put(name(key), content, fmt.Sprintf(`{"version":%q}`, b.id(second)))
}

// record writes an old record. The kind is v, n, m or z; see package oldversions.
func (b *oldBucket) record(key string, second int, kind, content string) {
	b.recordWithMeta(key, second, kind, content, "")
}

func (b *oldBucket) recordWithMeta(key string, second int, kind, content, meta string) {
	inverted := b.id(second).Bytes()
	for i := range inverted {
		inverted[i] = ^inverted[i]
	}
	b.put(upload.Record(reserved.Versions, name(key), hex.EncodeToString(inverted[:])+kind), content, meta)
}

// versions describes the versions of a key, newest first, as "second:content" or "null:content".
func (b *oldBucket) versions(key string) (all []string) {
	b.Helper()
	for v, err := range b.s.Versions(b.Context(), name(key)) {
		b.must(err)
		id, content := fmt.Sprint((v.Cursor.Time-b.began)/int64(time.Second)), []byte("marker")
		if v.ID == client.NullVersion {
			id = "null"
		}
		if !v.DeleteMarker {
			r, err := b.s.Get(b.Context(), name(key), client.GetOptions{VersionID: v.ID})
			b.must(err)
			content, err = io.ReadAll(r)
			b.must(errors.Join(err, r.Close()))
		}
		if bytes.Equal(content, []byte(large)) {
			content = []byte("large")
		}
		all = append(all, id+":"+string(content))
	}
	return all
}

var large = strings.Repeat("0123456789", 500_000)

// fill writes histories of all kinds, and returns the versions that each key must have afterwards.
func (b *oldBucket) fill() map[string][]string {
	b.current("plain", 3, "c")
	b.record("plain", 2, "v", large)
	b.record("plain", 1, "n", "a")

	b.current("alone", 1, "a")

	b.record("deleted", 2, "m", "")
	b.record("deleted", 1, "v", "a")

	b.record("removed natively", 1, "v", "a")

	b.current("restored", 2, "b")
	b.record("restored", 2, "v", "b")
	b.record("restored", 1, "v", "a")

	b.put(name("restored null"), "a", fmt.Sprintf(`{"written":%d}`, b.id(1).Time))
	b.record("restored null", 1, "n", "a")

	b.put(name("several nulls"), "c", "")
	b.record("several nulls", 2, "n", "b")
	b.record("several nulls", 1, "n", "a")

	b.current("appended", 2, large[:10])
	_, err := b.s.Append(b.Context(), name("appended"), strings.NewReader(large[10:]), int64(len(large)-10))
	b.must(err)
	return map[string][]string{
		"plain": {"3:c", "2:large", "null:a"}, "alone": {"1:a"}, "deleted": {"2:marker", "1:a"}, "removed natively": {"1:marker", "1:a"},
		"restored": {"2:b", "1:a"}, "restored null": {"null:a"}, "several nulls": {"null:c", "2:b", "1:a"}, "appended": {"2:large"},
	}
}

func (b *oldBucket) checkMigrated(want map[string][]string) {
	b.Helper()
	for key, versions := range want {
		if got := b.versions(key); !slices.Equal(got, versions) {
			b.Errorf("%s has the versions %q, want %q", key, got, versions)
		}
	}
	left, err := Migrator{b.s}.old().Any(b.Context(), bucket)
	if state := b.s.Client().Bucket(bucket); err != nil || left || state.Migrating || state.Versioning != client.VersioningEnabled {
		b.Errorf("old records left: %v, error %v, bucket %+v", left, err, state)
	}
}

func TestMigration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		want := b.fill()
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() {
			Migrator{client.Hosted(b.first.Peer()).Session(client.SessionOptions{})}.Run(ctx, b.first.ID(), testcluster.Logger())
		})
		// The client sends no request meanwhile, like a gateway that waits for the migration.
		testwait.True(t, time.Minute, "the client sees the end of the migration", func() bool {
			state := b.s.Client().Bucket(bucket)
			return state.Versioning == client.VersioningEnabled && !state.Migrating
		})
		b.checkMigrated(want)
	})
}

// TestMigrationIsInterrupted cancels the migration each time that it has removed an old record, and
// then lets several processes continue at once.
func TestMigrationIsInterrupted(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		want, m := b.fill(), Migrator{b.s}
		b.must(m.old().Begin(t.Context(), bucket))
		count := func() int {
			page, err := b.s.ListPage(t.Context(), reserved.Bucket, client.ListOptions{Prefix: reserved.Versions})
			b.must(err)
			return len(page.Items)
		}
		for left := count(); left > 4; left = count() {
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- m.Bucket(ctx, bucket) }()
			testwait.Until(t, time.Minute, "an old record is removed", func() error {
				if count() == left {
					return errors.New("none is removed yet")
				}
				return nil
			})
			cancel()
			<-ended // any error is expected
		}
		var eg errgroup.Group
		for range 3 {
			eg.Go(func() error {
				return Migrator{b.s.Client().Session(client.SessionOptions{})}.Bucket(t.Context(), bucket)
			})
		}
		b.must(eg.Wait())
		b.checkMigrated(want)
	})
}

// TestWritesDuringMigration changes keys through the Go client before their old records are imported.
func TestWritesDuringMigration(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		want, m := b.fill(), Migrator{b.s}
		b.must(m.old().Begin(t.Context(), bucket))
		added, err := b.s.Put(t.Context(), name("plain"), strings.NewReader("d"), 1, client.PutOptions{})
		b.must(err)
		b.must(m.convert(t.Context(), name("restored")))
		_, err = b.s.DeleteVersion(t.Context(), name("restored"), client.VersionID(b.id(2).String()))
		b.must(err)
		b.must(m.Bucket(t.Context(), bucket))
		if got := b.versions("plain"); len(got) != 4 || !strings.HasSuffix(got[0], ":d") {
			t.Errorf("the versions are %q, want the new one first", got)
		}
		_, err = b.s.DeleteVersion(t.Context(), name("plain"), added.VersionID)
		b.must(err)
		want["restored"] = []string{"1:a"}
		b.checkMigrated(want)
	})
}

// TestThePastIsRefusedDuringMigration reads an object as of a time whose version is not imported yet.
func TestThePastIsRefusedDuringMigration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		b.record("k", 1, "v", "a")
		b.current("k", 3, "b")
		m, at := Migrator{b.s}, time.Unix(0, b.id(2).Time)
		b.must(m.old().Begin(t.Context(), bucket))
		if _, err := b.s.Get(t.Context(), name("k"), client.GetOptions{At: at}); foci.KindOf(err) != foci.Busy {
			t.Errorf("get: %v, want Busy", err)
		}
		if page, err := b.s.ListPage(t.Context(), bucket, client.ListOptions{At: at}); foci.KindOf(err) != foci.Busy {
			t.Errorf("list: %v, %v, want Busy", page.Items, err)
		}
		b.must(m.Bucket(t.Context(), bucket))
		page, err := b.s.ListPage(t.Context(), bucket, client.ListOptions{At: at})
		if err != nil || len(page.Items) != 1 || page.Items[0].VersionID != client.VersionID(b.id(1).String()) {
			t.Errorf("after the migration: %+v, %v", page.Items, err)
		}
	})
}

// TestMigrationEndsAfterRemoval removes the bucket just before the last step of its migration.
func TestMigrationEndsAfterRemoval(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		m := Migrator{b.s}
		b.must(m.old().Begin(t.Context(), bucket))
		b.must(b.s.Client().RemoveBucket(t.Context(), bucket, client.BucketOptions{}))
		b.must(m.finish(t.Context(), bucket))
		if found, err := b.s.BucketExists(t.Context(), bucket); err != nil || found {
			t.Errorf("the removed bucket exists: %v, error %v", found, err)
		}
	})
}

func TestBadVersionHoldsUpOnlyItsKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b, ctx := newOldBucket(t), t.Context()
		want := b.fill()
		b.recordWithMeta("0-bad", 1, "v", "x", `{"tags":"`+strings.Repeat("t", foci.MaxMetaLen-len(`{"tags":""}`))+`"}`)
		m := Migrator{b.s}
		b.must(m.old().Begin(ctx, bucket))
		err := m.Bucket(ctx, bucket)
		var left []foci.Name
		for e, err := range m.old().List(ctx, bucket, "", "") {
			b.must(err)
			left = append(left, e.Record())
		}
		if len(left) != 1 || !strings.Contains(fmt.Sprint(err), fmt.Sprintf("foci rm %q", left[0])) {
			t.Fatalf("the records %v are left, and the error is %v", left, err)
		}
		_, err = b.s.Remove(ctx, left[0])
		b.must(err)
		b.must(m.Bucket(ctx, bucket))
		b.checkMigrated(want)
	})
}
