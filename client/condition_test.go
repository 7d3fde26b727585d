package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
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

func putIf(t *testing.T, s *client.Session, key, text string, o client.PutOptions) (foci.Version, error) {
	t.Helper()
	r, err := s.Put(t.Context(), name(key), strings.NewReader(text), int64(len(text)), o)
	return r.Version, err
}

// TestConditions: a put with a condition is made if that is met, whatever changes of other
// kinds came before.
func TestConditions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		refused := func(what string, o client.PutOptions) {
			t.Helper()
			if _, err := putIf(t, s, "k", "never", o); foci.KindOf(err) != foci.PreconditionFailed {
				t.Fatalf("%s: %v", what, err)
			}
		}
		for _, at := range []int64{5, time.Now().Add(time.Hour).UnixNano(), foci.MaxTime - 1} {
			refused("a version of nothing", client.PutOptions{IfVersion: foci.Version{Time: at, Nonce: 5}})
		}
		one, err := putIf(t, s, "k", "one", client.PutOptions{IfAbsent: true, Meta: client.Meta([]byte("mine"))})
		if err != nil {
			t.Fatal(err)
		}
		refused("it is there", client.PutOptions{IfAbsent: true})
		info, err := s.Stat(t.Context(), name("k"))
		if err != nil || info.Version != one || string(info.Meta) != "mine" || info.Size != 3 {
			t.Fatalf("%+v, %v, want version %v", info, err, one)
		}
		two, err := putIf(t, s, "k", "two", client.PutOptions{IfVersion: one})
		if err != nil {
			t.Fatal(err)
		}
		refused("an earlier version", client.PutOptions{IfVersion: one})
		refused("the last version of all", client.PutOptions{IfVersion: foci.Version{Time: foci.MaxTime - 1, Nonce: 1<<64 - 1}})
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "two" {
			t.Fatalf("%q", got)
		}
		if _, err := appendTo(t.Context(), s, "k", " and more"); err != nil {
			t.Fatal(err)
		}
		refused("it has an append", client.PutOptions{IfVersion: two})
		three, err := putIf(t, s, "k", "three", client.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
		big := bytes.Repeat([]byte("0123456789abcdef"), foci.MaxPayload/16+1)
		if _, err := s.Put(t.Context(), name("k"), bytes.NewReader(big), int64(len(big)), client.PutOptions{IfVersion: three}); err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); !bytes.Equal(got, big) {
			t.Fatalf("%d bytes, want %d", len(got), len(big))
		}
		if _, err := s.Remove(t.Context(), name("k")); err != nil {
			t.Fatal(err)
		}
		if _, err := putIf(t, s, "k", "again", client.PutOptions{IfAbsent: true}); err != nil {
			t.Fatal(err)
		}
		if _, err := putIf(t, s, "k", "x", client.PutOptions{IfAbsent: true, IfVersion: one}); !errors.Is(err, foci.Invalid) {
			t.Fatalf("two conditions: %v", err)
		}
	})
}

