package membership

import (
	"bytes"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// prover signs this node's route and verifies other routes, using certificates.
// A cluster without certificates has no prover.
type prover interface {
	// Sign signs with this process's certificate.
	Sign(msg []byte) (cert, sig []byte, err error)
	// VerifyMember checks a signature and returns the signing node. It rejects
	// client certificates.
	VerifyMember(cert, msg, sig []byte, now time.Time) (foci.NodeID, error)
}

// verifies reports whether a peer checks route proofs. Transport clients accept every route.
func verifies(peer mesh.Identity) bool {
	return peer.Role != foci.RoleTransport
}

// maxBadProofs is the number of invalid proofs after which the rest of a
// message is ignored.
const maxBadProofs = 16

// proofs signs our own route and verifies the routes of other nodes.
type proofs struct {
	*env
	prover     prover // nil if the cluster does not sign routes
	onResigned func() // called after our own route is signed again
}

// init signs our own route if this process is a member and has certificates.
func (p *proofs) init() {
	if c := p.cfg.Auth.Certificates(); c != nil && p.isMember() {
		p.prover = c
		p.view.signBy(p.sign)
	}
}

// sign signs our own route. The caller holds view.mu.
func (p *proofs) sign(e *wire.Route) wire.RouteProof {
	cert, sig, err := p.prover.Sign(e.Signed())
	if err == nil && (len(cert) > wire.MaxProofCert || len(sig) > wire.MaxProofSig) {
		err = &foci.Error{
			Kind: foci.TooLarge, Msg: "the certificate or its signatures are too long to be sent with a route", Fix: "use a certificate like those from foci init: a P-256 or Ed25519 key, and at most 2 KiB",
		}
	}
	if err != nil {
		p.log.Error("cannot sign this node's route, so other members will reject its addresses", "err", err)
		return wire.RouteProof{}
	}
	return wire.RouteProof{Cert: cert, Sig: sig}
}

// renew signs and gossips a new version of our own route if our certificate has
// changed.
func (p *proofs) renew() {
	if p.prover == nil {
		return
	}
	cert, _, err := p.prover.Sign(nil) // Sign reloads certificate files that have changed
	if err != nil {
		return // the old proof stays valid until its certificate expires
	}
	if p.view.renew(cert, p.cfg.Host.Wall()) {
		p.onResigned()
	}
}

// acceptableRoutes filters routes to those that a peer would accept. If the peer checks
// proofs, unsigned routes are dropped.
func (p *proofs) acceptableRoutes(peer mesh.Identity, routes []wire.Route) []wire.Route {
	if p.prover == nil || !verifies(peer) {
		return routes
	}
	return slices.DeleteFunc(routes, func(e wire.Route) bool { return e.Proof.IsZero() })
}

// verifiedRoutes returns the received entries that would change the known routes and carry a
// valid proof. Without certificates, it returns all entries with their proofs
// removed.
func (p *proofs) verifiedRoutes(from *mesh.Identity, entries []wire.Route) []wire.Route {
	if p.prover == nil {
		for i := range entries {
			entries[i].Proof = wire.RouteProof{}
		}
		return entries
	}
	now := p.cfg.Host.Wall()
	candidates := p.view.unverifiedRoutes(entries, now)
	var good []wire.Route
	bad := 0
	for i := range candidates {
		e := &candidates[i]
		err := p.verify(e, time.Unix(0, now))
		if err == nil {
			good = append(good, *e)
			continue
		}
		bad++
		p.log.Warn("route refused", "node", e.Node, "told by", from.Node, "err", err)
		if bad >= maxBadProofs {
			break
		}
	}
	return good
}

// verify checks an entry's proof.
func (p *proofs) verify(e *wire.Route, now time.Time) error {
	if e.Proof.IsZero() {
		return foci.Errorf(foci.Denied, "the route is not signed by its node")
	}
	signer, err := p.prover.VerifyMember(e.Proof.Cert, e.Signed(), e.Proof.Sig, now)
	switch {
	case err != nil:
		return err
	case signer != e.Node:
		return foci.Errorf(foci.Denied, "the route is signed by a different node, %v", signer)
	}
	return nil
}

func (v *view) signBy(sign func(*wire.Route) wire.RouteProof) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.routes.SignBy(sign)
}

// renew creates a new version of our own route if the route was signed with a certificate other
// than cert. It reports whether it created a new version.
func (v *view) renew(cert []byte, now int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if bytes.Equal(cert, v.routes.Self().Proof.Cert) || !v.routes.Renew(now) {
		return false
	}
	v.spread.Moved()
	return true
}

// unverifiedRoutes returns the entries that would change the known routes, and whose proofs must therefore be
// checked.
func (v *view) unverifiedRoutes(entries []wire.Route, now int64) []wire.Route {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Unproved(entries, now)
}
