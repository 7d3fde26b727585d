package route

import (
	"slices"

	"github.com/foci-store/foci"
)

// Fanout is the number of random peers to which a process forwards an update. The origin sends the
// update to all its peers, so forwarding is needed only for nodes that the origin cannot reach.
const Fanout = 3

// MaxInFlight limits the gossip messages in flight to one peer. A slow peer catches up on skipped
// updates when it compares digests.
const MaxInFlight = 4

// Spread decides which peers receive updates (gossip), and which peer to compare digests with
// (anti-entropy). It is not safe for concurrent use.
//
// This node's own entry goes to every peer that is up, and to each peer that comes up later. A new
// entry from another node is forwarded to a few peers, never to its sender. A peer that already
// knows the entry does not forward it. Comparing digests with random peers repairs any lost updates.
type Spread struct {
	up        []foci.NodeID
	at        map[foci.NodeID]int         // at maps each peer to its index in up.
	self      bool                        // this node's entry must be sent to every peer
	fresh     []foci.NodeID               // new peers that have not been sent this node's entry
	toForward map[foci.NodeID]foci.NodeID // nodes whose entries must be forwarded, mapped to the sender

	leaving  bool                // send to every peer, ignoring MaxInFlight
	inFlight map[foci.NodeID]int // inFlight counts the messages to each peer that await a response.
}

// Gossip is one gossip message: its recipient, and the nodes whose entries it carries.
type Gossip struct {
	To    foci.NodeID
	Nodes []foci.NodeID
}

// PeerUp records that a peer is reachable.
func (s *Spread) PeerUp(id foci.NodeID) {
	s.fresh = append(s.fresh, id)
	if _, known := s.at[id]; known {
		return
	}
	if s.at == nil {
		s.at = make(map[foci.NodeID]int)
	}
	s.at[id] = len(s.up)
	s.up = append(s.up, id)
}

// PeerDown records that a peer is unreachable.
func (s *Spread) PeerDown(id foci.NodeID) {
	s.fresh = slices.DeleteFunc(s.fresh, func(c foci.NodeID) bool { return c == id })
	i, known := s.at[id]
	if !known {
		return
	}
	last := len(s.up) - 1
	s.up[i] = s.up[last]
	s.at[s.up[i]] = i
	s.up = s.up[:last]
	delete(s.at, id)
}

// Learned records the result of a merge, and reports whether there is anything to send.
func (s *Spread) Learned(from foci.NodeID, c *Changes) bool {
	for _, id := range c.Nodes {
		if s.toForward == nil {
			s.toForward = make(map[foci.NodeID]foci.NodeID)
		}
		s.toForward[id] = from
	}
	s.self = s.self || c.Self
	return s.Waiting()
}

// Moved records that this node's own entry has changed.
func (s *Spread) Moved() { s.self = true }

// Leave records that this node's entry announces the node's departure. That entry is the last
// gossip that the node sends.
func (s *Spread) Leave() { s.self, s.leaving = true, true }

// Finished records that a message returned by Flush got a response, was lost or could not be sent.
func (s *Spread) Finished(to foci.NodeID) {
	if s.inFlight[to]--; s.inFlight[to] <= 0 {
		delete(s.inFlight, to)
	}
}

// Waiting reports whether there is anything to send.
func (s *Spread) Waiting() bool { return s.self || len(s.toForward)+len(s.fresh) > 0 }

// Flush returns the pending gossip, one message for each peer. The caller chooses how often to
// flush, and updates in between are batched. self is this node's ID. random must return a
// number below its argument.
func (s *Spread) Flush(self foci.NodeID, random func(n int) int) []Gossip {
	byPeer := make(map[foci.NodeID][]foci.NodeID)
	first := s.fresh
	if s.self {
		first = s.up
	}
	for _, to := range first {
		if !self.IsZero() && len(byPeer[to]) == 0 {
			byPeer[to] = append(byPeer[to], self)
		}
	}
	ids := make([]foci.NodeID, 0, len(s.toForward))
	for id := range s.toForward {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, compareIDs) // keeps simulation runs deterministic
	for _, id := range ids {
		for _, to := range s.randomPeers(id, s.toForward[id], random) {
			byPeer[to] = append(byPeer[to], id)
		}
	}
	s.self, s.toForward, s.fresh = false, nil, nil
	out := make([]Gossip, 0, len(byPeer))
	for to, ids := range byPeer {
		if s.inFlight[to] < MaxInFlight || s.leaving {
			s.start(to)
			out = append(out, Gossip{To: to, Nodes: ids})
		}
	}
	slices.SortFunc(out, func(a, b Gossip) int { return compareIDs(a.To, b.To) })
	return out
}

func (s *Spread) start(to foci.NodeID) {
	if s.inFlight == nil {
		s.inFlight = make(map[foci.NodeID]int)
	}
	s.inFlight[to]++
}

// randomPeers returns up to Fanout random peers, excluding the two nodes given as arguments.
func (s *Spread) randomPeers(about, from foci.NodeID, random func(n int) int) []foci.NodeID {
	var out []foci.NodeID
	for range 4 * Fanout { // the extra draws make up for draws that pick an excluded peer
		if len(s.up) == 0 || len(out) == Fanout {
			break
		}
		id := s.up[random(len(s.up))]
		if id != about && id != from && !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}

// Up returns the reachable peers.
func (s *Spread) Up() []foci.NodeID { return slices.Clone(s.up) }

func compareIDs(a, b foci.NodeID) int { return slices.Compare(a[:], b[:]) }
