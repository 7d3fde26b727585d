package digest

import (
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const key = Key(7)

func id(n uint64) (id foci.ID) {
	r := rand.New(rand.NewPCG(n, 1))
	for i := 0; i < len(id); i += 8 {
		binary.LittleEndian.PutUint64(id[i:], r.Uint64())
	}
	return id
}

func put(n uint64) *record.ReplicaState {
	v := foci.Version{Time: int64(n%1e9) + 1, Nonce: n}
	return &record.ReplicaState{Base: v, BaseOp: record.OpPut, Count: 1, Newest: v, Sum: record.Hash{byte(n), byte(n >> 8)}}
}

func apply(t *Tree, c Change) { t.Apply(&c) }

// TestSumsDoNotDependOnTheOrder: two replicas that took the same changes in another
// order, one of them from its final state at once, have equal leaves.
func TestSumsDoNotDependOnTheOrder(t *testing.T) {
	none := new(record.ReplicaState)
	a, b, c := New(MinDepth), New(MinDepth), New(MinDepth)
	var changes []Change
	for n := range uint64(500) {
		who := id(n % 300)
		before := none
		if n >= 300 {
			before = put(n - 300)
		}
		changes = append(changes, key.Change(&who, before, put(n)))
	}
	for _, ch := range changes {
		apply(a, ch)
	}
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
	for _, ch := range changes {
		apply(b, ch)
	}
	for n := range uint64(300) {
		who, last := id(n), n
		if n < 200 {
			last = n + 300
		}
		apply(c, key.Change(&who, none, put(last)))
	}
	if !slices.Equal(a.leaves, b.leaves) || !slices.Equal(a.leaves, c.leaves) || a.root != b.root || a.root != c.root {
		t.Error("equal content, different sums")
	}
	if a.root.Objects != 300 {
		t.Errorf("%d objects", a.root.Objects)
	}
}

// TestEveryFieldCounts, but for those in which replicas of equal content may differ.
func TestEveryFieldCounts(t *testing.T) {
	a := id(1)
	v := put(5)
	base := key.Object(&a, v)
	for name, change := range map[string]func(*record.ReplicaState){
		"base":  func(v *record.ReplicaState) { v.Base.Nonce++ },
		"op":    func(v *record.ReplicaState) { v.BaseOp = record.OpChunk },
		"count": func(v *record.ReplicaState) { v.Count++ },
		"sum":   func(v *record.ReplicaState) { v.Sum[15]++ },
	} {
		w := *v
		if change(&w); key.Object(&a, &w).All == base.All {
			t.Errorf("%s does not count", name)
		}
	}
	w := *v
	w.Watermark.Drops++
	b := id(2)
	if key.Object(&a, &w) != base || key.Object(&b, v) == base || Key(8).Object(&a, v) == base {
		t.Error("the watermark counts, or id or key does not")
	}
	if KeyOf("a") == KeyOf("b") {
		t.Error("two clusters have one key")
	}
}

// TestLoneTombstone counts as nothing for anti-entropy and counts when a range is
// handed over; with an append above it, it counts in both.
func TestLoneTombstone(t *testing.T) {
	a := id(1)
	v := put(5)
	v.BaseOp = record.OpRemove
	if n := key.Object(&a, v); n.Live != (record.Sum{}) || n.All == (record.Sum{}) || n.Objects != 1 {
		t.Errorf("a lone tombstone is %+v", n)
	}
	tree := New(MinDepth)
	apply(tree, key.Change(&a, new(record.ReplicaState), put(4)))
	apply(tree, key.Change(&a, put(4), v))
	if tree.root.Live != (record.Sum{}) || tree.root.All == (record.Sum{}) {
		t.Errorf("after a removal: %+v", tree.root)
	}
	for w, want := range map[Which]record.Sum{Live: {}, All: tree.root.All} {
		if sums, _, err := tree.Answer(w, &Request{Cells: []uint32{0}}, whole); err != nil || sums[0] != want {
			t.Errorf("answer %d is %v, %v, want %v", w, sums, err, want)
		}
	}
	v.Count = 2
	if n := key.Object(&a, v); n.Live == (record.Sum{}) {
		t.Error("appends above a tombstone count as nothing")
	}
	if n := key.Object(&a, new(record.ReplicaState)); n != (Node{}) {
		t.Errorf("no object is %+v", n)
	}
}

func TestDepth(t *testing.T) {
	for objects, want := range map[uint64]int{0: 10, 16 << 10: 10, 16<<10 + 1: 11, 2e6: 17, 100e6: 19, 1 << 40: 19} {
		if got := DepthFor(objects); got != want {
			t.Errorf("%d objects: depth %d, want %d", objects, got, want)
		}
	}
	if size := unsafe.Sizeof(Node{}) << DepthFor(2e6); size != 5<<20 {
		t.Errorf("2 million objects take %d bytes", size)
	}
	tree := New(MinDepth)
	tree.root.Objects = 32 << 10
	if tree.Crowded() {
		t.Error("grows too early")
	}
	if tree.root.Objects++; !tree.Crowded() || DepthFor(tree.root.Objects) <= MinDepth {
		t.Error("does not grow, or grows to the same depth")
	}
}

// ask answers a question, the parts of leaves included.
func ask(t *testing.T, tree *Tree, objects []wire.ObjectSum, q *Request, ranges []ring.TokenRange) []record.Sum {
	t.Helper()
	sums, parts, err := tree.Answer(Live, q, ranges)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range parts {
		for i := range objects {
			if x := objects[i].ID.Prefix(); p.First <= x && x <= p.Last {
				sums[p.Sum] = sums[p.Sum].Add(objects[i].Sum)
			}
		}
	}
	return sums
}

var whole = []ring.TokenRange{{First: 0, Last: math.MaxUint64}}

// compare plays a comparison and returns what it found and the bytes of it.
func compare(t *testing.T, a, b *Tree) (leaves []uint32, depth, size int, more bool) {
	t.Helper()
	d := NewDescent(a.Depth())
	for q := d.Next(); q != nil; q = d.Next() {
		theirs := ask(t, b, nil, q, whole)
		if err := d.Observe(q, b.Depth(), ask(t, a, nil, q, whole), theirs); err != nil {
			t.Fatal(err)
		}
		size += 4*len(q.Cells) + record.SumSize*len(theirs)
	}
	leaves, depth, more = d.Different()
	return leaves, depth, size, more
}

// TestComparisonFollowsTheDifferences: of two replicas with 2 million objects, 100 of
// which differ, the leaves are found with less than 0.1 MiB.
func TestComparisonFollowsTheDifferences(t *testing.T) {
	testmain.Slow(t)
	const objects, differ = 2_000_000, 100
	a, b := New(DepthFor(objects)), New(DepthFor(objects))
	r := rand.New(rand.NewPCG(3, 4))
	want := map[uint32]bool{}
	for n := range uint64(objects) {
		c := Change{Prefix: r.Uint64(), Node: Node{1, record.Sum{Lo: r.Uint64(), Hi: n}, record.Sum{Lo: n, Hi: r.Uint64()}}}
		a.Apply(&c)
		if n%(objects/differ) == 0 {
			c.Live, c.All = record.Sum{Lo: 1, Hi: n}, record.Sum{Lo: 2, Hi: n}
			want[uint32(c.Prefix>>(64-b.Depth()))] = true
		}
		b.Apply(&c)
	}
	leaves, depth, size, more := compare(t, a, b)
	if more || depth != 17 || len(leaves) != len(want) || slices.ContainsFunc(leaves, func(i uint32) bool { return !want[i] }) {
		t.Errorf("%d leaves of %d bits, %d are different", len(leaves), depth, len(want))
	}
	t.Logf("%d leaves of %d found with %d KiB", len(leaves), 1<<depth, size>>10)
	if size > 105_000 {
		t.Errorf("%d bytes", size)
	}
	if leaves, _, size, _ := compare(t, a, a); len(leaves) != 0 || size > 1024 {
		t.Errorf("equal trees: %d leaves, %d bytes", len(leaves), size)
	}
}

// TestTreesOfTwoDepths are compared at the leaves of the shallower one.
func TestTreesOfTwoDepths(t *testing.T) {
	a, b := New(10), New(13)
	for n := range uint64(20_000) {
		who := id(n)
		c := key.Change(&who, new(record.ReplicaState), put(n))
		a.Apply(&c)
		if n != 77 {
			b.Apply(&c)
		}
	}
	who := id(77)
	want := []uint32{uint32(who.Prefix() >> 54)}
	for _, pair := range [][2]*Tree{{a, b}, {b, a}} {
		if leaves, depth, _, _ := compare(t, pair[0], pair[1]); depth != 10 || !slices.Equal(leaves, want) {
			t.Errorf("leaves %v of %d bits, want %v", leaves, depth, want)
		}
	}
}

// TestComparisonIsBounded: it names no more nodes at a time than the limit, and says
// that there are more.
func TestComparisonIsBounded(t *testing.T) {
	a, b := New(16), New(16)
	for i := range uint64(1 << 16) {
		a.Apply(&Change{Prefix: i << 48, Node: Node{1, record.Sum{Lo: 1, Hi: i}, record.Sum{Lo: 1, Hi: i}}})
	}
	leaves, _, _, more := compare(t, a, b)
	if len(leaves) != MaxRequestCells || !more {
		t.Errorf("%d leaves, more %v", len(leaves), more)
	}
}

// TestForeignQuestions fails what a peer must not ask, or answer.
func TestForeignQuestions(t *testing.T) {
	tree := New(MinDepth)
	for _, q := range []Request{
		{From: 0, To: 5, Cells: []uint32{0}},
		{From: 8, To: 12, Cells: []uint32{0}},
		{From: 4, To: 8, Cells: []uint32{16}},
		{From: 4, To: 3, Cells: []uint32{0}},
		{From: -1, To: 3, Cells: []uint32{0}},
		{From: 4, To: 8, Cells: make([]uint32, MaxRequestCells+1)},
	} {
		if _, _, err := tree.Answer(All, &q, whole); !errors.Is(err, foci.Invalid) {
			t.Errorf("%+v: %v", q, err)
		}
	}
	d := NewDescent(MinDepth)
	q := d.Next()
	for depth, theirs := range map[int]int{MinDepth: 15, 3: 16} {
		if err := d.Observe(q, depth, make([]record.Sum, 16), make([]record.Sum, theirs)); !errors.Is(err, foci.Protocol) {
			t.Errorf("%d sums of a tree of %d levels: %v", theirs, depth, err)
		}
	}
}

// TestOnlySharedArcsAreCompared: two replicas with the same objects in some ranges, and
// others elsewhere, do not differ; an object that one lacks is found, also where an arc
// ends inside of a leaf.
func TestOnlySharedArcsAreCompared(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 200 {
		var edges []uint64
		for range 2 * (1 + r.IntN(20)) {
			edges = append(edges, r.Uint64())
		}
		slices.Sort(edges)
		var ranges []ring.TokenRange
		for i := 0; i < len(edges); i += 2 {
			ranges = append(ranges, ring.TokenRange{First: edges[i], Last: edges[i+1]})
		}
		shared := func(o *wire.ObjectSum) bool {
			return slices.ContainsFunc(ranges, func(a ring.TokenRange) bool { return a.First <= o.ID.Prefix() && o.ID.Prefix() <= a.Last })
		}
		a, b := New(MinDepth), New(MinDepth+r.IntN(3))
		var ours, theirs []wire.ObjectSum
		missing := wire.ObjectSum{Sum: record.Sum{Lo: 5}}
		binary.BigEndian.PutUint64(missing.ID[:], edges[r.IntN(len(edges))])
		add := func(tree *Tree, objects *[]wire.ObjectSum, o wire.ObjectSum) {
			tree.Apply(&Change{Prefix: o.ID.Prefix(), Node: Node{Objects: 1, Live: o.Sum}})
			*objects = append(*objects, o)
		}
		for n := range uint64(300) {
			o := wire.ObjectSum{ID: id(r.Uint64()), Sum: record.Sum{Lo: r.Uint64(), Hi: n}}
			if shared(&o) || n%3 == 0 {
				add(a, &ours, o)
			}
			if shared(&o) || n%3 == 1 {
				add(b, &theirs, o)
			}
		}
		for _, lacks := range []bool{false, true} {
			if lacks {
				add(a, &ours, missing)
			}
			d := NewDescent(a.Depth())
			for q := d.Next(); q != nil; q = d.Next() {
				if err := d.Observe(q, b.Depth(), ask(t, a, ours, q, ranges), ask(t, b, theirs, q, ranges)); err != nil {
					t.Fatal(err)
				}
			}
			leaves, depth, _ := d.Different()
			if lacks != (len(leaves) == 1) || lacks && uint32(missing.ID.Prefix()>>(64-depth)) != leaves[0] {
				t.Fatalf("leaves %x of %d bits differ, one object lacks: %v", leaves, depth, lacks)
			}
		}
	}
}

// TestPairing finds what one side lacks or has otherwise, and no more than it may.
func TestPairing(t *testing.T) {
	obj := func(n byte, sum uint64) wire.ObjectSum {
		return wire.ObjectSum{ID: foci.ID{n}, Sum: record.Sum{Lo: sum}}
	}
	ours := []wire.ObjectSum{obj(1, 1), obj(3, 3), obj(4, 4), obj(6, 6)}
	theirs := []wire.ObjectSum{obj(0, 1), obj(1, 1), obj(2, 2), obj(4, 5), obj(6, 6), obj(7, 7)}
	want := []foci.ID{{0}, {2}, {3}, {4}, {7}}
	for most := 1; most < 8; most++ {
		p := Pair(theirs, most)
		for i := range ours {
			if !p.Own(&ours[i]) {
				break
			}
		}
		if got := p.End(); !slices.Equal(got, want[:min(most, len(want))]) {
			t.Errorf("at most %d: %v", most, got)
		}
	}
}

func BenchmarkChange(b *testing.B) {
	tree := New(DepthFor(2e6))
	who := id(1)
	before, after := put(1), put(2)
	for i := range b.N {
		binary.BigEndian.PutUint64(who[:], uint64(i)*0x9e3779b97f4a7c15)
		c := key.Change(&who, before, after)
		tree.Apply(&c)
	}
}
