package client_test

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func appended(t *testing.T, s *client.Session, key, content string) foci.Version {
	t.Helper()
	r, err := s.Append(t.Context(), name(key), strings.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	return r.Version
}

func voided(t *testing.T, s *client.Session, key string, v foci.Version) foci.Version {
	t.Helper()
	by, err := s.Void(t.Context(), name(key), v)
	if err != nil {
		t.Fatal(err)
	}
	return by
}

// missing fails unless there is no content as of a version.
func missing(t *testing.T, s *client.Session, key string, v foci.Version) {
	t.Helper()
	if _, err := s.Get(t.Context(), name(key), client.GetOptions{Version: v}); !errors.Is(err, foci.NotFound) {
		t.Errorf("content as of %v: %v, want NotFound", v, err)
	}
}

// told is an object's history in words; versions are called by names.
func told(t *testing.T, s *client.Session, key string, names map[foci.Version]string) string {
	t.Helper()
	var lines []string
	for e, err := range s.History(t.Context(), name(key)) {
		if err != nil {
			t.Fatal(err)
		}
		line := e.Op.String()
		if e.Void {
			line += " gone"
		}
		if e.Voids != nil {
			line += " of " + names[*e.Voids]
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, ", ")
}

// TestVoid: a put goes with its appends, and what was before it becomes current; an
// older version goes alone.
func TestVoid(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		p1 := put(t, s, "k", []byte("one")).Version
		p2 := put(t, s, "k", []byte("two")).Version
		a := appended(t, s, "k", "more")

		r := voided(t, s, "k", p2)
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "one" {
			t.Fatalf("got %q", got)
		}
		info, err := s.Stat(t.Context(), name("k"))
		if err != nil || info.Version != r || info.Size != 3 || info.Appends != 0 {
			t.Fatalf("stat %+v, %v, want version %v", info, err, r)
		}
		missing(t, s, "k", p2)
		missing(t, s, "k", a)
		if got := get(t, s, "k", client.GetOptions{Version: p1}); string(got) != "one" {
			t.Fatalf("the version that was restored: %q", got)
		}
		if again := voided(t, s, "k", p2); again != r {
			t.Errorf("voided again by %v, want %v", again, r)
		}

		w := voided(t, s, "k", p1)
		missing(t, s, "k", p1)
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "one" {
			t.Fatalf("after the void of an older version: %q", got)
		}
		if info, err := s.Stat(t.Context(), name("k")); err != nil || info.Version != r {
			t.Errorf("stat %+v, %v, want version %v", info, err, r)
		}
		if again := voided(t, s, "k", p1); again != w {
			t.Errorf("voided again by %v, want %v", again, w)
		}
		x := voided(t, s, "k", r)
		if _, err := s.Get(t.Context(), name("k"), client.GetOptions{}); !errors.Is(err, foci.NotFound) {
			t.Fatalf("nothing is left: %v", err)
		}

		names := map[foci.Version]string{p1: "p1", p2: "p2", r: "r"}
		if got := told(t, s, "k", names); got != "put gone, put gone, append gone, restore gone of p2, void of p1, retract of r" {
			t.Errorf("history: %s", got)
		}
		for _, v := range []foci.Version{{Time: 1, Nonce: 1}, w} {
			if _, err := s.Void(t.Context(), name("k"), v); !errors.Is(err, foci.NotFound) {
				t.Errorf("void of %v: %v, want NotFound", v, err)
			}
		}
		if got := put(t, s, "k", []byte("new")).Version; !x.Less(got) {
			t.Errorf("a put at %v after %v", got, x)
		}
	})
}

// TestVoidOfAppends: the last one takes itself away, one in the middle its version alone.
func TestVoidOfAppends(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		_, err := s.Put(t.Context(), name("k"), strings.NewReader("a"), 1, client.PutOptions{Meta: client.Meta([]byte("meta"))})
		if err != nil {
			t.Fatal(err)
		}
		b, c := appended(t, s, "k", "b"), appended(t, s, "k", "c")
		voided(t, s, "k", b)
		missing(t, s, "k", b)
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "abc" {
			t.Fatalf("got %q", got)
		}
		if got := get(t, s, "k", client.GetOptions{Version: c}); string(got) != "abc" {
			t.Fatalf("as of the last append: %q", got)
		}
		if got := get(t, s, "k", client.GetOptions{Offset: 1, Length: 2}); string(got) != "bc" {
			t.Fatalf("a range: %q", got)
		}
		d := appended(t, s, "k", "d")
		voided(t, s, "k", d)
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "abc" {
			t.Fatalf("without the last append: %q", got)
		}
		o, err := s.Get(t.Context(), name("k"), client.GetOptions{})
		if err != nil || string(o.Meta) != "meta" {
			t.Fatalf("metadata %q, %v", o.Meta, err)
		}
		_ = o.Close()
		info, err := s.Stat(t.Context(), name("k"))
		if err != nil || string(info.Meta) != "meta" || info.Appends != 0 {
			t.Errorf("stat %+v, %v", info, err)
		}
	})
}

