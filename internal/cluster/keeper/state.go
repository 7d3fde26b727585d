package keeper

import (
	"io"
	"strconv"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// state is the replicated state machine. It holds the last applied change. It checks only an
// entry's proposal ID, cluster name and epochs, and never parses the layout, so different versions
// of the program always agree on an entry. The leader validates a layout before appending it to the
// log.
type state struct {
	mu      sync.Mutex
	last    *change       // the last applied change, or nil; guarded by mu
	changed chan struct{} // capacity 1; signals that last has changed

	// recent holds the proposal of each recent epoch, indexed by the epoch modulo its length. It lets the leader tell the
	// outcome of a resent proposal after later changes. It is not replicated, and is guarded by mu.
	recent [64]struct {
		epoch    foci.Epoch
		proposal [16]byte
	}
}

func newState() *state { return &state{changed: make(chan struct{}, 1)} }

// current returns the last applied change, or nil if there is none.
func (s *state) current() *change {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// proposalOf returns the ID of the proposal that has created a recent epoch.
func (s *state) proposalOf(epoch foci.Epoch) (proposal [16]byte, isKnown bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.recent[epoch%foci.Epoch(len(s.recent))]
	return r.proposal, r.epoch == epoch
}

func (s *state) set(c *change) {
	s.mu.Lock()
	s.last = c
	r := &s.recent[c.epoch%foci.Epoch(len(s.recent))]
	r.epoch, r.proposal = c.epoch, c.proposal
	s.mu.Unlock()
	wait.Signal(s.changed)
}

// Apply implements [raft.FSM]. It returns nil if the entry's layout has become
// current, and an error otherwise.
func (s *state) Apply(entry *raft.Log) any {
	next := new(change)
	if err := codec.Unmarshal(entry.Data, next); err != nil {
		return err
	}
	current := s.current()
	if current != nil {
		switch {
		case next.proposal == current.proposal:
			return nil // a resent proposal whose first response was lost
		case next.cluster != current.cluster:
			return foci.Errorf(foci.Invalid, "the layout belongs to cluster %s, want %s", next.cluster, current.cluster)
		case next.base != current.epoch:
			return staleError(next.base, current.epoch)
		case next.epoch != next.base+1:
			return foci.Errorf(foci.Invalid, "the layout has epoch %d, want %d", next.epoch, next.base+1)
		}
	}
	s.set(next)
	return nil
}

// staleError returns the error for a change that is not based on the current layout.
func staleError(base, current foci.Epoch) error {
	if base > current {
		return &foci.Error{
			Kind: foci.NotReady, Op: "change", Where: "the layout",
			Msg: "the cluster uses layout " + epochText(base) + ", but its keepers know only " + epochText(current) + ": their directories were restored from an older copy",
			Fix: "run foci layout recover to restart the keepers from the cluster's layout",
		}
	}
	return &foci.Error{
		Kind: foci.StaleLayout, Op: "change", Where: "the layout",
		Msg: "the change was made from layout " + epochText(base) + ", but the current layout is " + epochText(current),
		Fix: "make the change again from the current layout",
	}
}

// Snapshot implements [raft.FSM].
func (s *state) Snapshot() (raft.FSMSnapshot, error) {
	c := s.current()
	if c == nil {
		return nil, raft.ErrNothingNewToSnapshot
	}
	return c, nil
}

// Restore implements [raft.FSM].
func (s *state) Restore(from io.ReadCloser) error {
	b, err := io.ReadAll(io.LimitReader(from, maxChange))
	if err != nil {
		return err
	}
	c := new(change)
	if err := codec.Unmarshal(b, c); err != nil {
		return err
	}
	s.set(c)
	return nil
}

// Persist implements [raft.FSMSnapshot].
func (c *change) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(c.Append(nil)); err != nil {
		_ = to.Cancel()
		return err
	}
	return to.Close()
}

// Release implements [raft.FSMSnapshot].
func (c *change) Release() {}

func epochText(e foci.Epoch) string { return strconv.FormatUint(uint64(e), 10) }
