package importer

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	second     = int64(time.Second)
	testOrigin = origin("old/bucket 1")
)

func testPlanner() *planner {
	return &planner{origin: testOrigin, now: 1000 * second, margin: 2 * second}
}

// copyOf returns what Foci holds after a step.
func copyOf(s *step) held {
	return held{
		cursor: s.newID, written: s.time, changed: max(s.newID.Time, s.time), etag: s.etag, marker: s.marker,
		fingerprint: uint32(s.newID.Nonce >> 32), ours: true,
	}
}

func foreignWrite(at int64) held {
	return held{cursor: foci.Version{Time: at, Nonce: 1}, written: at, changed: at, etag: "foreign"}
}

func sortHeld(have []held) {
	slices.SortFunc(have, func(a, b held) int { return a.cursor.Compare(b.cursor) })
}

// Runs with failures, over a source with equal and decreasing times that loses versions in between, end with each
// version copied once and in the source's order.
func TestRunsKeepTheOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var source []entry
		var have []held
		clock, count := 100*second, 0
		for run := range 5 {
			for range rapid.IntRange(0, 4).Draw(t, "writes") {
				clock += rapid.Int64Range(-1, 1).Draw(t, "step") * second
				count++
				source = append(source, entry{id: fmt.Sprint(count), etag: fmt.Sprint(count), time: clock, marker: rapid.Bool().Draw(t, "marker")})
			}
			if len(source) > 0 && rapid.Bool().Draw(t, "delete") {
				i := rapid.IntRange(0, len(source)-1).Draw(t, "index")
				source = slices.Delete(source, i, i+1)
			}
			for _, s := range testPlanner().versions("key", source, slices.Clone(have), 0).steps {
				if s.copy == nil && s.newID.IsZero() {
					t.Fatalf("version %s has no place", s.id)
				}
				if s.copy == nil && (run == 4 || rapid.Bool().Draw(t, "succeeds")) {
					have = append(have, copyOf(&s))
				}
			}
			sortHeld(have)
		}
		pl := testPlanner().versions("key", source, have, 0)
		for i, s := range pl.steps {
			if s.copy == nil || s.copy.etag != s.etag || i > 0 && !pl.steps[i-1].copy.cursor.Less(s.copy.cursor) {
				t.Fatalf("version %s is missing or out of order: %+v", s.id, have)
			}
		}
		if len(pl.steps)+len(pl.leftovers) != len(have) {
			t.Fatalf("a version was copied twice: %+v", have)
		}
	})
}

func TestWritesInFociStayCurrent(t *testing.T) {
	write := foreignWrite(500 * second)
	for _, c := range []struct {
		name      string
		at        int64
		overwrite bool
		hidden    bool
	}{
		{"the source is older", 400 * second, false, false},
		{"the times are too close to compare", 501 * second, false, false},
		{"the source is newer", 503 * second, false, true},
		{"overwrite", 400 * second, true, true},
	} {
		p := testPlanner()
		p.overwrite = c.overwrite
		source := []entry{{id: "1", time: c.at, etag: "source"}}
		pl := p.versions("key", source, []held{write}, 0)
		if hidden := write.cursor.Less(pl.steps[0].newID); hidden != c.hidden || (pl.newer == nil) != c.hidden || pl.steps[0].newID.IsZero() {
			t.Errorf("%s: the new ID is %v, and the newer write is %v", c.name, pl.steps[0].newID, pl.newer)
		}
		have := []held{write, copyOf(&pl.steps[0])}
		if sortHeld(have); p.versions("key", source, have, 0).steps[0].copy == nil {
			t.Errorf("%s: the next run copies the version again", c.name)
		}
		if replaced := p.object(&source[0], &write) == copyObject; replaced != c.hidden {
			t.Errorf("%s: an unversioned object is replaced: %t", c.name, replaced)
		}
	}
}

func TestAnAppendToACopyStaysCurrent(t *testing.T) {
	source := []entry{{id: "1", time: 100 * second}, {id: "2", time: 200 * second}}
	h := copyOf(&testPlanner().versions("key", source, nil, 0).steps[0])
	h.ours, h.extended, h.written, h.changed = false, true, 300*second, 300*second
	if pl := testPlanner().versions("key", source, []held{h}, 0); pl.steps[0].copy == nil || !pl.steps[1].newID.IsZero() {
		t.Errorf("the steps are %+v", pl.steps)
	}
}

