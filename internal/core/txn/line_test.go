package txn

import (
	"slices"
	"testing"
	"time"
)

// lineOfTwo returns a line in which two chunks run and three wait. The chunk with index i
// belongs to an upload that began at since[i].
func lineOfTwo(t *testing.T) (*Line, []*Place) {
	l := new(Line)
	var chunks []*Place
	for i, since := range []time.Duration{1, 2, 3, 1, 3} {
		p := &Place{Since: since}
		if goes := l.Join(time.Second, p, 2); goes != (i < 2) {
			t.Fatalf("chunk %d goes at once: %v", i, goes)
		}
		chunks = append(chunks, p)
	}
	return l, chunks
}

// TestLineServesOldUploadsFirst: a free place goes to the oldest upload, and a chunk that
// stops waiting frees none.
func TestLineServesOldUploadsFirst(t *testing.T) {
	l, c := lineOfTwo(t)
	for _, step := range []struct {
		leaves *Place
		next   []*Place
	}{{c[1], c[3:4]}, {c[2], nil}, {c[0], c[4:]}, {c[3], nil}} {
		if next := l.Leave(2*time.Second, step.leaves, true); !slices.Equal(next, step.next) {
			t.Fatalf("after chunk %d, %v go; want %v", slices.Index(c, step.leaves), next, step.next)
		}
	}
}

// TestLineOpensWhenNothingIsStored: only a stored chunk keeps the others waiting, and chunks
// that were written off free no place when they end.
func TestLineOpensWhenNothingIsStored(t *testing.T) {
	l, c := lineOfTwo(t)
	l.Leave(2*time.Second, c[0], true)
	l.Leave(3*time.Second, c[1], false)
	due := 2*time.Second + LinePatience
	if l.Due() != due || l.Tick(due-1) != nil {
		t.Fatalf("the line opens at %v, want %v", l.Due(), due)
	}
	if next := l.Tick(due); !slices.Equal(next, c[4:]) {
		t.Fatalf("%v go, want the last chunk", next)
	}
	for i, want := range []bool{true, true, false} {
		if l.Join(due, new(Place), 2) != want {
			t.Fatalf("chunk %d: the line does not take exactly two new chunks", i)
		}
	}
	for _, p := range c[2:] {
		if next := l.Leave(due, p, false); next != nil {
			t.Errorf("a chunk that was written off lets %v go", next)
		}
	}
}