// TestConditionsOfOthers: appends and removals have conditions as puts have, and the errors say
// which version is there. After an append under a condition the object is of one version again.
func TestConditionsOfOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		add := func(text string, c client.Condition) (foci.Version, error) {
			r, err := s.AppendIf(t.Context(), name("k"), strings.NewReader(text), int64(len(text)), c)
			return r.Version, err
		}
		refused := func(what string, err error, want foci.Found) {
			t.Helper()
			var found foci.Found
			if foci.KindOf(err) != foci.PreconditionFailed || !errors.As(err, &found) || found != want {
				t.Fatalf("%s: %v, found %+v, want %+v", what, err, found, want)
			}
		}
		_, err := add("x", client.Condition{IfVersion: foci.Version{Time: 5, Nonce: 5}})
		refused("an append to nothing", err, foci.Found{})
		_, err = s.RemoveIf(t.Context(), name("k"), client.Condition{IfVersion: foci.Version{Time: 5, Nonce: 5}})
		refused("a removal of nothing", err, foci.Found{})
		one, err := add("one", client.Condition{IfAbsent: true})
		if err != nil {
			t.Fatal(err)
		}
		_, err = add("x", client.Condition{IfAbsent: true})
		refused("it is there", err, foci.Found{Version: one})
		two, err := add(" two", client.Condition{IfVersion: one})
		if err != nil {
			t.Fatal(err)
		}
		three, err := add(" three", client.Condition{IfVersion: two})
		if err != nil {
			t.Fatal(err)
		}
		if got := get(t, s, "k", client.GetOptions{}); string(got) != "one two three" {
			t.Fatalf("%q", got)
		}
		_, err = s.RemoveIf(t.Context(), name("k"), client.Condition{IfVersion: two})
		refused("an earlier version", err, foci.Found{Version: three})
		plain, err := appendTo(t.Context(), s, "k", " more")
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.RemoveIf(t.Context(), name("k"), client.Condition{IfVersion: three})
		refused("it has an append", err, foci.Found{Version: plain.Version, Appends: true})
		four, err := putIf(t, s, "k", "four", client.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.RemoveIf(t.Context(), name("k"), client.Condition{IfVersion: four}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Stat(t.Context(), name("k")); foci.KindOf(err) != foci.NotFound {
			t.Fatalf("after its removal: %v", err)
		}
		if _, err := s.RemoveIf(t.Context(), name("k"), client.Condition{IfAbsent: true}); foci.KindOf(err) != foci.Invalid {
			t.Fatalf("a removal of what is absent: %v", err)
		}
	})
}

// TestConditionsOfUploads: an upload in parts that was refused may be completed under another
// condition. Completing it again is no second write.
func TestConditionsOfUploads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		old := put(t, s, "k", []byte("old"))
		u := beginUpload(t, s, "k")
		content := random(5<<20, 1)
		parts := []client.Part{putPart(t, u, 1, content)}
		for _, o := range []client.PutOptions{{IfAbsent: true}, {IfVersion: foci.Version{Time: 5, Nonce: 5}}} {
			if _, err := u.Complete(t.Context(), parts, o); foci.KindOf(err) != foci.PreconditionFailed {
				t.Fatalf("%+v: %v", o, err)
			}
		}
		first, err := u.Complete(t.Context(), parts, client.PutOptions{IfVersion: old.Version})
		if err != nil {
			t.Fatal(err)
		}
		if again, err := u.Complete(t.Context(), parts, client.PutOptions{IfVersion: old.Version}); err != nil || again != first {
			t.Errorf("%+v, %v, want %+v", again, err, first)
		}
		if got := get(t, s, "k", client.GetOptions{}); !bytes.Equal(got, content) {
			t.Errorf("%d bytes", len(got))
		}
	})
}

// TestRefusedChunksAreFreed: the condition of a large object is judged at its manifest record, and the chunks
// of one that fails take no space.
func TestRefusedChunksAreFreed(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(_ int, cfg *node.Config) {
			cfg.HistoryAge, cfg.HistoryVersions, cfg.SegmentBytes = time.Millisecond, 1, 1<<20
		})
		conn := c.dialWith(client.Config{})
		s := conn.Session(client.SessionOptions{})
		const size = twoChunks
		put(t, s, "k", random(size, 1))
		for _, o := range []client.PutOptions{{IfAbsent: true}, {IfVersion: foci.Version{Time: 1}}} {
			if _, err := s.Put(t.Context(), name("k"), bytes.NewReader(random(size, 2)), size, o); foci.KindOf(err) != foci.PreconditionFailed {
				t.Fatal(err)
			}
		}
		soon(t, "only what is named takes space", func() bool {
			all, err := topology.Compactions(t.Context(), conn, true)
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range all {
				if n.Is == nil || (*n.Is)[0].Log > size+size/4 {
					return false
				}
			}
			return true
		})
		if got := get(t, s, "k", client.GetOptions{}); !bytes.Equal(got, random(size, 1)) {
			t.Error("the content has changed")
		}
	})
}

