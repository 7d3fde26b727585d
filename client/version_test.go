package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func keepVersions(t *testing.T, s *client.Session, state client.Versioning) {
	t.Helper()
	if state == client.VersioningEnabled { // The bucket must exist.
		put(t, s, "seed", nil)
		defer func() { checked(s.DeleteVersion(t.Context(), name("seed"), client.NullVersion))(t) }()
	}
	if err := s.Client().SetBucket(t.Context(), name("").Bucket, client.BucketSettings{Versioning: state}); err != nil {
		t.Fatal(err)
	}
}

func versionedSession(t *testing.T) *client.Session {
	t.Helper()
	s := newCluster(t, 3).dial(client.SessionOptions{})
	keepVersions(t, s, client.VersioningEnabled)
	return s
}

// checked returns a function that fails the test on an error, and otherwise returns the value.
func checked[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func wantKind(t *testing.T, want foci.Kind, err error) {
	t.Helper()
	if err == nil || foci.KindOf(err) != want {
		t.Fatalf("got %v, want an error of kind %v", err, want)
	}
}

func wantContent(t *testing.T, s *client.Session, key string, o client.GetOptions, want []byte) {
	t.Helper()
	if got := get(t, s, key, o); !bytes.Equal(got, want) {
		t.Fatalf("%s with %+v: got %d bytes %.20q, want %d bytes %.20q", key, o, len(got), got, len(want), want)
	}
}

func wantVersions(t *testing.T, s *client.Session, key string, want ...client.VersionID) {
	t.Helper()
	var got []client.VersionID
	for v, err := range s.Versions(t.Context(), name(key)) {
		if err != nil || v.Latest != (len(got) == 0) {
			t.Fatalf("version %d: %+v, %v", len(got), v, err)
		}
		got = append(got, v.ID)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s has versions %v, want %v", key, got, want)
	}
}

func TestVersionsAreKeptAndDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx, n := versionedSession(t), t.Context(), name("k")
		contents := [][]byte{[]byte("small"), random(100<<10, 1), random(foci.MaxPayload, 2), random(foci.MaxPayload+1, 3), nil}
		var ids []client.VersionID
		for _, b := range contents {
			ids = slices.Insert(ids, 0, put(t, s, "k", b).VersionID)
		}
		pooled := random(200<<10, 4)
		contents = append(contents, pooled)
		ids = slices.Insert(ids, 0, checked(s.PutAsync(ctx, n, io.MultiReader(bytes.NewReader(pooled)), int64(len(pooled)), client.PutOptions{}, nil).Result())(t).VersionID)
		marker := checked(s.Delete(ctx, n, client.Condition{}))(t).VersionID
		wantVersions(t, s, "k", append([]client.VersionID{marker}, ids...)...)
		for i, b := range contents {
			id := ids[len(ids)-1-i]
			wantContent(t, s, "k", client.GetOptions{VersionID: id}, b)
			wantContent(t, s, "k", client.GetOptions{Version: checked(foci.ParseVersion(string(id)))(t)}, b)
			o := checked(s.Open(ctx, n, client.OpenOptions{VersionID: id}))(t)
			if got := checked(io.ReadAll(o.Range(int64(len(b)/2), -1)))(t); o.Info().VersionID != id || !bytes.Equal(got, b[len(b)/2:]) {
				t.Fatalf("open %s: %+v", id, o.Info())
			}
			_ = o.Close()
		}
		for _, err := range []error{
			failed(s.Stat(ctx, n)), failed(s.Get(ctx, n, client.GetOptions{})), failed(s.Open(ctx, n, client.OpenOptions{VersionID: marker})),
			failed(s.GetAsync(ctx, n, client.GetOptions{}, nil).Result()),
		} {
			var cause client.DeleteMarker
			if wantKind(t, foci.NotFound, err); !errors.As(err, &cause) || cause.ID != marker {
				t.Fatalf("the cause of %v is %+v", err, cause)
			}
		}
		var history []client.VersionID
		for e, err := range s.History(ctx, n) {
			history = slices.Insert(history, 0, client.VersionID(checked(e, err)(t).Version.String()))
		}
		wantVersions(t, s, "k", history...)

		checked(s.Delete(ctx, n, client.Condition{}))(t)
		if v := checked(s.Undelete(ctx, n))(t); v.ID != ids[0] || !v.Latest {
			t.Fatalf("undeleted %+v", v)
		}
		if info := checked(s.Stat(ctx, n))(t); info.VersionID != ids[0] || info.Written.String() != string(ids[0]) || info.Version == info.Written {
			t.Fatalf("after undelete: %+v", info)
		}
		checked(s.Void(ctx, n, checked(foci.ParseVersion(string(ids[1])))(t)))(t)
		checked(s.DeleteVersion(ctx, n, ids[0]))(t)
		wantContent(t, s, "k", client.GetOptions{}, contents[3])
		wantKind(t, foci.NotFound, failed(s.Get(ctx, n, client.GetOptions{VersionID: ids[1]})))
		wantKind(t, foci.NotFound, failed(s.DeleteVersion(ctx, n, ids[1])))
		for _, id := range ids[2:] {
			checked(s.DeleteVersion(ctx, n, id))(t)
		}
		wantVersions(t, s, "k")
		wantKind(t, foci.NotFound, failed(s.Undelete(ctx, n)))
		wantKind(t, foci.Invalid, failed(s.DeleteVersion(ctx, n, "")))
		wantKind(t, foci.Invalid, failed(s.Get(ctx, n, client.GetOptions{VersionID: "x"})))
		wantKind(t, foci.Invalid, failed(s.Get(ctx, n, client.GetOptions{VersionID: ids[0], At: time.Now()})))
	})
}

func TestNullVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx, n := newCluster(t, 3).dial(client.SessionOptions{}), t.Context(), name("k")
		if r := put(t, s, "k", []byte("gone")); r.VersionID != "" {
			t.Fatalf("an unversioned put has the ID %s", r.VersionID)
		}
		old := client.VersionID(checked(s.StatVersion(ctx, n, client.NullVersion))(t).Cursor.String())
		appended(t, s, "k", "+")
		checked(s.SetMeta(ctx, n, "", func([]byte) ([]byte, error) { return []byte("m"), nil }))(t)
		wantContent(t, s, "k", client.GetOptions{VersionID: client.NullVersion}, []byte("gone+"))
		wantKind(t, foci.NotFound, failed(s.DeleteVersion(ctx, n, old)))
		if v := checked(s.DeleteVersion(ctx, n, client.NullVersion))(t); string(v.Meta) != "m" {
			t.Fatalf("deleted %+v", v)
		}
		wantVersions(t, s, "k")

		put(t, s, "k", []byte("plain"))
		keepVersions(t, s, client.VersioningEnabled)
		wantVersions(t, s, "k", client.NullVersion)
		id := put(t, s, "k", []byte("kept")).VersionID
		wantContent(t, s, "k", client.GetOptions{VersionID: client.NullVersion}, []byte("plain"))
		keepVersions(t, s, client.VersioningSuspended)
		if r := put(t, s, "k", []byte("suspended")); r.VersionID != client.NullVersion {
			t.Fatalf("a suspended put has the ID %s", r.VersionID)
		}
		wantVersions(t, s, "k", client.NullVersion, id)
	})
}

// TestLargeUnversionedContentBecomesAVersion covers content that does not fit into one record when
// versioning is enabled.
func TestLargeUnversionedContentBecomesAVersion(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 3).dial(client.SessionOptions{}), t.Context()
		large := random(foci.MaxPayload+1, 1)
		want := append(slices.Clone(large), "tail"...)
		for _, key := range []string{"put", "append", "meta"} {
			put(t, s, key, large)
			appended(t, s, key, "tail")
		}
		keepVersions(t, s, client.VersioningEnabled)
		id := checked(s.PutAsync(ctx, name("put"), strings.NewReader("new"), 3, client.PutOptions{}, nil).Result())(t).VersionID
		wantVersions(t, s, "put", id, client.NullVersion)
		wantContent(t, s, "put", client.GetOptions{VersionID: client.NullVersion}, want)
		appended(t, s, "append", "!")
		wantVersions(t, s, "append", client.NullVersion)
		wantContent(t, s, "append", client.GetOptions{}, append(slices.Clone(want), '!'))
		checked(s.SetMeta(ctx, name("meta"), "", func([]byte) ([]byte, error) { return []byte("m"), nil }))(t)
		wantContent(t, s, "meta", client.GetOptions{}, want)
	})
}

func TestAppendsToAVersion(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, ctx, n := c.dial(client.SessionOptions{}), t.Context(), name("k")
		keepVersions(t, s, client.VersioningEnabled)
		want := []byte("first")
		id := checked(s.Put(ctx, n, bytes.NewReader(want), 5, client.PutOptions{Meta: client.Meta([]byte("m"))}))(t).VersionID
		for i, size := range []int{10, foci.MaxPayload - 1, 10, foci.MaxPayload + 1, 20 << 10, 0} {
			b := random(size, uint64(i))
			want = append(want, b...)
			if r := checked(s.Append(ctx, n, bytes.NewReader(b), int64(size)))(t); r.VersionID != id || r.Size != int64(size) {
				t.Fatalf("append %d: %+v", i, r)
			}
			wantContent(t, s, "k", client.GetOptions{}, want)
		}
		info := checked(s.Stat(ctx, n))(t)
		checked(s.AppendIf(ctx, n, strings.NewReader("x"), 1, client.Condition{IfVersion: info.Version}))(t)
		wantKind(t, foci.PreconditionFailed, failed(s.AppendIf(ctx, n, strings.NewReader("y"), 1, client.Condition{IfVersion: info.Version})))
		var appending sync.WaitGroup
		for range 3 {
			other := s.Client().Session(client.SessionOptions{})
			appending.Go(func() {
				for range 3 {
					if _, err := other.Append(ctx, n, strings.NewReader("x"), 1); err != nil {
						t.Error(err)
					}
				}
			})
		}
		appending.Wait()
		wantContent(t, s, "k", client.GetOptions{}, append(want, "xxxxxxxxxx"...))
		wantVersions(t, s, "k", id)
		if string(info.Meta) != "m" {
			t.Errorf("the metadata is %q", info.Meta)
		}
	})
}

func TestSetMetaAddsNoVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := versionedSession(t), t.Context()
		older, newer := put(t, s, "k", []byte("1")), put(t, s, "k", []byte("2"))
		for _, id := range []client.VersionID{older.VersionID, ""} {
			checked(s.SetMeta(ctx, name("k"), id, func(old []byte) ([]byte, error) { return append(old, "m"+id...), nil }))(t)
			if v := checked(s.StatVersion(ctx, name("k"), id))(t); string(v.Meta) != "m"+string(id) {
				t.Fatalf("version %q: %+v", id, v)
			}
		}
		wantVersions(t, s, "k", newer.VersionID, older.VersionID)
		for _, meta := range []bool{false, true} {
			it := checked(s.ListPage(ctx, name("").Bucket, client.ListOptions{Meta: meta}))(t).Items[0]
			if it.VersionID != newer.VersionID || it.Written != newer.Version || it.Modified.UnixNano() != newer.Version.Time || (string(it.Meta) == "m") != meta {
				t.Errorf("with Meta %v: %+v", meta, it)
			}
		}
		refusal := errors.New("refused")
		if _, err := s.SetMeta(ctx, name("k"), "", func([]byte) ([]byte, error) { return nil, refusal }); !errors.Is(err, refusal) {
			t.Errorf("got %v, want the callback's error", err)
		}
	})
}

// TestRepeatedCompleteAddsOneVersion cancels Complete at each of its disk syncs, and repeats it.
func TestRepeatedCompleteAddsOneVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var onSync atomic.Pointer[func()]
		s := newClusterWith(t, 1, func(_ int, cfg *node.Config) {
			cfg.FS = beforeLogSync(func() {
				if f := onSync.Load(); f != nil {
					(*f)()
				}
			})
		}).dial(client.SessionOptions{})
		keepVersions(t, s, client.VersioningEnabled)
		unknown := 0
		for nth := range int32(3) {
			key := string('a' + nth)
			u := checked(s.Upload(name(key)))(t)
			checked(u.Part(t.Context(), 1, strings.NewReader("part"), 4))(t)
			ctx, cancel := context.WithCancel(t.Context())
			returned := make(chan struct{})
			var syncs atomic.Int32
			interrupt := func() {
				if syncs.Add(1) == nth+1 {
					cancel()
					<-returned
				}
			}
			onSync.Store(&interrupt)
			if _, err := u.Complete(ctx, nil, client.PutOptions{}); err != nil && foci.KindOf(err) == foci.OutcomeUnknown {
				unknown++
			}
			close(returned)
			cancel()
			wantVersions(t, s, key, checked(u.Complete(t.Context(), nil, client.PutOptions{}))(t).VersionID)
		}
		if unknown == 0 {
			t.Error("no completion had an unknown outcome")
		}
	})
}

// TestWritesWithAnOldLayout uses clients that have not yet heard that versioning is enabled.
func TestWritesWithAnOldLayout(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s, appender, remover := c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{}), c.dial(client.SessionOptions{})
		large := random(foci.MaxPayload+1, 1)
		put(t, s, "k", large)
		keepVersions(t, s, client.VersioningEnabled)
		appended(t, appender, "k", "!")
		wantVersions(t, s, "k", checked(remover.Delete(t.Context(), name("k"), client.Condition{}))(t).VersionID, client.NullVersion)
		wantContent(t, s, "k", client.GetOptions{VersionID: client.NullVersion}, append(large, '!'))
	})
}

func TestUpdatesAddVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := versionedSession(t)
		var ids []client.VersionID
		for range 3 {
			r := checked(s.Update(t.Context(), name("k"), client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) { return append(old, 'x'), nil }))(t)
			ids = slices.Insert(ids, 0, r.VersionID)
		}
		wantVersions(t, s, "k", ids...)
		wantContent(t, s, "k", client.GetOptions{VersionID: ids[1]}, []byte("xx"))
	})
}

func FuzzParseVersionID(f *testing.F) {
	f.Add("null")
	f.Add(foci.Version{Time: 1, Nonce: 2}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if id, err := client.ParseVersionID(text); err == nil && string(id) != text {
			t.Fatalf("%q was parsed as %q", text, id)
		}
	})
}
