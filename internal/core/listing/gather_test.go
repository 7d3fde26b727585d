package listing_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/testmain"
)

type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// fleet is a cluster of three groups with many backends each.
type fleet struct {
	world
	rng    *rand.Rand
	misses bool // misses lets one group miss some of the writes.
	copies bool // copies stores some writes on a second backend too, as a rebalance does.

	hint listing.Hint // hint comes from the latest listing.
}

func newFleet(seed uint64, weights ...float64) *fleet {
	f := &fleet{world: world{there: map[string]bool{}}, rng: rand.New(rand.NewPCG(seed, 1))}
	f.rule = ruleOf(weights, weights, weights)
	for range 3 {
		var backends []*replica
		for range weights {
			backends = append(backends, &replica{})
		}
		f.groups = append(f.groups, backends)
	}
	return f
}

func equal(backends int) []float64 { return slices.Repeat([]float64{1}, backends) }

// store applies an acknowledged put or remove.
func (f *fleet) store(key string, live bool) {
	f.time++
	op, missed := record.OpRemove, f.rng.IntN(30)
	if live {
		op = record.OpPut
	}
	for g, backends := range f.groups {
		if f.misses && g == missed {
			continue
		}
		backends[f.owner(g, key)].hold(key, op, f.time)
		if f.copies && f.rng.IntN(3) == 0 {
			backends[0].hold(key, op, f.time)
		}
	}
	f.there[key] = live
}

// cost counts the work of a listing. The rounds of different groups run at the same time.
type cost struct{ rounds, requests, keys int }

// list runs a listing against random quorums, and compares the items with the acknowledged writes.
func (f *fleet) list(t fataler, o listing.Options) (items []string, c cost) {
	t.Helper()
	o.Hint = f.hint
	walk := listing.New(o)
	defer func() { f.hint = walk.Hint() }()
	for step := walk.Next(); !step.Done; step = walk.Next() {
		if step.Ask != nil {
			first := foci.Group(f.rng.IntN(3))
			f.rule.Groups = []foci.Group{1 + first, 1 + (first+1)%3, 1 + (first+2)%3}
			if err := f.fetch(t, walk, step.Ask, &c); err != nil || c.rounds > 10_000 {
				t.Fatalf("%+v: after %d rounds: %v", o, c.rounds, err)
			}
		}
		for _, k := range step.Read {
			walk.Found(k, f.state(k))
		}
		for _, it := range step.Items {
			if it.Prefix {
				it.Key += "*"
			} else if it.ReplicaState.Exists() != f.there[it.Key] {
				t.Fatalf("%+v: %q has an outdated state", o, it.Key)
			}
			items = append(items, it.Key)
		}
	}
	want := itemsOf(f.there, &o)
	if o.Limit > 0 {
		want = want[:min(len(want), o.Limit)]
	}
	if !slices.Equal(items, want) {
		t.Fatalf("%+v:\n got %q\nwant %q", o, items, want)
	}
	return items, c
}

// TestModelWithManyBackends lists page by page, with writes between the pages. The backends have
// uneven sizes, missed writes and leftover copies.
func TestModelWithManyBackends(t *testing.T) {
	testmain.Slow(t)
	rapid.Check(t, func(t *rapid.T) {
		weights := rapid.SliceOfN(rapid.SampledFrom([]float64{1, 1, 2, 30}), 2, 40).Draw(t, "weights")
		f := newFleet(rapid.Uint64().Draw(t, "seed"), weights...)
		f.misses, f.copies = rapid.Bool().Draw(t, "misses"), rapid.Bool().Draw(t, "copies")
		f.rule = ruleOf(weights, equal(len(weights)), rapid.Permutation(weights).Draw(t, "third group"))
		for _, backends := range f.groups {
			r := backends[f.rng.IntN(len(backends))]
			r.old, r.rows = f.rng.IntN(8) == 0, []int{0, 0, 0, 20}[f.rng.IntN(4)]
		}
		folders := rapid.SampledFrom([]int{3, 60, 600}).Draw(t, "folders")
		removed := rapid.SampledFrom([]float64{0, 0.3, 0.95}).Draw(t, "removed")
		write := func(n int) {
			for range n {
				key := fmt.Sprintf("%03d%c%d", f.rng.IntN(folders), "///-"[f.rng.IntN(4)], f.rng.IntN(3000/folders))
				f.store(key, f.rng.Float64() >= removed)
			}
		}
		write(rapid.SampledFrom([]int{30, 2000}).Draw(t, "writes"))
		o := listing.Options{
			Delimiter: rapid.SampledFrom([]string{"", "/"}).Draw(t, "delimiter"), Removed: rapid.Bool().Draw(t, "tombstones"),
			Limit: rapid.SampledFrom([]int{0, 1, 50, 300, 1001}).Draw(t, "limit"),
		}
		for range 4 {
			if items, _ := f.list(t, o); len(items) > 0 && o.Limit > 0 {
				o.After = strings.TrimSuffix(items[len(items)-1], "*")
			}
			write(20)
		}
	})
}

