package sums

import (
	"math/rand/v2"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// divided is rows whose objects are of several sets.
type divided struct {
	*rows
	*testing.T
	rng *rand.Rand
	at  segment.Pos
}

// put changes some objects; a new one is of one of these sets.
func (d *divided) put(s *Sets, n int, sets ...uint32) {
	for range n {
		id, v := draw(d.rng)
		d.mu.Lock()
		before, set := d.states[id], sets[int(id[0])%len(sets)]
		if old, known := d.sets[id]; known {
			set = old
		}
		d.mu.Unlock()
		c := key.Change(&id, &before, &v)
		c.Set = set
		if err := s.Enter([]digest.Change{c}, d.at, func() error {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.states[id], d.sets[id] = v, set
			return nil
		}); err != nil {
			d.Fatal(err)
		}
	}
}

// check compares the sums of some sets with those of the rows.
func (d *divided) check(s *Sets, sets ...uint32) {
	d.Helper()
	for _, set := range sets {
		complete(d.T, s.Of(set))
		want := digest.Node{}
		for id, v := range d.states {
			if d.sets[id] == set {
				want = want.Add(key.Object(&id, &v))
			}
		}
		if got := s.Of(set).tree.Root(); got != want || want.Objects == 0 {
			d.Errorf("set %d: %+v, want %+v", set, got, want)
		}
	}
}

// TestSetsAreApart: objects count in the sums of their set alone, whether they came before the
// set was counted, meanwhile or later, and after a restart.
func TestSetsAreApart(t *testing.T) {
	r := &rows{states: map[foci.ID]record.ReplicaState{}, sets: map[foci.ID]uint32{}}
	d := &divided{rows: r, T: t, rng: rand.New(rand.NewPCG(1, 2)), at: segment.Pos{Segment: 1, Offset: 64}}
	disk := vfs.NewCrashable()
	s := NewSets(config(disk, r))
	s.Start(d.at, segment.Pos{}, []uint32{5})
	d.put(s, 300, 0, 5)
	d.check(s, 0, 5)
	d.put(s, 300, 0, 5, 7) // 7 is not counted yet
	s.Track([]uint32{5, 7})
	d.put(s, 300, 0, 5, 7)
	for (*s.others.Load())[7] == nil {
		d.put(s, 1, 0, 7)
	}
	d.put(s, 300, 0, 5, 7)
	d.check(s, 0, 5, 7)
	s.Stop()
	if err := s.Save(); err != nil {
		t.Fatal(err)
	}
	scans := r.scans
	s = NewSets(config(disk, r))
	s.Start(d.at, d.at, []uint32{5, 7})
	defer s.Stop()
	d.check(s, 0, 5, 7)
	if r.scans != scans {
		t.Error("saved sums were not used")
	}
}
