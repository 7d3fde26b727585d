package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"sync/atomic"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/transport/auth"
)

// expiries implements node.ExpirySource.
type expiries struct {
	keys        *auth.Keys
	s3, console atomic.Pointer[servedCertificate] // Each pointer is nil unless its listener serves HTTPS.
}

// servedCertificate follows the certificate of one listener.
type servedCertificate struct {
	first   *tls.Certificate
	current func() *tls.Certificate
}

// follow starts to report the certificates of the listeners.
func (e *expiries) follow(f *listeners) {
	if c := f.certificate; c != nil && f.s3 != nil {
		e.s3.Store(&servedCertificate{c.Load(), c.Load})
	}
	if c := f.consoleCertificate; c != nil {
		e.console.Store(&servedCertificate{c.get(), c.get})
	}
}

func (e *expiries) Served() []report.Expiry {
	return append(e.s3.Load().describe(report.ExpiringS3Certificate), e.console.Load().describe(report.ExpiringConsoleCertificate)...)
}

// describe returns the chain's expiries. A self-signed certificate counts as manually renewed until the running node
// sees a renewal. An issuer that expires before the leaf also counts as manually renewed, because the leaf's renewal
// may come too late.
func (s *servedCertificate) describe(what string) []report.Expiry {
	if s == nil {
		return nil
	}
	c := s.current()
	all := auth.ChainExpiries(what, "", c.Certificate...)
	for i := range all {
		all[i].Manual = bytes.Equal(c.Leaf.RawIssuer, c.Leaf.RawSubject) && !c.Leaf.NotAfter.After(s.first.Leaf.NotAfter) || all[i].Ends.Before(c.Leaf.NotAfter)
	}
	return all
}

func (e *expiries) Stored(ctx context.Context, p *peer.Peer) ([]report.Expiry, error) {
	session := client.Hosted(p).Session(client.SessionOptions{})
	destinations, err := destination.OnNode(session, e.keys).Expiries(ctx)
	if err != nil {
		return nil, err
	}
	providers, err := openid.Store{Session: session}.Expiries(ctx, e.keys)
	return append(destinations, providers...), err
}
