package mirrorplan

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// item is a version in a model bucket. A delete marker has no content.
type item struct {
	id      foci.Version
	content string
	stamp   *Stamp
}

// bucket models one key of a versioned Foci bucket, which can be a source and a destination.
type bucket struct {
	clock *int64
	items []item
}

func (b *bucket) add(content string, stamp *Stamp) {
	*b.clock++
	b.items = append(b.items, item{foci.Version{Time: *b.clock, Nonce: 1}, content, stamp})
}

func (b *bucket) remove(id string) {
	b.items = slices.DeleteFunc(b.items, func(it item) bool { return it.id.String() == id })
}

// String lists the contents, oldest first, with "-" for a delete marker.
func (b *bucket) String() string {
	var words []string
	for _, it := range b.items {
		if words = append(words, it.content); it.content == "" {
			words[len(words)-1] = "-"
		}
	}
	return strings.Join(words, " ")
}

func (b *bucket) current() string {
	if len(b.items) == 0 {
		return ""
	}
	return b.items[len(b.items)-1].content
}

func (b *bucket) has(content string) bool {
	return slices.ContainsFunc(b.items, func(it item) bool { return it.content == content })
}

// edit applies words: "x" puts x, "-" adds a marker, "!N" deletes the version at index N, and "<x" inserts x
// below all versions, as an import can.
func (b *bucket) edit(script string) {
	for word := range strings.FieldsSeq(script) {
		switch word[0] {
		case '-':
			b.add("", nil)
		case '!':
			b.remove(b.items[word[1]-'0'].id.String())
		case '<':
			*b.clock++
			b.items = slices.Insert(b.items, 0, item{id: foci.Version{Time: 1e6 - *b.clock%1e6, Nonce: 1}, content: word[1:]})
		default:
			b.add(word, nil)
		}
	}
}

// mirror models a mirror that performs one step at a time, so that other changes can come between.
type mirror struct {
	from, to *bucket
	key      Key
	source   []item
	steps    []Step
	// adoptedAt is the time up to which the destination's content is adopted.
	adoptedAt int64
}

func buckets(n int) (all []*bucket) {
	clock := int64(1e6)
	for range n {
		all = append(all, &bucket{clock: &clock})
	}
	return all
}

func newMirror(id uint64, from, to *bucket, deletes bool) *mirror {
	return &mirror{from: from, to: to, key: Key{Mirror: id, Delete: deletes, Versioned: true}}
}

func (m *mirror) plan() Plan {
	m.key.Source, m.key.Copies, m.source = nil, nil, slices.Clone(m.from.items)
	for _, it := range m.source {
		m.key.Source = append(m.key.Source, Version{ID: it.id, Marker: it.content == "", Sum: SumOf(it.id), Fingerprint: SumOf(it.content), Stamp: it.stamp})
	}
	for _, it := range m.to.items {
		c := Copy{ID: it.id.String(), Marker: it.content == "", Fingerprint: SumOf(it.content), Stamp: it.stamp, Adopted: it.id.Time <= m.adoptedAt}
		m.key.Copies = append(m.key.Copies, c)
	}
	return m.key.Plan()
}

// step plans or performs one step, and reports whether the mirror has work.
func (m *mirror) step() bool {
	if len(m.steps) == 0 {
		m.steps = m.plan().Steps
		return len(m.steps) > 0
	}
	s := m.steps[0]
	switch m.steps = m.steps[1:]; s.Action {
	case Mark, MarkAgain:
		m.to.add("", nil)
	case Remove:
		m.to.remove(m.key.Copies[s.Copy].ID)
	default:
		m.to.add(m.source[s.Source].content, m.key.StampFor(&m.key.Source[s.Source], s.High))
	}
	return true
}

// sync performs one whole plan, and checks that the next plan is empty.
func (m *mirror) sync(t *testing.T) {
	t.Helper()
	for m.steps = m.plan().Steps; len(m.steps) > 0; {
		m.step()
	}
	if steps := m.plan().Steps; len(steps) > 0 {
		t.Fatalf("after a sync of [%v] to [%v], the next plan has the steps %+v", m.from, m.to, steps)
	}
}

