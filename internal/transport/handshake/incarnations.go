package handshake

import (
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/frame"
)

// unauthenticatedTTL is how long an unauthenticated incarnation stays in force after it was last seen.
const unauthenticatedTTL = time.Minute

// incarnations records the newest incarnation seen of each node, on incoming and
// outgoing channels. Older incarnations are rejected: such a process should
// have exited, or runs on a copy of the node's directory.
//
// An incarnation must pass [route.Plausible]. How long it is remembered
// depends on authentication:
//
//   - If a certificate proves the node's ID, only the node can claim an
//     incarnation (or the holder of a stolen cluster key, until the key is
//     replaced). The record lasts while this process runs and trusts the same
//     authorities.
//   - Otherwise any peer can claim an incarnation. The record lasts for a
//     minute after the incarnation was last seen, and beyond that while a
//     channel of that incarnation is open. This bounds how long a forged
//     incarnation can lock the node out.
type incarnations struct {
	mu   sync.Mutex
	seen map[foci.NodeID]incarnationRecord // guarded by mu
}

type incarnationRecord struct {
	inc           foci.Incarnation
	authenticated bool  // a certificate authenticated the incarnation
	at            int64 // nanoseconds since 1970
}

// expired returns the incarnation that is recorded for a node. The second result is true if that incarnation is newer
// than inc, is unauthenticated, and was last seen more than unauthenticatedTTL ago. The caller must then forget the
// record, unless a channel of that incarnation is still open.
func (n *incarnations) expired(node foci.NodeID, inc foci.Incarnation, now int64) (foci.Incarnation, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m, found := n.seen[node]
	age := time.Duration(now - m.at)
	return m.inc, found && inc < m.inc && !m.authenticated && (age < 0 || age >= unauthenticatedTTL)
}

// markUnauthenticated marks all incarnations as unauthenticated, and as last seen at the given time.
func (n *incarnations) markUnauthenticated(now int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, m := range n.seen {
		n.seen[id] = incarnationRecord{m.inc, false, now}
	}
}

// forget drops an incarnation of a node.
func (n *incarnations) forget(node foci.NodeID, inc foci.Incarnation) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.seen[node].inc == inc {
		delete(n.seen, node)
	}
}

// record records an incarnation, or fails with Denied when a newer one is known.
func (n *incarnations) record(node foci.NodeID, inc foci.Incarnation, authenticated bool, now int64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	known, found := n.seen[node]
	// Ignore a recorded incarnation that is too far in the future. It was accepted
	// while the local clock was far ahead.
	if found && inc < known.inc && route.Plausible(known.inc, now) {
		return &foci.Error{
			Kind: foci.Denied, Where: "node " + node.Short(), Msg: "this is an old process of a node that has since been restarted",
			Fix: "two processes run under one node ID: stop the older one, and never copy a node's directory",
		}
	}
	if n.seen == nil {
		n.seen = map[foci.NodeID]incarnationRecord{}
	}
	if !found && len(n.seen) >= foci.MaxNodes {
		for other := range n.seen { // evict any node; it is recorded again when it returns
			delete(n.seen, other)
			break
		}
	}
	n.seen[node] = incarnationRecord{inc, authenticated, now}
	return nil
}

// IsClockRefusal reports whether a handshake has failed because two clocks differ by a day or more.
func IsClockRefusal(err error) bool {
	// Package auth has its own error for a certificate that has really expired. This error therefore means that the
	// certificate is not valid yet.
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	return errors.Is(err, frame.ErrClock) || isInvalid && invalid.Reason == x509.Expired
}

// checkIncarnation checks that a peer's incarnation is plausible and that no newer incarnation of the same node is
// known.
func (e *Endpoint) checkIncarnation(peer *Identity) error {
	now := e.cfg.Now()
	if !route.Plausible(peer.Incarnation, now) {
		return &foci.Error{
			Kind: foci.Denied, Where: "node " + peer.Node.Short(),
			Msg: fmt.Sprintf("its incarnation %d is more than %v ahead of the clock of node %s", peer.Incarnation, route.MaxAhead, e.cfg.Node.Short()),
			Fix: "correct the wrong clock, and restart the node whose clock was ahead", Err: foci.Cause(frame.ErrClock),
		}
	}
	if known, expired := e.incarnations.expired(peer.Node, peer.Incarnation, now); expired {
		if e.cfg.HasChannel(peer.Node, known) {
			_ = e.incarnations.record(peer.Node, known, false, now) // refresh the record; fails only if a newer one exists
		} else {
			e.incarnations.forget(peer.Node, known)
		}
	}
	return e.RecordIncarnation(peer)
}

// RecordIncarnation records the peer's incarnation, and fails with Denied if a newer one
// is known. Call it again after the handshake, because a newer process may have
// connected in the meantime.
func (e *Endpoint) RecordIncarnation(peer *Identity) error {
	return e.incarnations.record(peer.Node, peer.Incarnation, peer.Principal.IsNode(), e.cfg.Now())
}
