package mirrorplan

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// failover models a mirror whose destination has taken over.
type failover struct {
	*mirror
	arrived  int64
	recorded map[foci.Version]bool // recorded has the IDs of the fetched versions, and of their copies.
}

// tick lets so much time pass that a store's whole seconds order the changes.
func (m *mirror) tick() { *m.from.clock += int64(2 * time.Second) }

func failOver(m *mirror) *failover {
	m.tick()
	f := &failover{mirror: m, arrived: *m.from.clock, recorded: map[foci.Version]bool{}}
	m.tick()
	return f
}

// restore makes a version of the destination current again, as a client's copy request does.
func (f *failover) restore(i int) {
	if it := f.to.items[i]; f.recorded[it.id] {
		f.to.add(it.content, nil)
	} else {
		f.to.add(it.content, it.stamp)
	}
}

func (f *failover) state() *Failback {
	pairs := f.plan().Pairs
	s := &Failback{Revives: !f.key.Delete, Arrived: f.arrived, Now: *f.from.clock}
	for _, it := range f.from.items {
		s.Source = append(s.Source, Local{ID: it.id, Marker: it.content == "", Written: it.id.Time, Arrived: it.id.Time < f.arrived || f.recorded[it.id]})
	}
	for i, it := range f.to.items {
		c := Remote{Marker: it.content == "", Holds: -1, Written: it.id.Time}
		if it.stamp != nil {
			c.Own, c.High = true, it.stamp.High
		}
		if at := slices.IndexFunc(pairs, func(p Pair) bool { return p.Copy == i }); at >= 0 {
			c.Holds = pairs[at].Source
		}
		for j, v := range f.from.items {
			if v.id.Nonce == uint64(it.id.Time) {
				c.Holds, c.Own = j, false
			}
		}
		s.Copies = append(s.Copies, c)
	}
	return s
}

// failBack performs one plan, and checks that the next plan is empty.
func (f *failover) failBack(t *testing.T) {
	t.Helper()
	f.tick()
	s := f.state()
	plan := s.Plan()
	for _, fetch := range plan.Fetches {
		copied, high := &f.to.items[fetch.Copy], foci.Version{}
		id := foci.Version{Time: fetch.ID.Time, Nonce: uint64(copied.id.Time)}
		f.from.items = append(f.from.items, item{id: id, content: copied.content})
		f.recorded[id], f.recorded[copied.id] = true, true
		for _, below := range f.to.items[:fetch.Copy] {
			if below.stamp != nil {
				high = foci.Later(high, below.stamp.High)
			}
		}
		if copied.content != "" {
			copied.stamp = f.key.StampFor(&Version{ID: id, Sum: SumOf(id)}, high)
		}
	}
	for _, j := range plan.Drops {
		f.from.remove(s.Source[j].ID.String())
	}
	slices.SortFunc(f.from.items, func(a, b item) int { return a.id.Compare(b.id) })
	f.tick()
	if next := f.state().Plan(); len(next.Fetches)+len(next.Drops) > 0 {
		t.Fatalf("after a failback from [%v] to [%v], the next plan is %+v", f.to, f.from, next)
	}
}

func TestFailbackHistories(t *testing.T) {
	// The source is mirrored without deletions, and a bar is a sync. The words after ">" edit the destination, where "^N"
	// restores the version at index N. The words after "=" edit the source, and never arrive.
	for history, want := range map[string]string{
		"a b |":             "a b",
		"a | >x >- >y":      "a x - y",
		"a - | >!1":         "a",
		"a b | >!0":         "b",
		"a b | >!1":         "a",
		"a - b | >!1":       "a b",
		"a - | >!0 >!0":     "",
		"a b | >^0":         "a b a",
		"a | >- >^0":        "a - a",
		"a | >x >^0 >!0":    "x a",
		"a b | !1 |":        "a",
		"a | !0 |":          "",
		"a - | !1 |":        "a",
		"a | !0 | >!1":      "a",
		"a b | !1 | >!2":    "a b",
		"a | =b >x":         "a b x",
		"a | >x =b":         "a x b",
		"a | =b":            "a b",
		"a | =- >x":         "a - x",
		"a | =b =- =c >-":   "a b - c -",
		"a - | !1 | - | >x": "a - x",
	} {
		b := buckets(2)
		m := newMirror(1, b[0], b[1], false)
		var f *failover
		for word := range strings.FieldsSeq(history) {
			if f == nil && strings.ContainsAny(word, ">=") {
				f = failOver(m)
			}
			m.tick()
			switch {
			case word == "|":
				m.sync(t)
			case strings.HasPrefix(word, ">^"):
				f.restore(int(word[2] - '0'))
			case word[0] == '>':
				b[1].edit(word[1:])
			default:
				b[0].edit(strings.TrimPrefix(word, "="))
			}
		}
		if f == nil {
			f = failOver(m)
		}
		f.failBack(t)
		if got := b[0].String(); got != want {
			t.Errorf("%q: the source has %q, want %q", history, got, want)
		}
	}
}