func TestHistories(t *testing.T) {
	// A bar in the source's history is a sync. A word after ">" edits the destination.
	for _, c := range []struct{ history, keeping, deleting string }{
		{"a b - c - -", "a b - c - -", "a b - c - -"},
		{"- | a | - | - | b", "- a - - b", "- a - - b"},
		{"a b | !1", "a b a", "a"},
		{"a b | !0", "a b", "b"},
		{"a - | !1", "a - a", "a"},
		{"a - b | !2", "a - b -", "a -"},
		{"a - b | !1", "a - b", "a b"},
		{"a | !0", "a -", ""},
		{"a - | !0 | !0", "a -", ""},
		{"a | !0 b", "a b", "b"},
		{"a - b - | !2", "a - b -", "a - -"},
		{"b | <a", "b a b", "b a b"},
		{"b - | <a", "b - a -", "b a -"},
		{">x |", "x", "x"},
		{">x | -", "x", "x"},
		{">x | a | !0", "x a -", "x"},
		{"a | >x | !0", "a x", "x"},
		{"a | >x >- | !0", "a x -", "x -"},
		{"a | >x | b", "a x b", "a x b"},
		{"a | >-", "a - a", "a"},
		{"a b | >!0", "b a b", "b a b"},
	} {
		for deletes, want := range map[bool]string{false: c.keeping, true: c.deleting} {
			b := buckets(2)
			m := newMirror(1, b[0], b[1], deletes)
			for word := range strings.FieldsSeq(c.history + " |") {
				switch word[0] {
				case '|':
					m.sync(t)
				case '>':
					b[1].edit(word[1:])
				default:
					b[0].edit(word)
				}
			}
			if got := b[1].String(); got != want {
				t.Errorf("%q with Delete %t: the destination has %q, want %q", c.history, deletes, got, want)
			}
		}
	}
}

// A mirror with Delete hides the adopted content that the source deletes, and comes to rest.
func TestAdoptedContentStays(t *testing.T) {
	for _, c := range []struct{ adopted, changes, want string }{
		{"a", "!0", "a -"},
		{"a b", "!0", "a b"},
		{"a b", "!1", "a b a"},
		{"a b", "!1 !0", "a b -"},
		{"a", "b !0 !0", "a -"},
		{"a", "- !0 !0", "a -"},
	} {
		b := buckets(2)
		m := newMirror(1, b[0], b[1], true)
		b[0].edit(c.adopted)
		m.sync(t)
		m.adoptedAt = *b[0].clock
		for word := range strings.FieldsSeq(c.changes) {
			b[0].edit(word)
			m.sync(t)
		}
		if got := b[1].String(); got != c.want {
			t.Errorf("%q, then %q: the destination has %q, want %q", c.adopted, c.changes, got, c.want)
		}
	}
}

// seeds is the number of runs of each random test.
const seeds = 300

// change makes a random change, and returns the new content, if any.
func change(r *rand.Rand, b *bucket, permanent bool) string {
	content := fmt.Sprint("v", *b.clock)
	switch n := r.IntN(10); {
	case n < 2:
		b.edit("-")
	case n < 5 && permanent && len(b.items) > 0:
		b.remove(b.items[r.IntN(len(b.items))].id.String())
	default:
		b.edit(content)
		return content
	}
	return ""
}

// A mirror that is interrupted at any step converges, and keeps adopted data.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(seeds) {
		r, b := rand.New(rand.NewPCG(seed, 0)), buckets(2)
		m, adopts := newMirror(1, b[0], b[1], seed%2 == 0), seed%3 == 0
		if adopts {
			b[1].edit("adopted")
		}
		for range 40 {
			before := slices.Clone(b[1].items)
			switch n := r.IntN(10); {
			case n < 3:
				change(r, b[0], true)
			case n < 4:
				m.steps = nil
			default:
				m.step()
			}
			if !m.key.Delete && len(b[1].items) < len(before) {
				t.Fatalf("seed %d: the mirror deleted a version", seed)
			}
		}
		m.sync(t)
		complete := !slices.ContainsFunc(b[0].items, func(it item) bool { return it.content != "" && !b[1].has(it.content) })
		surplus := slices.ContainsFunc(b[1].items, func(it item) bool { return it.stamp != nil && !b[0].has(it.content) })
		current := b[1].current() == b[0].current() || b[0].current() == "" && b[1].current() == "adopted"
		if !complete || !current || m.key.Delete && surplus || adopts != b[1].has("adopted") {
			t.Fatalf("seed %d: the source has [%v], and the destination has [%v]", seed, b[0], b[1])
		}
	}
}

