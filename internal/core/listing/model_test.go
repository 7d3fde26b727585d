package listing_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// world is a cluster of groups with backends, and what has been acknowledged.
type world struct {
	groups [][]*replica
	rule   *ring.Quorum
	down   []foci.BackendID // down lists the backends that the client knows to be down.
	waited time.Duration    // waited is the time that listings have spent waiting for silent backends.
	time   int64
	there  map[string]bool // by the newest write; false = removed
	ever   map[string]bool // was there at some time of the present listing
	moved  map[string]bool // was written during the present listing
}

func newWorld(t *rapid.T) *world {
	w := &world{there: map[string]bool{}}
	var weights [][]float64
	for range rapid.SampledFrom([]int{1, 2, 3, 3, 5}).Draw(t, "groups") {
		var backends []*replica
		old := rapid.IntRange(0, 4).Draw(t, "build") == 0
		for range rapid.IntRange(1, 3).Draw(t, "backends") {
			backends = append(backends, &replica{
				old:   old,
				limit: rapid.IntRange(0, 3).Draw(t, "limit"), rows: rapid.IntRange(0, 4).Draw(t, "rows"),
			})
		}
		w.groups, weights = append(w.groups, backends), append(weights, equal(len(backends)))
	}
	w.rule = ruleOf(weights...)
	return w
}

// owner returns the index of the backend that stores a key in a group. The tests list the bucket with the empty name.
func (w *world) owner(g int, key string) int {
	o, _ := w.rule.Ring.Owner(foci.Group(g+1), foci.ObjectID(foci.Name{Key: key}))
	return int(o.Backend[1])
}

func (w *world) quorum() int { return len(w.groups)/2 + 1 }

// some are the groups of one write or page.
func (w *world) some(t *rapid.T, least int) []int {
	all := make([]int, len(w.groups))
	for i := range all {
		all[i] = i
	}
	all = rapid.Permutation(all).Draw(t, "groups")
	return all[:rapid.IntRange(least, len(all)).Draw(t, "acknowledgements")]
}

// write is an acknowledged put or remove.
func (w *world) write(t *rapid.T, key string, op record.Op) {
	w.time++
	for _, g := range w.some(t, w.quorum()) {
		w.groups[g][w.owner(g, key)].hold(key, op, w.time)
	}
	w.there[key] = op == record.OpPut
	if w.moved != nil {
		w.moved[key] = true
		w.ever[key] = w.ever[key] || w.there[key]
	}
}

// state is what a read of a quorum finds.
func (w *world) state(key string) (v record.ReplicaState) {
	for _, g := range w.groups {
		for _, r := range g {
			if k, ok := r.keys[key]; ok && v.Newest.Less(k.ReplicaState.Newest) {
				v = k.ReplicaState
			}
		}
	}
	return v
}

// page fetches a page from the groups in a random order, while backends of a minority of the groups may fail.
func (w *world) page(t *rapid.T, walk *listing.Walk, q *wire.List) {
	q.Limit = min(q.Limit, rapid.SampledFrom([]uint32{wire.MaxListed, 1, 2, 6}).Draw(t, "page"))
	w.rule.Groups = rapid.Permutation(w.rule.Groups).Draw(t, "order")
	healthy := w.some(t, w.quorum())
	for g, backends := range w.groups {
		for _, r := range backends {
			r.dead = !slices.Contains(healthy, g) && rapid.Bool().Draw(t, "dead")
			r.silent = !slices.Contains(healthy, g) && rapid.Bool().Draw(t, "silent")
		}
	}
	if err := w.fetch(t, walk, q, new(cost)); err != nil {
		t.Fatal(err)
	}
}

var (
	letters = []string{"a", "b", "/", "//", "é", "\x7f", "\U0010ffff"}
	text    = rapid.Custom(func(t *rapid.T) string {
		return strings.Join(rapid.SliceOfN(rapid.SampledFrom(letters), 0, 4).Draw(t, "letters"), "")
	})
)

// few are keys of which several have a prefix in common.
var few = []string{"a/1", "a/2", "a/3", "a/3/1", "a", "b/1", "b/2", "b", "c//", "//", "/a"}

// change is one write of a random key.
func (w *world) change(t *rapid.T) {
	key := rapid.SampledFrom(few).Draw(t, "key")
	if rapid.IntRange(0, 4).Draw(t, "other") == 0 {
		key = text.Draw(t, "key")
	}
	if key != "" {
		w.write(t, key, rapid.SampledFrom([]record.Op{record.OpPut, record.OpPut, record.OpRemove}).Draw(t, "op"))
	}
}

