package keeper

import (
	"errors"

	"github.com/hashicorp/raft"
)

// panicFreeStore wraps the store so that storage errors do not crash the node. Raft panics if
// it cannot write its term or read a committed entry. The wrapper hides those errors from Raft
// and calls onFailure instead, which stops the server from sending any more messages.
type panicFreeStore struct {
	durable
	onFailure func(error)
}

// SetUint64 implements [raft.StableStore].
func (s panicFreeStore) SetUint64(key []byte, value uint64) error {
	err := s.durable.SetUint64(key, value)
	if err != nil && string(key) == currentTerm {
		s.onFailure(err)
		return nil
	}
	return err
}

// GetLog implements [raft.LogStore].
func (s panicFreeStore) GetLog(index uint64, entry *raft.Log) error {
	err := s.durable.GetLog(index, entry)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, raft.ErrRaftShutdown) {
		return err
	}
	s.onFailure(err)
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}
