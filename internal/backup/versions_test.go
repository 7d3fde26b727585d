package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// versionsOf returns every version of a bucket with a digest of its content, in listing order.
func versionsOf(t *testing.T, s *client.Session, bucket string) (all []string) {
	t.Helper()
	for v, err := range s.ListVersions(t.Context(), bucket, client.ListVersionsOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		var content []byte
		if !v.DeleteMarker {
			r, err := s.Get(t.Context(), foci.Name{Bucket: bucket, Key: v.Key}, client.GetOptions{VersionID: v.ID})
			if err != nil {
				t.Fatal(v.Key, v.ID, err)
			}
			content, err = io.ReadAll(r)
			if err := errors.Join(err, r.Close()); err != nil {
				t.Fatal(v.Key, v.ID, err)
			}
		}
		all = append(all, fmt.Sprintf("%s %s latest=%v marker=%v meta=%q %x", v.Key, v.ID, v.Latest, v.DeleteMarker, v.Meta, record.ContentHash(0, false, nil, content)))
	}
	return all
}

func check[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// sharedContent is the content of the object that fillVersions copies.
var sharedContent = random(testmain.Size(100<<10, 5<<20), 1)

// fillVersions stores versions of all kinds, and returns their number.
func fillVersions(t *testing.T, c *client.Client) int {
	t.Helper()
	ctx, s := t.Context(), c.Session(client.SessionOptions{})
	result, version := check[client.Result](t), check[client.ObjectVersion](t)
	put(t, s, key("null"), []byte("before versioning"))
	if err := c.SetBucket(ctx, "books", client.BucketSettings{Versioning: client.VersioningEnabled, Quota: &client.Quota{Bytes: 1 << 30}}); err != nil {
		t.Fatal(err)
	}
	put(t, s, key("null"), []byte("after"))
	var ids []client.VersionID
	for i := range 80 { // more than one response holds
		ids = append(ids, put(t, s, key("many"), fmt.Appendf(nil, "version %d", i)).VersionID)
	}
	for _, i := range []int{0, 40, 79} {
		version(s.DeleteVersion(ctx, key("many"), ids[i]))
	}
	version(s.SetMeta(ctx, key("many"), ids[7], func([]byte) ([]byte, error) { return []byte("tagged"), nil }))
	putChunked(t, s, key("large"), sharedContent)
	for _, name := range []string{"copy/1", "copy/2"} {
		if r := result(s.Copy(ctx, key("%s", name), key("large"), client.CopyOptions{})); !r.Shared {
			t.Fatal("the copy does not share its chunks")
		}
	}
	result(s.Delete(ctx, key("large"), client.Condition{}))
	return 2 + 77 + 2 + 2
}

func TestRestoreKeepsVersionsAndCopies(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, usualNodes)
		count := fillVersions(t, from)
		want := versionsOf(t, from.Session(client.SessionOptions{}), "books")
		if len(want) != count {
			t.Fatalf("%d versions, want %d", len(want), count)
		}
		dir := t.TempDir()
		check[Report](t)(Save(t.Context(), from, dir, Options{}))
		_, to := start(t, 3)
		check[Report](t)(Restore(t.Context(), to, dir, Options{}))
		s := to.Session(client.SessionOptions{})
		if got := versionsOf(t, s, "books"); !slices.Equal(got, want) {
			t.Fatalf("restored %q, want %q", got, want)
		}
		if b := to.Bucket("books"); b.Versioning != client.VersioningEnabled || b.Quota == nil || b.Quota.Bytes != 1<<30 {
			t.Fatalf("the restored bucket is %+v", b)
		}

		// The claims were rebuilt, so one copy keeps the chunks when all other names are gone.
		for v, err := range s.ListVersions(t.Context(), "books", client.ListVersionsOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			if v.Key == "large" || v.Key == "copy/1" {
				check[client.ObjectVersion](t)(s.DeleteVersion(t.Context(), key("%s", v.Key), v.ID))
			}
		}
		r := check[*client.Reader](t)(s.Get(t.Context(), key("copy/2"), client.GetOptions{}))
		defer r.Close()
		if got := check[[]byte](t)(io.ReadAll(r)); !bytes.Equal(got, sharedContent) {
			t.Fatal("the remaining copy has other content")
		}
	})
}

// chain builds the records of a versioned object whose versions have the given times.
func chain(times ...int64) (ids []foci.Version, records []record.Record) {
	var prev foci.Version
	for _, at := range times {
		id := foci.Version{Time: at, Nonce: 1}
		h := record.VersionHeader{ID: id, Written: id, Prev: prev, PrevID: prev}
		records = append(records, record.Record{Entry: record.Entry{Op: record.OpVersion, Version: id}, Meta: h.Append(new(record.Lineage).Append(nil))})
		ids, prev = append(ids, id), id
	}
	return ids, records
}

func TestRestoreFindsUnfinishedChanges(t *testing.T) {
	t.Parallel()
	ids, r := chain(10, 20, 30)
	erase := func(i int, andOlder bool) record.Record {
		return record.Erasure{ID: ids[i], AndOlder: andOlder}.Record(foci.ID{}, foci.Name{})
	}
	cases := map[string]struct {
		log           []record.Record
		doubtful      []foci.Version
		currentErased bool
	}{
		"complete":                  {log: r},
		"deleted before the backup": {log: []record.Record{r[0], erase(1, false), r[2]}},
		"deleted with all older":    {log: []record.Record{erase(1, true), r[2]}},
		"deleted during the backup": {log: []record.Record{r[0], r[2]}, doubtful: ids[1:2]},
		"current version erased":    {log: []record.Record{r[0], r[1], erase(2, false), r[2]}, currentErased: true},
	}
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		c, log := cases[name], versionedLog{}
		for i := range c.log {
			if !log.add(&c.log[i]) {
				t.Errorf("%s: record %d is left out", name, i)
			}
		}
		if doubtful, erased := log.unfinished(); !slices.Equal(doubtful, c.doubtful) || erased != c.currentErased {
			t.Errorf("%s: doubtful %v and current erased %v, want %v and %v", name, doubtful, erased, c.doubtful, c.currentErased)
		}
		if stray := (record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 40}}}); log.add(&stray) {
			t.Errorf("%s: an unversioned put above the versions is restored", name)
		}
	}
}
