package handshake

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
)

// recordHandshake is the first byte that a TLS peer sends.
const recordHandshake = 0x16

// errSpeaksTLS is returned by [ReadFrame] when the peer sends the start of a TLS record instead of a
// frame.
var errSpeaksTLS = foci.Errorf(foci.Protocol, "the peer uses TLS")

// InvitedFirst is the first byte that an invited machine sends. Neither TLS nor a frame begins with this byte.
const InvitedFirst = 'J'

// ErrInvited is the result of [Endpoint.Accept] after [Config.Invited] has served the connection.
var ErrInvited = errors.New("the connection has served an invitation")

// ErrForeignNode is the result of [Endpoint.Accept] for a caller that has rejected this node's certificate. That caller
// claims to be a data node, and expects a member of its own cluster at this address. The claim is not authenticated.
var ErrForeignNode = foci.Errorf(foci.Denied, "a node with another cluster key expects a member of its cluster at this address")

// dialTLS runs the dialling side of TLS if this process has a certificate. It returns the peer's
// certificate, or nil without TLS.
func (e *Endpoint) dialTLS(conn net.Conn, to Target) (net.Conn, *auth.PeerCertificate, error) {
	certs := e.cfg.Auth.Certificates()
	if certs == nil {
		return conn, nil, nil
	}
	dial := certs.Dial
	if e.cfg.Role == foci.RoleData && !to.Node.IsZero() {
		dial = certs.DialMember
	}
	c := dial(frame.UnderTLS(conn))
	err := c.Handshake()
	var plain tls.RecordHeaderError
	var alert tls.AlertError
	switch {
	case err == nil:
		cert, err := c.Peer()
		return c.Conn, cert, err
	case errors.As(err, &plain) && string(plain.RecordHeader[:4]) == "FOC1":
		err = &foci.Error{
			Kind: foci.Denied, Msg: "the node does not use TLS: it has neither key nor certificate",
			Fix: "set key or [tls] in that node's foci.toml, or connect without a credential",
		}
	case errors.As(err, &alert):
		err = foci.Errorf(foci.Denied, "TLS: %w", err)
	}
	return conn, nil, err
}

// maxUnauthenticated is how many bytes TLS may read from a peer before it is
// authenticated: enough for its first message and a chain of certificates.
const maxUnauthenticated = 16 << 10

// tlsLimitDivisor limits the concurrent TLS handshakes to Config.Unauthenticated /
// tlsLimitDivisor. Above that limit, the oldest handshake's connection is closed. A handshake
// uses up to 45 KiB, and a connection that waits for its first byte uses 5 KiB, so the average
// per unauthenticated connection stays below 16 KiB.
const tlsLimitDivisor = 4

// limitedConn wraps an accepted connection, below TLS, and applies two limits until the peer
// is authenticated. It caps the bytes read, and thus memory. It also caps how many handshakes
// use the CPU at once: a handshake holds a slot of the cpuSlots semaphore, except while it
// waits for the peer.
type limitedConn struct {
	net.Conn
	cpuSlots      chan struct{}
	remaining     int    // bytes that may still be read
	first         []byte // bytes that await has read ahead
	holdsSlot     bool   // the connection holds a slot of the cpuSlots semaphore
	authenticated bool

	closeOnce sync.Once
	closed    chan struct{}
}

// Close closes the connection and ends any wait for a CPU slot. An evicted handshake thus frees its
// memory immediately, even if many other handshakes are waiting for a slot.
func (s *limitedConn) Close() error {
	s.closeOnce.Do(func() { close(s.closed) })
	return s.Conn.Close()
}

// takeSlot waits for a CPU slot. It fails if the connection is closed first.
func (s *limitedConn) takeSlot() error {
	select {
	case s.cpuSlots <- struct{}{}:
		s.holdsSlot = true
		return nil
	case <-s.closed:
		return net.ErrClosed
	}
}

// releaseSlot gives up the connection's CPU slot, and reports whether it held one.
func (s *limitedConn) releaseSlot() bool {
	if !s.holdsSlot {
		return false
	}
	s.holdsSlot = false
	<-s.cpuSlots
	return true
}

