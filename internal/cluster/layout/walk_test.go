package layout

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// walk is a cluster that changes at random, and what must be true of it.
type walk struct {
	t       *testing.T
	r       *rand.Rand
	random  *rand.ChaCha8
	now     *Snapshot
	done    map[string]int
	owners  map[uint64][]owner // of some prefixes, by group
	changed map[uint64]foci.Epoch
}

type owner struct {
	backend foci.BackendID
	birth   foci.Birth
}

func TestWalk(t *testing.T) {
	testmain.Slow(t)
	done := make(map[string]int)
	seeds := testmain.Size(4, 10)
	for seed := range uint64(seeds) {
		w := &walk{t: t, r: rand.New(rand.NewPCG(seed, 1)), random: source(string(rune(seed))), done: done, owners: map[uint64][]owner{}, changed: map[uint64]foci.Epoch{}}
		w.now = snapshot(t, made(t, plan(3+w.r.IntN(12), 3)))
		for range 100 {
			w.owners[w.r.Uint64()] = nil
		}
		w.check()
		for range 120 {
			w.step()
		}
		w.settle()
		if w.now.Since > 0 {
			done["forgotten switch"]++
		}
	}
	if done["forgotten switch"] == 0 {
		t.Error("no walk had more switches than a layout remembers")
	}
	for _, what := range []string{"change", "switch", "finish", "cancel", "claim", "create bucket", "decide on bucket", "remove bucket"} {
		if done[what] < seeds {
			t.Errorf("%s happened %d times", what, done[what])
		}
	}
}

func (w *walk) backend() foci.BackendID { return w.now.Backends[w.r.IntN(len(w.now.Backends))].ID }

func (w *walk) step() {
	to := w.backend()
	if n := len(w.now.Moves); n > 0 && w.r.IntN(4) > 0 {
		to = w.now.Moves[w.r.IntN(n)].To
	}
	switch n := w.r.IntN(20); {
	case n == 0:
		w.take("cancel")(w.now.EditMoves().CancelMove(to))
	case n == 1:
		w.take("claim")(w.now.EditMoves().Claim(to, foci.Birth{byte(w.now.Epoch), byte(w.now.Epoch >> 8), 1}, false))
	case n == 2:
		w.take("drop")(w.now.EditMembers().DropNodes())
	case n == 3:
		w.bucket()
	case n < 8:
		w.take("change")(w.now.EditMembers().Change(w.change(), w.random))
	case n < 14:
		w.take("switch")(w.now.EditMoves().SwitchMove(to))
	default:
		w.take("finish")(w.now.EditMoves().FinishMove(to, w.now.Backend(to).Birth))
	}
}

// bucket creates a bucket, or goes on with its creation, or removes it.
func (w *walk) bucket() {
	name := []string{"one", "two", "three"}[w.r.IntN(3)]
	switch b, known := w.now.Buckets[name]; {
	case b.Creating != nil:
		w.take("decide on bucket")(w.now.EditBuckets().DecideBucket(name, w.r.IntN(3) > 0))
	case known && !b.Removed:
		w.take("remove bucket")(w.now.EditBuckets().RemoveBucket(name))
	default:
		w.take("create bucket")(w.now.EditBuckets().CreateBucket(name, []foci.Group{1 + foci.Group(w.r.IntN(3))}, nil))
	}
}

func (w *walk) change() *Change {
	switch w.r.IntN(6) {
	case 0, 1:
		n, bs := newNode("new", uint16(w.now.Epoch), w.random, 1+foci.Group(w.r.IntN(3)), 1+foci.Group(w.r.IntN(3)))
		n.Name = "new" + n.ID.Short()
		return &Change{AddNodes: []Node{n}, AddBackends: bs}
	case 2:
		return &Change{Remove: []foci.BackendID{w.backend()}}
	case 3:
		return &Change{RemoveNodes: []foci.NodeID{w.now.Nodes[w.r.IntN(len(w.now.Nodes))].ID}}
	case 4:
		return &Change{Redraw: []foci.BackendID{w.backend(), w.backend()}}
	}
	return &Change{Weights: map[foci.BackendID]uint32{w.backend(): 50 + w.r.Uint32N(200)}}
}

// take makes a layout the present one, unless the transition was refused.
func (w *walk) take(what string) func(l *Layout, err error) bool {
	before, _ := w.now.Marshal()
	return func(l *Layout, err error) bool {
		w.t.Helper()
		if after, _ := w.now.Marshal(); !bytes.Equal(after, before) {
			w.t.Fatalf("%s changed its receiver", what)
		}
		if err != nil {
			// Only a refusal names a remedy. An invalid layout would be a bug of the transition.
			if e := new(foci.Error); !errors.As(err, &e) || e.Fix == "" || e.Where == "" {
				w.t.Fatalf("%s: %v", what, err)
			}
			return false
		}
		w.done[what]++
		if l.Epoch != w.now.Epoch+1 {
			w.t.Fatalf("%s: epoch %d after %d", what, l.Epoch, w.now.Epoch)
		}
		text, err := l.Marshal()
		if err != nil {
			w.t.Fatal(err)
		}
		again, err := Parse(text)
		if err != nil {
			w.t.Fatalf("%s: what it made is refused: %v", what, err)
		}
		if twice, _ := again.Marshal(); !bytes.Equal(twice, text) {
			w.t.Fatalf("%s: what it made prints differently the second time", what)
		}
		w.now = snapshot(w.t, again)
		w.check()
		return true
	}
}

