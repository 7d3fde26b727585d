package keeper

import (
	"bytes"
	"context"
	"io"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
)

// receive passes a message from another server to Raft and returns the
// response. The applied function returns the last index that this server has applied.
func (t *transport) receive(ctx context.Context, kind byte, from foci.NodeID, m *rpc, applied func() uint64) (*rpcResponse, error) {
	if m.to != t.self.generation {
		return nil, foci.Errorf(foci.Denied, "the message is addressed to keeper directory %v, which was lost; this node's keeper directory is %v", m.to, t.self.generation)
	}
	sender := []byte(serverID{from, m.from}.String())
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: sender, Addr: sender}
	switch kind {
	case kindAppend:
		q := &raft.AppendEntriesRequest{RPCHeader: header, Term: m.term, PrevLogEntry: m.index, PrevLogTerm: m.logTerm, LeaderCommitIndex: m.commit}
		if m.entry != nil {
			q.Entries = []*raft.Log{m.entry}
		}
		return t.deliver(ctx, q, nil)
	case kindVote:
		return t.deliver(ctx, &raft.RequestVoteRequest{RPCHeader: header, Term: m.term, LastLogIndex: m.index, LastLogTerm: m.logTerm, LeadershipTransfer: m.transfer}, nil)
	case kindPreVote:
		return t.deliver(ctx, &raft.RequestPreVoteRequest{RPCHeader: header, Term: m.term, LastLogIndex: m.index, LastLogTerm: m.logTerm}, nil)
	case kindElection:
		return t.deliver(ctx, &raft.TimeoutNowRequest{RPCHeader: header}, nil)
	}
	if m.snapshot == nil {
		return nil, foci.Errorf(foci.Protocol, "the Raft message of kind %d has no snapshot", kind)
	}
	return t.install(ctx, header, m, applied)
}

// install passes a snapshot to Raft unless this server has already applied the snapshot's last
// entry. Otherwise a duplicated message would make Raft roll back to an old snapshot.
func (t *transport) install(ctx context.Context, header raft.RPCHeader, m *rpc, applied func() uint64) (*rpcResponse, error) {
	t.installing.Lock()
	defer t.installing.Unlock()
	if applied() >= m.snapshot.index {
		return &rpcResponse{term: m.term, success: true}, nil
	}
	// Send a heartbeat first. Raft panics if a leader receives a snapshot of its
	// own term, and a server that has accepted the heartbeat never leads in that
	// term.
	if a, err := t.deliver(ctx, &raft.AppendEntriesRequest{RPCHeader: header, Term: m.term}, nil); err != nil || !a.success {
		return a, err
	}
	return t.deliver(ctx, &raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: m.term,
		LastLogIndex: m.snapshot.index, LastLogTerm: m.snapshot.term,
		Configuration: raft.EncodeConfiguration(m.snapshot.servers), ConfigurationIndex: m.snapshot.serversIndex,
		Size: int64(len(m.snapshot.data)),
	}, bytes.NewReader(m.snapshot.data))
}

// deliver hands a request to Raft and waits for the response. ctx bounds only the
// wait for Raft to accept the request.
func (t *transport) deliver(ctx context.Context, q any, data io.Reader) (*rpcResponse, error) {
	answers := make(chan raft.RPCResponse, 1)
	select {
	case t.requests <- raft.RPC{Command: q, Reader: data, RespChan: answers}:
	case <-ctx.Done():
		return nil, foci.Errorf(foci.Busy, "the keeper is busy: %w", ctx.Err())
	case <-t.ctx.Done():
		return nil, errStopped
	}
	var r raft.RPCResponse
	select {
	case r = <-answers:
	case <-t.ctx.Done():
	}
	if t.ctx.Err() != nil { // the response may depend on a write that failed
		return nil, errStopped
	}
	if r.Error != nil {
		return nil, r.Error
	}
	switch a := r.Response.(type) {
	case *raft.AppendEntriesResponse:
		return &rpcResponse{term: a.Term, lastIndex: a.LastLog, success: a.Success, noBackoff: a.NoRetryBackoff}, nil
	case *raft.RequestVoteResponse:
		return &rpcResponse{term: a.Term, success: a.Granted}, nil
	case *raft.RequestPreVoteResponse:
		return &rpcResponse{term: a.Term, success: a.Granted}, nil
	case *raft.InstallSnapshotResponse:
		return &rpcResponse{term: a.Term, success: a.Success}, nil
	}
	return &rpcResponse{success: true}, nil
}