// walk lists, with a few writes between the steps.
func (w *world) walk(t *rapid.T, o listing.Options, writes int) (items []listing.Item) {
	w.moved, w.ever = map[string]bool{}, maps.Clone(w.there)
	walk := listing.New(o)
	for range 10_000 {
		step := walk.Next()
		if writes > 0 && rapid.Bool().Draw(t, "writes") {
			writes--
			w.change(t)
		}
		switch {
		case step.Ask != nil:
			w.page(t, walk, step.Ask)
		case len(step.Read) > 0:
			if len(step.Read) > listing.MaxReads {
				t.Fatalf("%d keys to read at once", len(step.Read))
			}
			for _, k := range step.Read {
				walk.Found(k, w.state(k))
			}
		case len(step.Items) > 0:
			items = append(items, step.Items...)
		case step.Done:
			return items
		default:
			t.Fatal("a step that does nothing")
		}
	}
	t.Fatal("the listing does not end")
	return nil
}

// itemOf is the item of a key in a listing; "" if it is not in it.
func itemOf(key string, o *listing.Options) string {
	if !strings.HasPrefix(key, o.Prefix) || key <= o.After {
		return ""
	}
	if p, ok := listing.CommonPrefix(key, o.Prefix, o.Delimiter); ok {
		if p == o.After {
			return ""
		}
		return p + "*"
	}
	return key
}

// itemsOf are the items of those keys that are there.
func itemsOf(keys map[string]bool, o *listing.Options) (items []string) {
	for k, there := range keys {
		if i := itemOf(k, o); i != "" && (there || o.Removed) {
			items = append(items, i)
		}
	}
	order := func(k string) string { return strings.TrimSuffix(k, "*") }
	slices.SortFunc(items, func(a, b string) int { return strings.Compare(order(a), order(b)) })
	return slices.Compact(items)
}

// TestModel: a listing of any quorum of groups, each with another part of the writes
// and of another build, shows exactly what is there, and of what is written meanwhile
// nothing that was never there.
func TestModel(t *testing.T) { rapid.Check(t, checkListing) }

// checkListing compares one listing with what was acknowledged.
func checkListing(t *rapid.T) {
	w := newWorld(t)
	for range rapid.SampledFrom([]int{5, 20, 40}).Draw(t, "writes") {
		w.change(t)
	}
	o := listing.Options{
		Delimiter: rapid.SampledFrom([]string{"", "/", "/", "a", "//"}).Draw(t, "delimiter"),
		Removed:   rapid.Bool().Draw(t, "removed"), Limit: rapid.IntRange(0, 5).Draw(t, "most"),
	}
	if rapid.Bool().Draw(t, "part") {
		o.Prefix, o.After = text.Draw(t, "prefix"), text.Draw(t, "after")
	}
	before := maps.Clone(w.there)
	writes := rapid.SampledFrom([]int{0, 0, 0, 5}).Draw(t, "meanwhile")
	var got []string
	items := w.walk(t, o, writes)
	for _, it := range items {
		if !it.Prefix && it.Tag.Content != wire.Untagged && !it.Tag.Describes(&it.ReplicaState) {
			t.Fatalf("%q has a tag of other content", it.Key)
		}
		if !it.Prefix && len(w.moved) == 0 && it.ReplicaState != w.state(it.Key) {
			t.Fatalf("%q: vote %+v, want %+v", it.Key, it.ReplicaState, w.state(it.Key))
		}
		key := it.Key
		if it.Prefix {
			key += "*"
		}
		got = append(got, key)
	}
	for k := range w.moved {
		delete(before, k) // it may be shown or not
	}
	least, most := itemsOf(before, &o), itemsOf(w.ever, &o)
	if o.Limit > 0 && len(got) == o.Limit {
		last := strings.TrimSuffix(got[len(got)-1], "*")
		least = slices.DeleteFunc(least, func(k string) bool { return strings.TrimSuffix(k, "*") > last })
	}
	for _, k := range least {
		if !slices.Contains(got, k) {
			t.Fatalf("%+v: %q is missing of %q", o, k, got)
		}
	}
	order := func(k string) string { return strings.TrimSuffix(k, "*") }
	for i, k := range got {
		if !slices.Contains(most, k) {
			t.Fatalf("%+v: %q was never there: %q", o, k, got)
		}
		if i > 0 && order(got[i-1]) >= order(k) {
			t.Fatalf("%+v: out of order: %q", o, got)
		}
	}
	if o.Limit > 0 && len(got) > o.Limit {
		t.Fatalf("%d items, at most %d are wanted", len(got), o.Limit)
	}
}