// Mirrors in a ring come to rest, and no bucket loses content that a client wrote there.
func TestLoopsComeToRest(t *testing.T) {
	for seed := range uint64(seeds) {
		r, b := rand.New(rand.NewPCG(seed, 1)), buckets(1+int(seed%3))
		var mirrors []*mirror
		for i := range b {
			mirrors = append(mirrors, newMirror(uint64(i+1), b[i], b[(i+1)%len(b)], r.IntN(2) == 0))
		}
		written, permanent := map[string]*bucket{}, seed%2 == 0
		for range 60 {
			if at := b[r.IntN(len(b))]; r.IntN(5) > 0 {
				mirrors[r.IntN(len(b))].step()
			} else if content := change(r, at, permanent); content != "" {
				written[content] = at
			}
			if permanent {
				clear(written)
			}
		}
		busy := func(m *mirror) bool { return len(m.steps) > 0 || len(m.plan().Steps) > 0 }
		for steps := 0; slices.ContainsFunc(mirrors, busy); steps++ {
			if mirrors[r.IntN(len(b))].step(); steps > 2000 {
				t.Fatalf("seed %d: the mirrors do not come to rest: %v", seed, b)
			}
		}
		for content := range written {
			if slices.ContainsFunc(b, func(at *bucket) bool { return !at.has(content) }) {
				t.Fatalf("seed %d: a bucket lacks %s: %v", seed, content, b)
			}
		}
	}
}

// A client restores a deleted object from the destination, with the stamp in its metadata.
func TestRestoredVersionIsCopied(t *testing.T) {
	b := buckets(2)
	m := newMirror(1, b[0], b[1], true)
	b[0].edit("a")
	m.sync(t)
	b[0].edit("!0")
	b[0].add("a", b[1].items[0].stamp)
	m.sync(t)
	if b[1].String() != "a" {
		t.Fatalf("the destination has [%v], want [a]", b[1])
	}
	// A mirror between Foci clusters brings the copy back under the copy's ID.
	b[0].items = append(b[0].items, b[1].items[0])
	if p := m.plan(); len(p.Steps) > 0 || p.Looped {
		t.Errorf("the plan for a version that a loop has brought back is %+v", p)
	}
}

func TestUnversionedDestination(t *testing.T) {
	v := Version{ID: foci.Version{Time: 2, Nonce: 1}, Sum: SumOf("new"), Fingerprint: SumOf("new")}
	k := Key{Mirror: 1, Delete: true}
	old := Copy{ID: NullID, Stamp: k.StampFor(&Version{ID: foci.Version{Time: 1, Nonce: 1}}, foci.Version{})}
	foreign, equal := Copy{ID: NullID, Fingerprint: SumOf("other")}, Copy{ID: NullID, Fingerprint: v.Fingerprint}
	for name, c := range map[string]struct {
		source []Version
		copy   Copy
		want   Plan
	}{
		"replaces its own copy":      {[]Version{v}, old, Plan{Steps: []Step{{Action: Put, High: v.ID}}}},
		"deletes its own copy":       {nil, old, Plan{Steps: []Step{{Action: Remove}}, Kept: []int{0}}},
		"never replaces other data":  {[]Version{v}, foreign, Plan{Foreign: []int{0}, Blocked: true}},
		"never deletes other data":   {nil, foreign, Plan{Foreign: []int{0}}},
		"accepts equal adopted data": {[]Version{v}, equal, Plan{Pairs: []Pair{{Upstream: true}}}},
	} {
		k.Source, k.Copies = c.source, []Copy{c.copy}
		if got := k.Plan(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestStampBelongsToOneObject(t *testing.T) {
	var s Stamp
	s.Seal("key", 5, "-2")
	if !s.Describes("key", 5, "abc-2") || !s.Describes("key", 5, "") {
		t.Error("the stamp does not describe its own object")
	}
	if s.Describes("other", 5, "abc-2") || s.Describes("key", 6, "abc-2") || s.Describes("key", 5, "abc") {
		t.Error("the stamp describes another object")
	}
}

// sampleStamp pins the stored format.
const sampleStamp = "AQAAAAAAAAABAAAAAAAAAAJOBavWkRuBzAAAAAAAAAADAAAAAAAAAAQAAAAAAAAABQAAAAAAAAAG_Muw532kgrc7txKAaaGDoAAAAAAAAAAHAAAAAAAAAAg"

func TestStampFormat(t *testing.T) {
	s := &Stamp{Path: []uint64{7, 8}, Version: foci.Version{Time: 1, Nonce: 2}, Sum: SumOf("a", 1), High: foci.Version{Time: 3, Nonce: 4}}
	s.Origin = Origin{foci.Version{Time: 5, Nonce: 6}, Fingerprint(5, "e")}
	s.Seal("key", 5, "e")
	if s.String() != sampleStamp || !reflect.DeepEqual(ParseStamp(sampleStamp), s) {
		t.Errorf("the stamp is encoded as %s, want %s", s, sampleStamp)
	}
}

func FuzzParseStamp(f *testing.F) {
	f.Add(sampleStamp)
	f.Fuzz(func(t *testing.T, text string) {
		if s := ParseStamp(text); s != nil && (len(s.Path) == 0 || !reflect.DeepEqual(ParseStamp(s.String()), s)) {
			t.Errorf("%q was parsed as %+v", text, s)
		}
	})
}
