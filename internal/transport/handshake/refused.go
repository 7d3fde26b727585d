package handshake

import (
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/auth"
)

// RefusedPeer is the error of [Endpoint.Accept] for a peer that was refused although it has proven its
// identity.
type RefusedPeer struct {
	Principal rights.Principal
	Err       error
}

// Error implements error.
func (r *RefusedPeer) Error() string { return r.Err.Error() }

// Unwrap returns the reason for the refusal.
func (r *RefusedPeer) Unwrap() error { return r.Err }

// withPeer adds the name in a peer's certificate to err, if a trusted authority vouches for that name.
func withPeer(cert *auth.PeerCertificate, err error) error {
	if name := cert.Name(); !name.IsZero() {
		return &RefusedPeer{name.Principal(), err}
	}
	return err
}
