package keeper

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// transport sends each Raft message in a separate Host.Call. It implements [raft.Transport].
type transport struct {
	self     serverID
	call     func(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error)
	requests chan raft.RPC
	timeout  time.Duration // response timeout for a small message

	// ctx ends when the server stops or its storage fails. No Raft message leaves
	// the node after that.
	ctx        context.Context
	disconnect context.CancelFunc

	installing wait.Mutex // held while raft installs a snapshot

	mu            sync.Mutex
	lastHeartbeat map[raft.ServerID]heartbeat // guarded by mu
}

// heartbeat is the last response of a follower to its leader.
type heartbeat struct {
	at       time.Time
	term     uint64
	response raft.AppendEntriesResponse
}

func newTransport(self serverID, call func(context.Context, foci.NodeID, []byte) ([]byte, error), timeout time.Duration) *transport {
	t := &transport{
		self: self, call: call, requests: make(chan raft.RPC), timeout: timeout,
		lastHeartbeat: make(map[raft.ServerID]heartbeat),
	}
	t.ctx, t.disconnect = context.WithCancel(context.Background())
	return t
}

// Consumer implements [raft.Transport].
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// LocalAddr implements [raft.Transport].
func (t *transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.self.String()) }

// EncodePeer implements [raft.Transport].
func (t *transport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }

// DecodePeer implements [raft.Transport].
func (t *transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements [raft.Transport]. Heartbeats have no fast
// path.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline implements [raft.Transport].
func (t *transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements [raft.Transport]. Raft sends ten heartbeats per timeout. To reduce
// traffic, the transport sends few of them, and otherwise reuses the follower's last response while
// that response is recent.
func (t *transport) AppendEntries(to raft.ServerID, _ raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
	if len(q.Entries) == 0 && q.PrevLogEntry == 0 && q.LeaderCommitIndex == 0 && t.cachedHeartbeat(to, q.Term, a) {
		return nil
	}
	m := rpc{term: q.Term, index: q.PrevLogEntry, logTerm: q.PrevLogTerm, commit: q.LeaderCommitIndex}
	if len(q.Entries) > 0 {
		m.entry = q.Entries[0] // raft's MaxAppendEntries is 1
	}
	r, err := t.send(kindAppend, to, &m)
	if err != nil {
		return err
	}
	*a = raft.AppendEntriesResponse{Term: r.term, LastLog: r.lastIndex, Success: r.success, NoRetryBackoff: r.noBackoff}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastHeartbeat[to] = heartbeat{time.Now(), q.Term, *a}
	return nil
}

// cachedHeartbeat responds to a heartbeat locally, without sending it. If the follower's last
// response was successful and recent, cachedHeartbeat copies that response into *a and returns true.
func (t *transport) cachedHeartbeat(to raft.ServerID, term uint64, a *raft.AppendEntriesResponse) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.lastHeartbeat[to]
	if h.term != term || !h.response.Success || time.Since(h.at) > t.timeout/3 {
		return false
	}
	*a = h.response
	return true
}

// RequestVote implements [raft.Transport].
func (t *transport) RequestVote(to raft.ServerID, _ raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse) error {
	r, err := t.send(kindVote, to, &rpc{term: q.Term, index: q.LastLogIndex, logTerm: q.LastLogTerm, transfer: q.LeadershipTransfer})
	a.Term, a.Granted = r.term, r.success
	return err
}

// RequestPreVote implements [raft.WithPreVote].
func (t *transport) RequestPreVote(to raft.ServerID, _ raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse) error {
	r, err := t.send(kindPreVote, to, &rpc{term: q.Term, index: q.LastLogIndex, logTerm: q.LastLogTerm})
	a.Term, a.Granted = r.term, r.success
	return err
}

// InstallSnapshot implements [raft.Transport].
func (t *transport) InstallSnapshot(to raft.ServerID, _ raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	b, err := io.ReadAll(io.LimitReader(data, maxChange))
	if err != nil {
		return err
	}
	r, err := t.send(kindSnapshot, to, &rpc{term: q.Term, snapshot: &snapshot{
		index: q.LastLogIndex, term: q.LastLogTerm,
		servers: raft.DecodeConfiguration(q.Configuration), serversIndex: q.ConfigurationIndex, data: b,
	}})
	a.Term, a.Success = r.term, r.success
	return err
}

// TimeoutNow implements [raft.Transport].
func (t *transport) TimeoutNow(to raft.ServerID, _ raft.ServerAddress, _ *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	_, err := t.send(kindElection, to, &rpc{})
	return err
}

// transferTime returns the time allowed for a message of the given size,
// assuming a slow network of 1 MiB/s.
func transferTime(bytes int) time.Duration { return time.Duration(bytes) * time.Second >> 20 }

// send sends a message to a server and waits for the response. The timeout is
// t.timeout plus the transfer time.
func (t *transport) send(kind byte, to raft.ServerID, m *rpc) (rpcResponse, error) {
	id, err := parseServerID(to)
	if err != nil {
		return rpcResponse{}, err
	}
	m.from, m.to = t.self.generation, id.generation
	q := m.Append([]byte{kind})
	ctx, cancel := context.WithTimeout(t.ctx, t.timeout+transferTime(len(q)))
	defer cancel()
	b, err := t.call(ctx, id.node, q)
	if err != nil {
		return rpcResponse{}, err
	}
	var a rpcResponse
	if err := codec.Unmarshal(b, &a); err != nil {
		return rpcResponse{}, err
	}
	if t.ctx.Err() != nil {
		return rpcResponse{}, errStopped
	}
	return a, nil
}

var errStopped = errors.New("the keeper has stopped")