// TestVoidOfLargeContent: a manifest record is stored again, and its chunks are those of before.
func TestVoidOfLargeContent(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		content := random(9<<20+5, 3)
		p1 := put(t, s, "k", content).Version
		p2 := put(t, s, "k", random(5<<20, 4)).Version
		voided(t, s, "k", p2)
		missing(t, s, "k", p2)
		if got := get(t, s, "k", client.GetOptions{}); !bytes.Equal(got, content) {
			t.Fatalf("%d bytes, want %d", len(got), len(content))
		}
		voided(t, s, "k", p1)
		if got := get(t, s, "k", client.GetOptions{}); !bytes.Equal(got, content) {
			t.Fatalf("%d bytes after the void of the version restored, want %d", len(got), len(content))
		}

		a := appended(t, s, "k", "small")
		b := appended(t, s, "k", "other")
		if _, err := s.Void(t.Context(), name("k"), b); !errors.Is(err, foci.TooLarge) {
			t.Fatalf("to join chunks and bytes: %v, want TooLarge", err)
		}
		if got := get(t, s, "k", client.GetOptions{Version: a}); len(got) != len(content)+5 {
			t.Fatalf("%d bytes", len(got))
		}
	})
}

// TestMetadataOfWhatIsRestored: it is that of the put, however the object is read.
func TestMetadataOfWhatIsRestored(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		for key, size := range map[string]int{"small": 1, "long": 1 << 20} {
			_, err := s.Put(t.Context(), name(key), bytes.NewReader(random(size, 1)), int64(size), client.PutOptions{Meta: client.Meta([]byte("meta"))})
			if err != nil {
				t.Fatal(err)
			}
			voided(t, s, key, put(t, s, key, []byte("two")).Version)
			o, err := s.Open(t.Context(), name(key), client.OpenOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if got := o.Info().Meta; string(got) != "meta" {
				t.Errorf("%s: opened with metadata %q", key, got)
			}
			_ = o.Close()
			r, err := s.Get(t.Context(), name(key), client.GetOptions{})
			if err != nil || string(r.Meta) != "meta" {
				t.Fatalf("%s: got with metadata %q, %v", key, r.Meta, err)
			}
			_ = r.Close()
		}
	})
}

// TestReclaimedIsAskedOnce: to read the log again does not bring back what is reclaimed.
func TestReclaimedIsAskedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cl := newClusterWith(t, 3, func(_ int, c *node.Config) { c.HistoryAge = -1 }).dialWith(client.Config{})
		s := cl.Session(client.SessionOptions{})
		p1 := put(t, s, "k", []byte("one")).Version
		put(t, s, "k", []byte("two"))
		time.Sleep(time.Second)
		id := foci.TraceID(0x1234).Note()
		if _, err := s.Get(client.WithTrace(t.Context(), id), name("k"), client.GetOptions{Version: p1}); !errors.Is(err, foci.Gone) {
			t.Fatalf("%v, want Gone", err)
		}
		steps, err := peer.Trace(t.Context(), cl, id)
		if err != nil {
			t.Fatal(err)
		}
		fetches := 0
		for _, step := range steps {
			if strings.HasPrefix(step.What, "attempt 1 of fetch") {
				fetches++
			}
		}
		if fetches == 0 || fetches > 12 { // of each group, and as many for read repair, each perhaps twice
			t.Errorf("%d fetches, want those of one reading", fetches)
		}
	})
}

// TestVoidIsInItsTurn: a void follows the puts of its session.
func TestVoidIsInItsTurn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		p1 := put(t, s, "k", []byte("one")).Version
		f := s.PutAsync(t.Context(), name("k"), strings.NewReader("two"), 3, client.PutOptions{}, nil)
		voided(t, s, "k", p1)
		if _, err := f.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "two" {
			t.Fatalf("got %q", got)
		}
		missing(t, s, "k", p1)
	})
}

// TestVoidWithAGroupDown: no read finds the version, whichever groups it asks.
func TestVoidWithAGroupDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{})
		p1 := put(t, s, "k", []byte("one")).Version
		put(t, s, "k", []byte("two"))
		c.stop(2)
		voided(t, s, "k", p1)
		put(t, s, "k", []byte("three"))
		c.start(2)
		for range 10 {
			missing(t, s, "k", p1)
		}
	})
}

// TestVoidAsHistoryIsRead: of a history of two pages, the second one has a void that was
// not there when the reading began.
func TestVoidAsHistoryIsRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cl := newCluster(t, 1).dialWith(client.Config{})
		s := cl.Session(client.SessionOptions{})
		p1 := put(t, s, "k", []byte("one")).Version
		put(t, s, "k", []byte("two"))
		var all sync.WaitGroup
		for range 64 {
			all.Go(func() {
				s := cl.Session(client.SessionOptions{})
				for range wire.MaxFetchEntries / 64 {
					if _, err := s.Append(t.Context(), name("k"), strings.NewReader("a"), 1); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
		var by foci.Version
		for e, err := range s.History(t.Context(), name("k")) {
			if err != nil {
				t.Fatal(err)
			}
			if by.IsZero() {
				by = voided(t, s, "k", p1)
			}
			if e.Version == by && (e.Voids == nil || *e.Voids != p1) {
				t.Errorf("a void of %v, want %v", e.Voids, p1)
			}
		}
	})
}

// TestVoidOfOldContent: what takes the place of old content has the time of that. So the
// version is below the history that is kept at once, and still is void, not reclaimed.
func TestVoidOfOldContent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newClusterWith(t, 3, func(_ int, c *node.Config) { c.HistoryAge = -1 }).dial(client.SessionOptions{})
		v := put(t, s, "k", []byte("one")).Version
		by := voided(t, s, "k", v)
		if again := voided(t, s, "k", v); again != by {
			t.Errorf("voided again by %v, want %v", again, by)
		}
		missing(t, s, "k", v)
	})
}
