package node

import "github.com/foci-store/foci/internal/core/share"

// BeginWriteBacks takes as many of the slots for write-backs as a peer gets, and
// returns how to give them back.
func (n *Node) BeginWriteBacks(who share.Who) (taken int, end func()) {
	return n.replicas.readRepairs.exhaust(who)
}

// BeginReads is like BeginWriteBacks for the slots of disk reads.
func (n *Node) BeginReads(who share.Who) (taken int, end func()) { return n.slow.reads.exhaust(who) }

func (s *slots) exhaust(who share.Who) (taken int, end func()) {
	var held []*share.Part
	for {
		slot, err := s.take(who)
		if err != nil {
			break
		}
		held = append(held, slot)
	}
	return len(held), func() {
		for _, slot := range held {
			s.release(slot)
		}
	}
}