// TestCost bounds the rounds and the returned keys of typical listings, with ten backends in each
// group unless a case says otherwise. One backend per group returns 2,002 keys for a page.
func TestCost(t *testing.T) {
	testmain.Slow(t)
	flat := func(i int) (string, bool) { return fmt.Sprintf("%05d", i), true }
	folders := func(i int) (string, bool) { return fmt.Sprintf("%04d/%d", i/25, i%25), true }
	page, folderPage := listing.Options{Limit: 1001}, listing.Options{Limit: 1001, Delimiter: "/"}
	for _, c := range []struct {
		name    string
		weights []float64
		keys    int
		key     func(i int) (string, bool)
		o       listing.Options
		most    cost
	}{
		{name: "page", keys: 4000, key: flat, o: page, most: cost{1, 20, 2900}},
		{name: "100 backends", weights: equal(100), keys: 4000, key: flat, o: page, most: cost{1, 200, 5200}},
		{name: "uneven backends", weights: []float64{1, 1, 2, 4, 8, 50}, keys: 4000, key: flat, o: page, most: cost{1, 12, 2600}},
		{name: "no limit, few keys", keys: 900, key: flat, most: cost{1, 20, 1800}},
		{name: "no limit, many keys", keys: 25000, key: flat, most: cost{5, 100, 55000}},
		{name: "files with a delimiter", keys: 4000, key: flat, o: folderPage, most: cost{1, 20, 2900}},
		{name: "few folders", keys: 2500, key: folders, o: folderPage, most: cost{1, 20, 2000}},
		{name: "few folders, low limit", keys: 2500, key: folders, o: listing.Options{Limit: 50, Delimiter: "/"}, most: cost{1, 20, 1000}},
		{name: "many folders", keys: 27000, key: folders, o: folderPage, most: cost{2, 40, 20100}},
		{name: "files, then folders", keys: 15000, o: folderPage, most: cost{3, 60, 12000}, key: func(i int) (string, bool) {
			if i < 500 {
				return fmt.Sprintf("-%d", i), true
			}
			return folders(i)
		}},
		{name: "mostly removed", keys: 9000, o: page, most: cost{2, 30, 4300}, key: func(i int) (string, bool) {
			return fmt.Sprintf("%05d", i), i%5 == 0
		}},
		{name: "one key after many removed keys", keys: 20000, o: listing.Options{Limit: 1}, most: cost{2, 30, 3}, key: func(i int) (string, bool) {
			return fmt.Sprintf("%05d", i), i == 19999
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.weights == nil {
				c.weights = equal(10)
			}
			f := newFleet(1, c.weights...)
			for i := range c.keys {
				f.store(c.key(i))
			}
			_, got := f.list(t, c.o)
			t.Logf("%+v", got)
			if got.rounds > c.most.rounds || got.requests > c.most.requests || got.keys > c.most.keys {
				t.Errorf("the listing costs %+v, want at most %+v", got, c.most)
			}
		})
	}
}

// TestHint lists large folders and then files, with a new Walk for each page, as the S3 gateway does.
// Only the first page of folders takes two rounds, and only the first page of files gets an outdated hint.
func TestHint(t *testing.T) {
	f := newFleet(1, 8, 9, 10, 10, 11, 12)
	for i := range 900 * 15 {
		f.store(fmt.Sprintf("%04d/%d", i/15, i%15), true)
	}
	for i := range 3000 {
		f.store(fmt.Sprintf("file%04d", i), true)
	}
	o := listing.Options{Limit: 300, Delimiter: "/"}
	for page, most := range []cost{{2, 24, 3600}, {1, 12, 3600}, {1, 12, 3600}, {1, 12, 3600}, {1, 12, 2100}} {
		f.rng = rand.New(rand.NewPCG(1, 1)) // A client prefers the same groups for every page.
		items, got := f.list(t, o)
		if got.rounds > most.rounds || got.requests > most.requests || got.keys > most.keys {
			t.Errorf("page %d costs %+v, want at most %+v", page+1, got, most)
		}
		o.After = strings.TrimSuffix(items[len(items)-1], "*")
	}
}

// TestPageIsNotServedFromEarlierResponses writes keys just past the end of the first page, where
// most backends have already returned later keys. The second page must include the new keys.
func TestPageIsNotServedFromEarlierResponses(t *testing.T) {
	f := newFleet(1, equal(10)...)
	for i := range 1300 {
		f.store(fmt.Sprintf("%05d", i), true)
	}
	walk, pages := listing.New(listing.Options{}), 0
	var items []string
	for step := walk.Next(); !step.Done; step = walk.Next() {
		if step.Ask != nil {
			if pages++; pages == 2 {
				for i := range 100 {
					f.store(fmt.Sprintf("%s-%d", step.Ask.After, i), true)
				}
			}
			if err := f.fetch(t, walk, step.Ask, new(cost)); err != nil {
				t.Fatal(err)
			}
		}
		for _, it := range step.Items {
			items = append(items, it.Key)
		}
	}
	if len(items) != 1400 || !slices.Equal(items, itemsOf(f.there, &listing.Options{})) {
		t.Fatalf("listed %d of 1400 keys in %d pages", len(items), pages)
	}
}

// TestLeftoverCopyDoesNotConfirmPrefix removes a folder's only key while a second backend of each
// group holds a copy from a rebalance. The owners omit their tombstones, so the copies are the only
// representatives, and they agree.
func TestLeftoverCopyDoesNotConfirmPrefix(t *testing.T) {
	f := newFleet(1, equal(2)...)
	f.store("kept/1", true)
	f.store("removed/1", true)
	for g, backends := range f.groups {
		backends[1-f.owner(g, "removed/1")].hold("removed/1", record.OpPut, f.time)
	}
	f.store("removed/1", false)
	if items, _ := f.list(t, listing.Options{Delimiter: "/"}); len(items) != 1 {
		t.Fatalf("listed %q, want only kept/", items)
	}
}
