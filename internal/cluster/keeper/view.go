package keeper

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// view is a node's report on its layout and its Raft server.
type view struct {
	generation      foci.Birth // disk generation of the node's keeper directory; zero if there is no directory
	joined          bool       // the node's Raft server has a log or a snapshot
	removed         bool       // the node is the leader, and the requester is not a Raft member
	leader          foci.NodeID
	term            uint64
	lastIndex       uint64 // the last index of the Raft log
	applied         uint64
	epoch           foci.Epoch // epoch of the node's current layout
	lineage         foci.Birth // lineage of the current layout
	sum             uint64     // checksum of the current layout; 0 if unknown
	appliedEpoch    foci.Epoch // epoch of the last layout that the node's Raft server applied
	isVoter         bool       // the node is a voter according to its own log
	lostEpoch       foci.Epoch // epoch of a layout that the node has lost, or 0; see Host.LostEpoch
	distrustsLayout bool       // the node distrusts its layout; see Host.Divergence
	// awaitsLog reports that the node's Raft server is not a voter according to its own log, and can store entries.
	awaitsLog bool
	// trouble says why the node's Raft server does not run, or is empty.
	trouble string
	// members is the Raft membership in a voter's log. It is empty for other nodes.
	members raft.Configuration

	node foci.NodeID // the node that was queried; not encoded
	err  error       // why the query failed; not encoded
}

// Append implements [codec.Message].
func (v *view) Append(b []byte) []byte {
	b = append(b, v.generation[:]...)
	b = codec.AppendBool(codec.AppendBool(b, v.joined), v.removed)
	b = append(b, v.leader[:]...)
	for _, n := range []uint64{v.term, v.lastIndex, v.applied, uint64(v.epoch)} {
		b = codec.AppendU64(b, n)
	}
	b = append(b, v.lineage[:]...)
	b = codec.AppendBool(codec.AppendU64(codec.AppendU64(b, v.sum), uint64(v.appliedEpoch)), v.isVoter)
	b = codec.AppendBool(codec.AppendU64(b, uint64(v.lostEpoch)), v.distrustsLayout)
	b = codec.AppendString(codec.AppendBool(b, v.awaitsLog), v.trouble[:min(len(v.trouble), maxText)])
	if len(v.members.Servers) > 0 {
		b = appendServers(b, v.members)
	}
	return b
}

// Decode implements [codec.Message].
func (v *view) Decode(r *codec.Reader) {
	r.Fixed(v.generation[:])
	v.joined, v.removed = r.Bool(), r.Bool()
	r.Fixed(v.leader[:])
	v.term, v.lastIndex, v.applied, v.epoch = r.U64(), r.U64(), r.U64(), foci.Epoch(r.U64())
	r.Fixed(v.lineage[:])
	v.sum, v.appliedEpoch, v.isVoter = r.U64(), foci.Epoch(r.U64()), r.Bool()
	v.lostEpoch, v.distrustsLayout = foci.Epoch(r.U64()), r.Bool()
	v.awaitsLog, v.trouble = r.Bool(), r.String(maxText)
	if r.More() {
		v.members = readServers(r)
	}
}

// willVote reports whether the node is a voter, or will be one as soon as a voter has sent it the log. The keepers of a
// new Raft cluster wait for the log until the first keeper has won the election.
func (v *view) willVote(all []view) bool {
	self := serverID{v.node, v.generation}.voter()
	return v.isVoter || v.awaitsLog && slices.ContainsFunc(all, func(other view) bool {
		return other.err == nil && slices.Contains(other.members.Servers, self)
	})
}

// leads reports whether the node claims to be the leader.
func (v *view) leads() bool { return v.err == nil && !v.leader.IsZero() && v.leader == v.node }

// localView returns this node's view. The argument identifies the requesting server;
// its disk generation is zero if the requester has no keeper directory.
func (k *Keeper) localView(requester serverID) *view {
	v := &view{node: k.c.Node}
	if l := k.c.Host.Layout(); l != nil {
		v.epoch, v.lineage, v.sum = l.Epoch, l.Lineage, l.Sum()
	}
	v.lostEpoch = k.c.Host.LostEpoch()
	v.distrustsLayout = k.c.Host.Divergence() != nil
	if reason := k.stoppedReason.Load(); reason != nil {
		v.trouble = *reason
	}
	s := k.server.Load()
	if s == nil || s.lineage != v.lineage {
		return v
	}
	v.generation = s.self.generation
	v.awaitsLog = s.failure.Load() == nil && !k.files.Load().IsFull()
	r := s.raft.Load()
	if r == nil || s.trans.ctx.Err() != nil {
		return v
	}
	v.term, v.lastIndex, v.applied = r.CurrentTerm(), r.LastIndex(), r.AppliedIndex()
	v.joined, v.appliedEpoch = v.lastIndex > 0, s.epoch()
	if members := r.GetConfiguration().Configuration(); slices.Contains(members.Servers, s.self.voter()) {
		v.isVoter, v.awaitsLog, v.members = true, false, members
	}
	if _, id := r.LeaderWithID(); id != "" {
		leader, _ := parseServerID(id) // cannot fail: every ID comes from serverID.String
		v.leader = leader.node
	}
	if s.leads() && !requester.generation.IsZero() {
		known := slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(o raft.Server) bool { return o.ID == raft.ServerID(requester.String()) })
		v.removed = !known && !s.changing.Load() && s.caughtUpTerm.Load() == v.term
		if !known {
			k.recheckMembers.Store(true)
			k.Adopted()
		}
	}
	return v
}

const maxConcurrentQueries = 64 // maximum number of nodes queried at once

// queryNodes queries nodes concurrently for their views.
func (k *Keeper) queryNodes(ctx context.Context, nodes []foci.NodeID) []view {
	ctx, cancel := context.WithTimeout(ctx, max(k.c.Heartbeat, time.Second))
	defer cancel()
	q := []byte{kindView}
	if s := k.server.Load(); s != nil {
		q = append(q, s.self.generation[:]...)
	} else {
		q = append(q, make([]byte, 16)...)
	}
	views := make([]view, len(nodes))
	var all errgroup.Group
	all.SetLimit(maxConcurrentQueries)
	for i, node := range nodes {
		all.Go(func() error {
			v := &views[i]
			b, err := k.callNode(ctx, node, q)
			if err == nil {
				err = codec.Unmarshal(b, v)
			}
			v.node, v.err = node, err
			return nil
		})
	}
	_ = all.Wait() // the error is always nil
	return views
}

// callNode sends a message to a node, which may be this one.
func (k *Keeper) callNode(ctx context.Context, node foci.NodeID, q []byte) ([]byte, error) {
	if node == k.c.Node {
		return k.Serve(ctx, node, q)
	}
	return k.c.Host.Call(ctx, node, q)
}
