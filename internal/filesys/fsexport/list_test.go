package fsexport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// list returns the keys and common prefixes of all pages, and the number of pages.
func (r *rig) list(o ListOptions) (keys []string, pages int) {
	r.Helper()
	for {
		page, err := r.pool.List(r.Context(), r.export, o)
		r.must(err)
		pages++
		for _, item := range page.Items {
			keys = append(keys, item.Key)
		}
		if page.Next == "" {
			return keys, pages
		}
		if page.Next == o.After || o.Limit > 0 && len(page.Items) > o.Limit {
			r.Fatalf("%+v returned %+v", o, page)
		}
		o.After = page.Next
	}
}

func (r *rig) wantList(o ListOptions, want ...string) {
	r.Helper()
	if got, _ := r.list(o); !slices.Equal(got, want) {
		r.Errorf("%+v lists %.40q, want %.40q", o, got, want)
	}
}

func TestListsLikeABucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		keys := []string{
			"a b", "a-b", "a-c/d", "a-c/e-f", "a.", "a/1", "a/2", "a/b-/c", "a/b/c", "a/b/d/e", "a/b0", "a0", "ab/-", "b/b/b", "b-", "é/ü", "\U0010ffff/x", "\n",
		}
		r.write(keys...)
		s := r.client.Session(client.SessionOptions{})
		for _, key := range keys {
			_, err := s.Put(t.Context(), foci.Name{Bucket: "plain", Key: key}, strings.NewReader(""), 0, client.PutOptions{})
			r.must(err)
		}
		random := rand.New(rand.NewPCG(1, 2))
		somePrefix := func() string {
			key := []rune(keys[random.IntN(len(keys))])
			return string(key[:random.IntN(len(key)+1)])
		}
		for range testmain.Size(60, 150) {
			o := ListOptions{Delimiter: []string{"", "/", "/", "-", "b/", "/b"}[random.IntN(6)], Limit: random.IntN(4)}
			if random.IntN(2) == 0 {
				o.Prefix = somePrefix()
			}
			if random.IntN(3) > 0 {
				o.After = somePrefix()
			}
			var want []string
			for item, err := range s.List(t.Context(), "plain", client.ListOptions{Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.After}) {
				r.must(err)
				want = append(want, item.Key)
			}
			r.wantList(o, want...)
		}
		r.must(errors.Join(r.mount.Mkdir("pub/a/empty", 0o755), r.mount.Sync()))
		r.wantList(ListOptions{Prefix: "a/e", Delimiter: "/"}, "a/empty/")
		r.wantList(ListOptions{Prefix: "a/e"})
	})
}

func (r *rig) stats() (s volume.Stats) {
	r.must(r.pool.use(r.Context(), "home", func(fs *fileSystem) error {
		s = fs.volume.Stats()
		return nil
	}))
	return s
}

// unchangedLeaves runs a function, and returns how many pages of the export's directory were not read again.
func (r *rig) unchangedLeaves(f func()) (unchanged, all int) {
	largest := func() *index {
		return slices.MaxFunc(r.pool.dirs.indexes.Values(), func(a, b *index) int { return a.bytes - b.bytes })
	}
	before := largest()
	f()
	for id, l := range largest().leaves {
		if before.leaves[id] == l {
			unchanged++
		}
	}
	return unchanged, len(largest().leaves)
}

