package keeper

import (
	"errors"

	"github.com/hashicorp/raft"
)

// steady is a store as raft sees it. Raft panics when it cannot set its term or read an
// entry that it has committed, which would end the node. Instead, steady calls lost,
// after which nothing that the server says leaves the node, and lets raft go on.
type steady struct {
	durable
	lost func(error)
}

// SetUint64 implements [raft.StableStore].
func (s steady) SetUint64(key []byte, value uint64) error {
	err := s.durable.SetUint64(key, value)
	if err != nil && string(key) == currentTerm {
		s.lost(err)
		return nil
	}
	return err
}

// GetLog implements [raft.LogStore].
func (s steady) GetLog(index uint64, entry *raft.Log) error {
	err := s.durable.GetLog(index, entry)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	s.lost(err)
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}