// await waits for the first byte.
func (s *limitedConn) await() error {
	s.first = make([]byte, 1)
	_, err := s.Conn.Read(s.first)
	return err
}

// NetConn returns the underlying connection.
func (s *limitedConn) NetConn() net.Conn { return s.Conn }

// Read reads from the connection, subject to the limits. The fields need no lock, because a single
// goroutine reads a channel for its whole life.
func (s *limitedConn) Read(p []byte) (int, error) {
	if s.authenticated {
		return s.Conn.Read(p)
	}
	if len(s.first) > 0 {
		n := copy(p, s.first)
		s.first = s.first[n:]
		return n, nil
	}
	if s.remaining == 0 {
		return 0, foci.Errorf(foci.TooLarge, "an unauthenticated peer sent more than %d bytes", maxUnauthenticated)
	}
	heldSlot := s.releaseSlot()
	n, err := s.Conn.Read(p[:min(len(p), s.remaining)])
	s.remaining -= n
	if heldSlot {
		if err := s.takeSlot(); err != nil {
			return 0, err
		}
	}
	return n, err
}

// handshake runs the server side of TLS and validates the peer's certificate. Both steps are
// CPU-heavy, so handshake holds a slot of the cpuSlots semaphore. tlsOK is false if TLS itself
// failed.
func (s *limitedConn) handshake(c auth.Conn) (cert *auth.PeerCertificate, tlsOK bool, err error) {
	if err := s.takeSlot(); err != nil {
		return nil, false, err
	}
	defer s.releaseSlot()
	if err := c.Handshake(); err != nil {
		return nil, false, err
	}
	cert, err = c.Peer()
	return cert, true, err
}

// removeLimits removes the limits of a limitedConn after its peer has authenticated.
func removeLimits(conn net.Conn) {
	if c, is := conn.(*tls.Conn); is {
		if s, is := c.NetConn().(*limitedConn); is {
			s.authenticated = true
		}
	}
}

// acceptTLS runs the listening side of TLS if this process has a certificate. It returns the peer's
// certificate, or nil without TLS.
func (e *Endpoint) acceptTLS(conn net.Conn) (net.Conn, *auth.PeerCertificate, error) {
	certs := e.cfg.Auth.Certificates()
	if certs == nil {
		return conn, nil, nil
	}
	s := &limitedConn{Conn: frame.UnderTLS(conn), cpuSlots: e.cpuSlots, remaining: maxUnauthenticated, closed: make(chan struct{})}
	if err := s.await(); err != nil {
		return conn, nil, err
	}
	if s.first[0] == plainFirst {
		return conn, nil, e.refusePlain(s)
	}
	defer e.inTLS.enter(s)()
	if s.first[0] == InvitedFirst && e.cfg.Invited != nil {
		return conn, nil, cmp.Or(e.cfg.Invited(s), ErrInvited)
	}
	c := certs.Accept(s)
	cert, tlsOK, err := s.handshake(c)
	switch {
	case !tlsOK && c.IsRejectedAsMember(err):
		return conn, nil, ErrForeignNode
	case !tlsOK:
		return conn, nil, foci.Errorf(foci.Denied, "TLS: %w", err)
	case err != nil:
		return conn, nil, withPeer(cert, refuse(c.Conn, err))
	}
	return c.Conn, cert, nil
}

// plainFirst is the first byte of a frame without TLS.
const plainFirst = 'F'

// refusePlain reads the hello of a peer without TLS, only to explain the refusal. It
// reads nothing else.
func (e *Endpoint) refusePlain(conn net.Conn) error {
	h, contents, err := ReadFrame(conn)
	if err != nil {
		return err
	}
	if h.Type != frame.Hello {
		return foci.Errorf(foci.Protocol, "the channel begins with a frame of type %d", h.Type)
	}
	hello, err := e.parseHello(contents)
	if err == nil {
		err = e.wrongStep(hello.Auth)
	}
	return refuse(conn, err)
}