// TestCounter: callers that read a number and put the next one under the condition that it
// has not changed lose none, while a node restarts, and while the numbers move to another.
func TestCounter(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	t.Run("restart", func(t *testing.T) {
		t.Parallel()
		bubble.Test(t, func(t *testing.T) {
			c := newClusterWith(t, 3, withSlowSyncs)
			count(t, c, 1, func() {
				time.Sleep(100 * time.Millisecond)
				c.stop(1)
				time.Sleep(100 * time.Millisecond)
				c.start(1)
			})
		})
	})
	t.Run("move", func(t *testing.T) {
		t.Parallel()
		bubble.Test(t, func(t *testing.T) {
			c := newManual(t, 4, 3, withSlowSyncs)
			count(t, c, 8, func() {
				c.change(&layout.Change{Remove: []foci.BackendID{c.Layout.Backends[0].ID}})
			})
		})
	})
	t.Run("move the only replica", func(t *testing.T) {
		t.Parallel()
		bubble.Test(t, func(t *testing.T) {
			c := newManual(t, 2, 1, withSlowSyncs)
			count(t, c, 8, func() {
				c.change(&layout.Change{Remove: []foci.BackendID{c.Layout.Backends[0].ID}})
			})
		})
	})
}

// count has callers count on some keys while something happens to the cluster.
func count(t *testing.T, c *cluster, keys int, meanwhile func()) {
	const callers = 4
	least := testmain.Size(8, 15)
	first := c.dial(client.SessionOptions{})
	key := func(i int) string { return fmt.Sprint("n", i%keys) }
	for i := range keys {
		putPlain(t, first, key(i), "0")
	}
	var counted, unknown atomic.Int64
	var over atomic.Bool
	var wg sync.WaitGroup
	for i := range callers {
		s := c.dial(client.SessionOptions{})
		wg.Go(func() {
			for mine := 0; mine < least || !over.Load(); {
				time.Sleep(20 * time.Millisecond) // The callers wake up together, and the clock advances in between.
				err := increment(t, s, key(i+mine))
				switch foci.KindOf(err) {
				case foci.PreconditionFailed, foci.Busy, foci.NoQuorum:
					continue
				case foci.OutcomeUnknown:
					unknown.Add(1)
				default:
					if err != nil {
						t.Error(err)
						return
					}
					counted.Add(1)
				}
				mine++
			}
		})
	}
	meanwhile()
	if counted.Load() == 0 {
		t.Error("no caller has counted during the event")
	}
	over.Store(true)
	wg.Wait()
	sum := int64(0)
	for i := range keys {
		n, err := strconv.ParseInt(string(get(t, first, key(i), client.GetOptions{})), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += n
	}
	if sum < counted.Load() || sum > counted.Load()+unknown.Load() {
		t.Fatalf("%d: %d were counted, and %d may have been", sum, counted.Load(), unknown.Load())
	}
	t.Logf("%d counted, %d unknown", counted.Load(), unknown.Load())
}

func putPlain(t *testing.T, s *client.Session, key, text string) {
	t.Helper()
	if _, err := putIf(t, s, key, text, client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
}

// increment reads a number and puts the next one, if it has not changed.
func increment(t *testing.T, s *client.Session, key string) error {
	r, err := s.Get(t.Context(), name(key), client.GetOptions{})
	if err != nil {
		return err
	}
	var text bytes.Buffer
	_, err = text.ReadFrom(r)
	n, bad := strconv.Atoi(text.String())
	if err = errors.Join(err, bad, r.Close()); err != nil {
		return err
	}
	_, err = putIf(t, s, key, fmt.Sprint(n+1), client.PutOptions{IfVersion: r.Version})
	return err
}