func TestPagingThroughAChangingDirectory(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		var keys []string
		for i := range 9000 { // The directory splits twice.
			keys = append(keys, fmt.Sprintf("%05d", i))
		}
		r.write(keys[:600]...)
		r.wantList(ListOptions{}, keys[:600]...)
		r.write(keys[600:]...)
		r.wantList(ListOptions{}, keys...) // Some pages may exist only in the journal.
		r.must(r.mount.Close())
		r.wantList(ListOptions{}, keys...)

		before := r.stats().Requests
		_, err := r.pool.List(t.Context(), r.export, ListOptions{After: "04000", Limit: 10})
		r.must(err)
		if n := r.stats().Requests - before; n > 20 {
			t.Errorf("a page of an unchanged directory took %d requests", n)
		}

		r.open()
		r.write("last") // The checkpoint has changed all pages, which the next listing reads once.
		keys = append(keys, "last")
		r.wantList(ListOptions{Prefix: "l"}, "last")
		var added []string
		for i := range 12 {
			// Each name is created twice. The second time, the mount already leases its page, so only the journal shows the change.
			key := keys[i/2*1000] + "-new"
			want := []string{key, keys[i/2*1000+1]}
			r.write(key)
			if i%2 == 0 {
				r.must(errors.Join(r.mount.Remove("pub/"+key), r.mount.Sync()))
				want = want[1:]
			} else {
				added = append(added, key)
			}
			unchanged, all := r.unchangedLeaves(func() {
				page, err := r.pool.List(t.Context(), r.export, ListOptions{After: keys[i/2*1000], Limit: len(want)})
				r.must(err)
				if !slices.EqualFunc(page.Items, want, func(item Item, key string) bool { return item.Key == key }) {
					t.Fatalf("after change %d, the page is %+v, want %q", i, page, want)
				}
			})
			// A checkpoint may rewrite each of the seven pages that have changed.
			if all < 50 || all-unchanged > 7 {
				t.Errorf("after change %d, the listing read %d of %d pages", i, all-unchanged, all)
			}
		}
		r.wantList(ListOptions{}, slices.Sorted(slices.Values(append(keys, added...)))...)
	})
}

// A file that is replaced between the reads of its directory and of its inode exists all the time.
func TestListingFindsAReplacedFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.write("file", "replacement")
		r.must(r.pool.use(t.Context(), "home", func(fs *fileSystem) error {
			l := &lister{export: export{r.export, fs}, ListOptions: ListOptions{Limit: 1}, dirs: r.pool.dirs}
			dir, err := l.root(t.Context())
			r.must(err)
			batch, err := l.nextBatch(t.Context(), &dir, "", "")
			r.must(errors.Join(err, r.mount.Rename("pub/replacement", "pub/file"), r.mount.Sync()))
			nodes, err := l.readNodes(t.Context(), batch)
			r.must(errors.Join(err, l.visit(t.Context(), dir, "file", &batch[0], nodes[0])))
			if items := l.page.Items; len(items) != 1 || items[0].Size != int64(len("replacement")) {
				t.Errorf("the page has %+v", items)
			}
			return nil
		}))
	})
}

func TestCostlyNamesEndAPageEarly(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.write("a", "z")
		for i := range 8 {
			r.must(r.mount.MkdirAll(fmt.Sprint("pub/empty/", i), 0o755))
		}
		r.must(r.mount.Sync())
		var keys []string
		pages := 0
		for after := ""; pages == 0 || after != ""; pages++ {
			r.must(r.pool.use(t.Context(), "home", func(fs *fileSystem) error {
				o := ListOptions{After: after, Limit: MaxItems}
				l := &lister{export: export{r.export, fs}, ListOptions: o, dirs: r.pool.dirs, position: after, work: maxWork - 2*visitCost}
				err := l.run(t.Context())
				for _, item := range l.page.Items {
					keys = append(keys, item.Key)
				}
				after = l.page.Next
				return err
			}))
		}
		if !slices.Equal(keys, []string{"a", "z"}) || pages < 3 {
			t.Errorf("the listing has %q in %d pages", keys, pages)
		}
	})
}

// Two mounts take the pages of a directory from each other, and their sessions begin and end between the listings.
func TestListingFollowsSeveralWriters(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		var keys []string
		for i := range 1200 {
			keys = append(keys, fmt.Sprintf("%04d", i))
		}
		r.write(keys...)
		mounts := []*focifs.FS{r.mount, nil}
		r.open()
		mounts[1] = r.mount
		random := rand.New(rand.NewPCG(3, 4))
		for i := range testmain.Size(30, 60) {
			writer := random.IntN(2)
			r.mount = mounts[writer]
			// The few names recur, so that a mount often holds the lease of the page already.
			key := fmt.Sprint("x", random.IntN(4))
			if at, found := slices.BinarySearch(keys, key); found {
				r.must(errors.Join(r.mount.Remove("pub/"+key), r.mount.Sync()))
				keys = slices.Delete(keys, at, at+1)
			} else {
				r.write(key)
				keys = slices.Insert(keys, at, key)
			}
			if i%15 == 14 {
				r.must(r.mount.Close())
				r.open()
				mounts[writer] = r.mount
			}
			r.wantList(ListOptions{Prefix: "x"}, keys[1200:]...)
		}
		r.wantList(ListOptions{}, keys...)
	})
}
