package operation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/txn"
)

// This file has the parts of the story player that concern forwarding.

func nameOf(node foci.NodeID) string { return string('a' + rune(node[0]) - 1) }

// route sends a group's requests to its owner. Nodes that the story lists as relayed are reached through node a.
func (s *player) route(to txn.Target, _ foci.Class) (txn.Path, error) {
	owner := s.nodes["owners"][to.Group-1 : to.Group]
	if strings.Contains(s.nodes["relayed"], owner) {
		return txn.Path{Peer: s.node(owner), Relay: s.node("a")}, nil
	}
	return txn.Path{Peer: s.node(owner)}, nil
}

func (s *player) forwarding(mode string) txn.ForwardConfig {
	var tickets uint64
	cfg := txn.ForwardConfig{Ticket: func() uint64 { tickets++; return tickets }}
	if err := cfg.Mode.UnmarshalText([]byte(mode)); err != nil {
		s.T.Fatal(err)
	}
	cfg.Peer = func(node foci.NodeID) txn.PeerKind {
		for list, kind := range map[string]txn.PeerKind{"plain": txn.PlainPeer, "loopback": txn.LoopbackPeer, "self": txn.SelfPeer} {
			if strings.Contains(s.nodes[list], nameOf(node)) {
				return kind
			}
		}
		return txn.ForwardingPeer
	}
	return cfg
}

// forwardingOf describes an attempt's relay, or its part in an upload.
func forwardingOf(a *Attempt) string {
	switch {
	case a.IsCopy() && a.Body == nil:
		return fmt.Sprintf(", copied by %s with ticket %d", nameOf(a.Relay), a.Ticket)
	case a.Ticket != 0:
		return fmt.Sprintf(", ticket %d, copies %d", a.Ticket, a.Copies)
	case !a.Relay.IsZero():
		return ", through " + nameOf(a.Relay)
	}
	return ""
}

// declined returns the delivery of a copy request that the forwarder did not send to the replica.
func declined(kind foci.Kind) txn.Delivery {
	d := txn.Delivery{AttemptOutcome: txn.NotSent, Relayed: true, Err: foci.Errorf(kind, "the copy was not sent")}
	if kind == foci.Busy {
		d.AttemptOutcome = txn.Refused
	}
	return d
}

// status lists the pending requests and the counters of forwarding.
func (s *player) status() (lines []string) {
	for p, ref := range s.m.txns.Pending(s.Now) {
		line := fmt.Sprintf("%s at %s: %s", ref.(*request).op.Ref, nameOf(p.Peer), p.State)
		if p.Forwarded {
			line += ", forwarded by " + nameOf(p.Via)
		}
		if p.Copies > 0 {
			line += fmt.Sprintf(", copies %d", p.Copies)
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	n := s.m.Counters()
	return append(lines, fmt.Sprintf("forwarded %d, fallbacks %d", n.Forwarded, n.ForwardFallbacks))
}
