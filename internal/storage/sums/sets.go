package sums

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Sets holds the sums of one backend, with a [Keeper] for each set of groups that stores
// buckets. The sums are separate because two groups share only the buckets that are placed on
// both. Set 0, the default groups, always exists.
type Sets struct {
	cfg        Config
	defaultSet *Keeper
	others     atomic.Pointer[map[uint32]*Keeper] // replaced while the gate of defaultSet is held

	tracked sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	wanted  []uint32   // the sets to maintain sums for, besides set 0
	stopped bool
}

// NewSets returns the Sets for one backend. It computes no sums until Start is called.
func NewSets(cfg Config) *Sets {
	s := &Sets{cfg: cfg, defaultSet: New(cfg, 0)}
	s.others.Store(new(map[uint32]*Keeper))
	return s
}

// Start calls [Keeper.Start] for set 0 and for the given sets.
func (s *Sets) Start(indexPos, lastChangePos segment.Pos, sets []uint32) {
	s.defaultSet.Start(indexPos, lastChangePos)
	all := make(map[uint32]*Keeper, len(sets))
	for _, set := range sets {
		all[set] = New(s.cfg, set)
		all[set].Start(indexPos, lastChangePos)
	}
	s.others.Store(&all)
	s.mu.Lock()
	s.wanted = sets
	s.mu.Unlock()
}

// Track starts keepers for new sets and stops those of all sets not listed, except set 0. It
// does not block.
func (s *Sets) Track(sets []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped && !slices.Equal(sets, s.wanted) {
		s.wanted = sets
		s.tracked.Go(s.track)
	}
}

func (s *Sets) track() {
	select {
	case s.defaultSet.gate <- struct{}{}: // holding the gate keeps rows from changing
	case <-s.defaultSet.stop:
		return
	}
	s.mu.Lock()
	sets := s.wanted
	s.mu.Unlock()
	before, all := *s.others.Load(), make(map[uint32]*Keeper, len(sets))
	for _, set := range sets {
		if all[set] = before[set]; all[set] == nil {
			all[set] = New(s.cfg, set)
			all[set].Start(s.defaultSet.At(), segment.Pos{})
		}
	}
	s.others.Store(&all)
	<-s.defaultSet.gate
	for set, k := range before {
		if all[set] == nil {
			k.Stop()
		}
	}
}

// Stop stops the scans. Later changes are still added to the sums.
func (s *Sets) Stop() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.defaultSet.Stop()
	s.tracked.Wait()
	for _, k := range *s.others.Load() {
		k.Stop()
	}
}

// Enter is [Keeper.Enter] for all sets.
func (s *Sets) Enter(changes []digest.Change, endPos segment.Pos, commit func() error) error {
	return s.defaultSet.Enter(changes, endPos, func() error {
		enter := commit
		for _, k := range *s.others.Load() {
			next := enter
			enter = func() error { return k.Enter(changes, endPos, next) }
		}
		return enter()
	})
}

// Of returns the keeper of a set. For an untracked set, the sums never become complete.
func (s *Sets) Of(set uint32) *Keeper {
	if set == 0 {
		return s.defaultSet
	}
	if k := (*s.others.Load())[set]; k != nil {
		return k
	}
	return New(s.cfg, set)
}

// Roots returns the sums over all sets, or empty strings while any set is incomplete.
func (s *Sets) Roots() (live, all string) {
	sum, complete := s.defaultSet.root()
	for _, k := range *s.others.Load() {
		n, setComplete := k.root()
		sum, complete = sum.Add(n), complete && setComplete
	}
	if !complete {
		return "", ""
	}
	return sum.Live.String(), sum.All.String()
}

func (k *Keeper) root() (n digest.Node, complete bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.tree == nil {
		return n, false
	}
	return k.tree.Root(), true
}

// At returns the log position up to which both the index and the sums are current.
func (s *Sets) At() segment.Pos { return s.defaultSet.At() }

// Save writes the sums of all sets to disk. Call it during a clean shutdown, after the last
// Enter.
func (s *Sets) Save() error {
	err := s.defaultSet.Save()
	for _, k := range *s.others.Load() {
		err = errors.Join(err, k.Save())
	}
	return err
}
