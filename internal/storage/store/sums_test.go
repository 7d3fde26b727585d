package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

var lastID = func() (id foci.ID) {
	for i := range id {
		id[i] = 0xff
	}
	return id
}()

// sumsHold compares the sums, once they are complete, with a recomputation from the
// rows. Nothing may be written meanwhile.
func sumsHold(t testing.TB, b *Backend) *digest.Tree {
	t.Helper()
	var tree *digest.Tree
	testwait.Until(t, storetest.Patience, "the sums are complete", func() error {
		if tree, _ = b.Sums(0).Tree(); tree == nil {
			return errors.New("not yet")
		}
		return nil
	})
	if err := sumsDiffer(b, tree); err != nil {
		t.Fatal(err)
	}
	return tree
}

// sumsKept is sumsHold for a crash point.
func sumsKept(b *Backend) error {
	for began := time.Now(); time.Since(began) < storetest.Patience; {
		if tree, _ := b.Sums(0).Tree(); tree != nil {
			return sumsDiffer(b, tree)
		}
		time.Sleep(time.Millisecond)
	}
	return errors.New("the sums never become complete")
}

// sumsDiffer returns an error if a tree is not that of the rows.
func sumsDiffer(b *Backend, tree *digest.Tree) error {
	want, key := digest.New(tree.Depth()), digest.KeyOf(b.opts.Cluster)
	err := b.scanStates(foci.ID{}, lastID, func(id foci.ID, _ uint32, v *record.ReplicaState) bool {
		want.Apply(&digest.Change{Prefix: id.Prefix(), Node: key.Object(&id, v)})
		return true
	})
	for i := range 1 << tree.Depth() {
		if tree.Leaf(i) != want.Leaf(i) {
			return fmt.Errorf("leaf %d is %+v, its rows make %+v", i, tree.Leaf(i), want.Leaf(i))
		}
	}
	return err
}

// randomRecords are changes of a few objects and chunks, in no order.
func randomRecords(rng *rand.Rand, n int) []record.Record {
	list := make([]record.Record, n)
	for i := range list {
		key, at := fmt.Sprint("key", rng.IntN(40)), 1+rng.Int64N(1e6)
		switch rng.IntN(8) {
		case 0:
			list[i] = storetest.Record(record.OpRemove, key, at, nil, nil)
		case 1, 2:
			list[i] = storetest.Record(record.OpAppend, key, at, []byte{byte(at)}, nil)
		case 3:
			list[i] = storetest.Chunk(byte(rng.IntN(3)), rng.Uint32N(9), at, []byte{byte(at)})
		default:
			list[i] = storetest.Record(record.OpPut, key, at, []byte(fmt.Sprint(at)), nil)
		}
	}
	return list
}

func putAll(t *testing.T, b *Backend, list []record.Record) {
	t.Helper()
	done := make(chan error, len(list))
	for i := range list {
		b.Put(&wire.Store{Record: list[i]}, func(_ bool, err error) { done <- err })
	}
	for range list {
		if err := <-done; err != nil && !errors.Is(err, foci.Conflict) {
			t.Fatal(err)
		}
	}
}

// TestSumsAreThoseOfTheRows after random changes, which begin while the first scan is
// under way, after orderly restarts, and after crashes.
func TestSumsAreThoseOfTheRows(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(5, 6))
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	b := open(t, o)
	for range 12 {
		putAll(t, b, randomRecords(rng, 1+rng.IntN(200)))
		complete := rng.IntN(3) > 0
		if complete {
			sumsHold(t, b)
		}
		closeIt(t, b)
		b = open(t, o)
		if complete && !b.Sums(0).Status().Complete {
			t.Error("sums that were saved at an orderly end are not used")
		}
		putAll(t, b, randomRecords(rng, 1+rng.IntN(100)))
		o.FS = disk.Clone(vfs.Crash{Keep: 50, Unit: vfs.Page, Source: rng.Uint64()})
		closeIt(t, b) // on the disk that is given up
		disk = o.FS.(*vfs.Crashable)
		b = open(t, o)
		sumsHold(t, b)
	}
	closeIt(t, b)
}

// TestEqualContentHasEqualSums whatever the order of arrival, restarts included.
func TestEqualContentHasEqualSums(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(7, 8))
	list := randomRecords(rng, 400)
	var first *digest.Tree
	for run := range 4 {
		o := testOptions(vfs.NewCrashable())
		b := open(t, o)
		for i := 0; i < len(list); i += 100 {
			putAll(t, b, list[i:i+100])
			if run > 1 {
				closeIt(t, b)
				b = open(t, o)
			}
		}
		tree := sumsHold(t, b)
		if first == nil {
			first = tree
		}
		if tree.Root().Objects == 0 || first.Depth() != tree.Depth() {
			t.Fatalf("run %d: %d objects in a tree of %d levels", run, tree.Root().Objects, tree.Depth())
		}
		for i := range 1 << tree.Depth() {
			if first.Leaf(i) != tree.Leaf(i) {
				t.Errorf("run %d: leaf %d is %+v and %+v", run, i, first.Leaf(i), tree.Leaf(i))
			}
		}
		closeIt(t, b)
		rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
}