// check compares the owners of some prefixes with those of the layout before.
func (w *walk) check() {
	w.t.Helper()
	for _, b := range w.now.Buckets {
		for p := range w.owners {
			if b.Creating != nil && b.Creating.Epoch == w.now.Epoch {
				w.changed[p] = w.now.Epoch
			}
		}
	}
	for i := range w.now.Moves {
		w.checkFragments(&w.now.Moves[i])
	}
	for p, before := range w.owners {
		var now []owner
		for g := range w.now.Ring.Groups() {
			o, _ := w.now.Ring.OwnerAt(g, p)
			now = append(now, owner{o.Backend, w.now.Backend(o.Backend).Birth})
		}
		if before != nil && !slices.Equal(now, before) {
			w.changed[p] = w.now.Epoch
		}
		w.owners[p] = now
		if got, want := w.now.OwnedSince(p), max(w.changed[p], w.now.Since); got != want {
			w.t.Fatalf("epoch %d: %016x is owned since %d, want %d", w.now.Epoch, p, got, want)
		}
		if w.now.OwnedSince(p) > w.now.LastSwitch() {
			w.t.Fatalf("epoch %d: the last switch was at %d", w.now.Epoch, w.now.LastSwitch())
		}
	}
	w.checkLeft()
}

// checkLeft wants a backend to keep what it owns, takes over or may be asked for, and
// nothing else.
func (w *walk) checkLeft() {
	w.t.Helper()
	for i := range w.now.Backends {
		b := &w.now.Backends[i]
		left := w.now.Left(b)
		for p := range w.owners {
			o, _ := w.now.Ring.OwnerAt(b.Group, p)
			needed := o.Backend == b.ID || slices.ContainsFunc(w.now.Moves, func(m Move) bool {
				return slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool { return (m.To == b.ID || a.Owner == b.ID) && a.onRing().Contains(p) })
			})
			forgets := slices.ContainsFunc(left, func(a ring.TokenRange) bool { return a.First <= p && p <= a.Last })
			if forgets == needed || w.now.Needs(b, p) != needed {
				w.t.Fatalf("epoch %d: backend %v forgets %016x: %v, needs it: %v", w.now.Epoch, b.ID, p, forgets, w.now.Needs(b, p))
			}
		}
	}
}

// checkFragments compares the sources of a move with the owners of some prefixes.
func (w *walk) checkFragments(m *Move) {
	w.t.Helper()
	fragments := w.now.Fragments(m)
	for p := range w.owners {
		var got []ring.Member
		for _, fragment := range fragments {
			for _, a := range fragment.TokenRanges {
				if a.First <= p && p <= a.Last {
					got = append(got, fragment.Owners...)
				}
			}
		}
		w.checkSources(m, p, got)
	}
}

func (w *walk) checkSources(m *Move, p uint64, got []ring.Member) {
	var want []ring.Member
	for _, a := range m.TokenRanges {
		if !a.onRing().Contains(p) {
			continue
		}
		for g := range w.now.Ring.Groups() {
			o, _ := w.now.Ring.OwnerAt(g, p)
			if g == m.Group {
				o.Backend = a.Owner
			}
			if o.Backend != m.To {
				want = append(want, ring.Member{Group: g, Backend: o.Backend})
			}
		}
		if m.Switched != 0 && !w.now.Merging(m.Group, p) {
			w.t.Fatalf("%016x moves to %v, and does not merge", p, m.To)
		}
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("%016x moves to %v from %v, want %v", p, m.To, got, want)
	}
}

// settle finishes all moves: no order of transitions may end where nothing goes on.
func (w *walk) settle() {
	w.t.Helper()
	for len(w.now.Moves) > 0 {
		progress := false
		for _, m := range slices.Clone(w.now.Moves) {
			if m.Switched == 0 {
				progress = w.take("switch")(w.now.EditMoves().SwitchMove(m.To)) || progress
			} else {
				progress = w.take("finish")(w.now.EditMoves().FinishMove(m.To, w.now.Backend(m.To).Birth)) || progress
			}
		}
		if !progress {
			w.t.Fatalf("epoch %d: %d moves, and none can go on", w.now.Epoch, len(w.now.Moves))
		}
	}
	for i := range w.now.Backends {
		if len(w.now.Backends[i].Points) == 0 {
			w.t.Fatalf("backend %v has no points, and nothing moves", w.now.Backends[i].ID)
		}
	}
}