func TestStampsIdentifyTheOrigin(t *testing.T) {
	id := testPlanner().id("key", second, &entry{id: "1"})
	marker := client.ObjectVersion{Key: "key", Cursor: id, DeleteMarker: true}
	if !testOrigin.heldVersion("bucket", &marker).ours || origin("another").heldVersion("bucket", &marker).ours {
		t.Error("the stamp does not identify its origin")
	}
}

func TestOldestFirst(t *testing.T) {
	// Each word is an ID with a time. "m" begins a delete marker, and "!" ends the latest version.
	for listed, want := range map[string]string{
		"c1! b1 a1":     "a b c",
		"c1! b5 a3":     "a b c",
		"c3! m2 a1":     "a m c",
		"c3 a1 m4! n2":  "a n c m",
		"c3! a1 m2":     "a m c",
		"a1 m1!":        "a m",
		"c3! b2 b2 a1":  "a b c",
		"m5! m5! b2 a1": "a b m",
	} {
		var entries []entry
		for w := range strings.FieldsSeq(listed) {
			entries = append(entries, entry{id: w[:1], time: int64(w[1]), marker: w[0] >= 'm', latest: len(w) == 3})
		}
		var got []string
		for _, e := range oldestFirst(entries) {
			got = append(got, e.id)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", listed, got, want)
		}
	}
}

// listingOf yields one version for each word, and an error for "!".
func listingOf[T any](keys string, version T) iter.Seq2[group[T], error] {
	return grouped(func(yield func(keyed[T], error) bool) {
		for key := range strings.FieldsSeq(keys) {
			var err error
			if key == "!" {
				err = errChanged
			}
			if !yield(keyed[T]{key, version}, err) {
				return
			}
		}
	})
}

func TestJoin(t *testing.T) {
	for _, c := range []struct{ source, inFoci, want string }{
		{"a c c", "b c d", "a:1/0 b:0/1 c:2/1 d:0/1"},
		{"c a", "a c", "a:0/1 c:1/1 a:1/0?"},
		{"a b !", "a b c", "a:1/1 error"}, // The keys after a failed listing do not count as deleted.
		{"a b c", "a b !", "a:1/1 error"}, // The keys after a failed listing do not count as new.
	} {
		var got []string
		err := join(listingOf(c.source, entry{}), listingOf(c.inFoci, held{ours: true}), func(k *keySync) error {
			got = append(got, fmt.Sprintf("%s:%d/%d", k.key, len(k.listed), len(k.have))+map[bool]string{true: "?"}[k.stale])
			return nil
		})
		if err != nil {
			got = append(got, "error")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q with %q: got %v, want %s", c.source, c.inFoci, got, c.want)
		}
	}
}

func TestCompareLocks(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	lock := func(mode client.RetentionMode, hours time.Duration) client.ObjectLock {
		return client.ObjectLock{Mode: mode, RetainUntil: now.Add(hours * time.Hour)}
	}
	const governance, compliance = client.Governance, client.Compliance
	for i, c := range []struct {
		have, want         client.ObjectLock
		changes, overwrite bool // These fields say whether the lock changes without and with --overwrite.
	}{
		{client.ObjectLock{}, lock(compliance, 1), true, true},
		{lock(governance, 1), lock(compliance, 1), true, true},
		{lock(compliance, 1), lock(compliance, 1), false, false},
		{lock(governance, 2), lock(governance, 1), false, true},
		{lock(governance, 2), client.ObjectLock{}, false, true},
		{lock(compliance, 1), lock(governance, 2), false, false},
		{lock(compliance, -1), client.ObjectLock{}, true, true},
		{client.ObjectLock{HoldReleased: true}, client.ObjectLock{LegalHold: true}, true, true},
		{client.ObjectLock{LegalHold: true}, client.ObjectLock{HoldReleased: true}, false, true},
	} {
		for overwrite, want := range map[bool]bool{false: c.changes, true: c.overwrite} {
			got := compareLocks(c.have, c.want, overwrite, now)
			if changes := got.hold || got.retention; changes != want || (got.kept != "") != (!changes && c.have != c.want) {
				t.Errorf("case %d, overwrite %t: got %+v", i, overwrite, got)
			}
		}
	}
}

func FuzzLabel(f *testing.F) {
	f.Add(label(1<<63, "a=1"))
	f.Fuzz(func(t *testing.T, text string) {
		stamp, _, ok := parseLabel(text)
		if again, tags, valid := parseLabel(label(stamp, text)); ok && (!valid || again != stamp || tags != hash32(text)) {
			t.Errorf("the stamp of %q does not survive a round trip", text)
		}
	})
}