// TestDamagedSumsAreNotUsed, nor those of another backend.
func TestDamagedSumsAreNotUsed(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	b := open(t, o)
	putAll(t, b, randomRecords(rand.New(rand.NewPCG(1, 1)), 50))
	sumsHold(t, b)
	closeIt(t, b)
	for _, at := range []int{0, 9, 20, 33, 500, 44 + 40*1024} {
		clone := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
		flip(t, clone, "/backend/digest", at)
		o.FS = clone
		b := open(t, o)
		sumsHold(t, b)
		closeIt(t, b)
	}
}

// differ returns the leaves of the sums of two backends that differ.
func differ(t *testing.T, w digest.Which, one, other *Backend, tokenRanges []ring.TokenRange) (cells []uint32, level int) {
	t.Helper()
	d := digest.NewDescent(digest.MaxDepth)
	for q := d.Next(); q != nil; q = d.Next() {
		ours, _, err := one.Sums(0).Answer(w, q, tokenRanges)
		if err != nil {
			t.Fatal(err)
		}
		theirs, depth, err := other.Sums(0).Answer(w, q, tokenRanges)
		if err == nil {
			err = d.Observe(q, depth, ours, theirs)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	cells, level, _ = d.Different()
	return cells, level
}

// TestCompareBackends finds the objects that one of two backends lacks or has otherwise,
// in the tokenRanges that they compare, and no others.
func TestCompareBackends(t *testing.T) {
	t.Parallel()
	record := func(i int) record.Record {
		return storetest.Record(record.OpPut, fmt.Sprint("key ", i), int64(1+i), []byte("content"), nil)
	}
	lacking := record(50)
	edge := lacking.ID.Prefix() // the object is alone in a piece of a leaf
	tokenRanges := []ring.TokenRange{{First: edge, Last: edge}, {First: edge + 1<<60, Last: edge + 1<<62}}
	if edge > 1<<63 {
		tokenRanges = []ring.TokenRange{{First: edge - 1<<62, Last: edge - 1<<60}, {First: edge, Last: edge}}
	}
	one, other := open(t, testOptions(vfs.NewCrashable())), open(t, testOptions(vfs.NewCrashable()))
	var want []foci.ID
	for i := range 1000 {
		r := record(i)
		both := i%50 != 0
		if _, err := storetest.Put(one, r); err != nil {
			t.Fatal(err)
		}
		if both {
			if _, err := storetest.Put(other, r); err != nil {
				t.Fatal(err)
			}
		} else if p := r.ID.Prefix(); slices.ContainsFunc(tokenRanges, func(a ring.TokenRange) bool { return a.First <= p && p <= a.Last }) {
			want = append(want, r.ID)
		}
	}
	slices.SortFunc(want, func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) })
	sumsHold(t, one)
	sumsHold(t, other)
	cells, level := differ(t, digest.Live, one, other, tokenRanges)
	var theirs []wire.ObjectSum
	after := foci.ID{}
	for more := true; more; { // in small pages
		n := 0
		err := other.Sums(0).Objects(digest.Live, level, cells, tokenRanges, after, func(o *wire.ObjectSum) bool {
			if n++; n <= 3 {
				theirs, after = append(theirs, *o), o.ID
			}
			return n <= 3
		})
		if err != nil {
			t.Fatal(err)
		}
		more = n > 3
	}
	pair := digest.Pair(theirs, 1000)
	if err := one.Sums(0).Objects(digest.Live, level, cells, tokenRanges, foci.ID{}, pair.Own); err != nil {
		t.Fatal(err)
	}
	if got := pair.End(); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("%d objects differ, want %d", len(got), len(want))
	}
	closeIt(t, one)
	closeIt(t, other)
}

// TestTombstonesAreHandedOver: a removal that one of two backends lacks is a difference
// for the one that takes a range over, and none for anti-entropy; also where the range
// ends inside of a leaf.
func TestTombstonesAreHandedOver(t *testing.T) {
	t.Parallel()
	one, other := open(t, testOptions(vfs.NewCrashable())), open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, one)
	defer closeIt(t, other)
	removed := storetest.Record(record.OpRemove, "removed", 5, nil, nil)
	putAll(t, one, []record.Record{removed})
	sumsHold(t, one)
	sumsHold(t, other)
	at := removed.ID.Prefix()
	for _, tokenRanges := range [][]ring.TokenRange{{{First: 0, Last: math.MaxUint64}}, {{First: at, Last: at}}} {
		if cells, _ := differ(t, digest.Live, one, other, tokenRanges); len(cells) != 0 {
			t.Errorf("cells %x of %x differ for anti-entropy", cells, tokenRanges)
		}
		cells, level := differ(t, digest.All, one, other, tokenRanges)
		for w, want := range map[digest.Which][]foci.ID{digest.Live: nil, digest.All: {removed.ID}} {
			var found []foci.ID
			err := one.Sums(0).Objects(w, level, cells, tokenRanges, foci.ID{}, func(o *wire.ObjectSum) bool {
				found = append(found, o.ID)
				return true
			})
			if err != nil || !slices.Equal(found, want) {
				t.Errorf("%d objects for %d in %x, %v, want %d", len(found), w, tokenRanges, err, len(want))
			}
		}
	}
}