// Every change at the destination comes back, and the resumed mirror copies nothing again.
func TestRandomFailbacks(t *testing.T) {
	for seed := range uint64(seeds) {
		r, b := rand.New(rand.NewPCG(seed, 2)), buckets(2)
		m := newMirror(1, b[0], b[1], seed%2 == 0)
		for range r.IntN(10) {
			m.tick()
			change(r, b[0], true)
			m.sync(t)
		}
		f := failOver(m)
		var written []string
		for range 3 {
			for range r.IntN(5) {
				m.tick()
				if n := len(b[1].items); n > 0 && r.IntN(5) == 0 {
					f.restore(r.IntN(n))
				} else {
					written = append(written, change(r, b[1], true))
				}
			}
			f.failBack(t)
			missing := slices.ContainsFunc(written, func(content string) bool { return content != "" && b[1].has(content) && !b[0].has(content) })
			surplus := slices.ContainsFunc(b[0].items, func(it item) bool { return it.content != "" && !b[1].has(it.content) })
			if missing || surplus || b[0].current() != b[1].current() {
				t.Fatalf("seed %d: the source has [%v], and the destination has [%v]", seed, b[0], b[1])
			}
		}
		if slices.ContainsFunc(m.plan().Steps, func(s Step) bool { return s.Action == Put || s.Action == PutAgain }) {
			t.Fatalf("seed %d: the mirror from [%v] to [%v] copies content again", seed, b[0], b[1])
		}
	}
}

func TestFailbackOfCurrentVersions(t *testing.T) {
	arrived, unsent := []Local{{Written: 5, Arrived: true}}, []Local{{Written: 5}}
	own, older, newer := []Remote{{Holds: -1, Own: true}}, []Remote{{Holds: -1, Written: 4}}, []Remote{{Holds: -1, Written: 6}}
	fetch, later := FailbackPlan{Fetches: []Fetch{{}}}, []Local{{Written: int64(time.Minute), Arrived: true}}
	for name, c := range map[string]struct {
		state Failback
		want  FailbackPlan
	}{
		"a restored object":            {Failback{Source: []Local{{Written: 5, Restored: true}}, Copies: []Remote{{Holds: -1, Own: true}}}, fetch},
		"a new object":                 {Failback{Copies: older}, fetch},
		"a replaced object":            {Failback{Source: arrived, Copies: newer}, fetch},
		"an older object":              {Failback{Source: arrived, Copies: older}, FailbackPlan{Fetches: fetch.Fetches, Reverts: true}},
		"a deleted object":             {Failback{Source: arrived}, FailbackPlan{Drops: []int{0}}},
		"an unchanged object":          {Failback{Source: unsent, Copies: []Remote{{Own: true}}}, FailbackPlan{Pairs: []Pair{{}}}},
		"an object that was not sent":  {Failback{Source: unsent}, FailbackPlan{Unsent: true}},
		"a write that was not sent":    {Failback{Source: unsent, Copies: own, Overwrite: true}, FailbackPlan{Unsent: true}},
		"a kept copy":                  {Failback{Copies: own}, FailbackPlan{}},
		"an uncovered copy":            {Failback{Copies: own, Revives: true}, fetch},
		"a later write there":          {Failback{Source: unsent, Copies: newer}, fetch},
		"a later write here":           {Failback{Source: unsent, Copies: older}, FailbackPlan{Conflict: true}},
		"a store that was rolled back": {Failback{Source: later, Copies: own}, FailbackPlan{Fetches: fetch.Fetches, Reverts: true}},
		"an uncovered older copy":      {Failback{Source: later, Copies: own, Revives: true}, FailbackPlan{Fetches: fetch.Fetches, Reverts: true}},
		"a resolved conflict":          {Failback{Source: unsent, Copies: older, Overwrite: true}, fetch},
	} {
		if got := c.state.PlanCurrent(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// MinIO stores no second delete marker, and a mirror leaves out encrypted versions. Neither gap is a deletion.
func TestFailbackKeepsMarkersThatMayNotHaveArrived(t *testing.T) {
	content, marker := Local{Arrived: true}, Local{Marker: true, Arrived: true}
	for name, f := range map[string]Failback{
		"second marker":   {Source: []Local{content, marker, marker}, Copies: []Remote{{Own: true}, {Marker: true, Holds: -1}}},
		"skipped content": {Source: []Local{{}, marker}},
	} {
		if p := f.Plan(); len(p.Drops)+len(p.Fetches) > 0 {
			t.Errorf("%s: the plan is %+v", name, p)
		}
	}
}
