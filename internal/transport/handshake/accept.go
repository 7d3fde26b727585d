package handshake

import (
	"errors"
	"fmt"
	"net"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
)

// Arrival is an accepted connection whose peer is authenticated. The caller must call Welcome or
// Refuse on it.
type Arrival struct {
	Opened
	welcome Welcome
}

// Accept runs the listening side of a handshake: TLS, if configured, and then the hello. The table
// argument is the listener's route table. If Accept rejects the peer's hello or certificate, it
// sends the reason to the peer. Otherwise the caller must respond through the returned Arrival.
func (e *Endpoint) Accept(raw net.Conn, table foci.Table) (*Arrival, error) {
	conn, cert, err := e.acceptTLS(raw)
	if err != nil {
		return nil, err
	}
	h, contents, err := ReadFrame(conn)
	if errors.Is(err, errSpeaksTLS) {
		return nil, refuse(conn, e.wrongStep(auth.StepTLS))
	}
	if err != nil {
		return nil, err
	}
	if h.Type != frame.Hello {
		return nil, foci.Errorf(foci.Protocol, "the channel begins with a frame of type %d", h.Type)
	}
	hello, err := e.parseHello(contents)
	if err == nil {
		err = e.checkHello(&hello, cert.Name())
	}
	if err != nil {
		return nil, withPeer(cert, refuse(conn, err))
	}
	peer := identity(cert.Name(), conn, Identity{Node: hello.Node, Incarnation: hello.Incarnation, Role: hello.Role, Table: table})
	if !peer.Node.IsZero() {
		if err := e.checkIncarnation(&peer); err != nil {
			return nil, withPeer(cert, refuse(conn, err))
		}
	}
	a := &Arrival{
		Opened: Opened{
			Conn: conn, Peer: peer, Certificate: cert, Class: hello.Class, Index: int(hello.Index),
			Window: hello.Window, Streams: e.cfg.Streams, Packing: hello.Packing,
		},
		welcome: Welcome{
			Protocol: e.cfg.Protocol, Cluster: e.Cluster(), Node: e.cfg.Node, Incarnation: e.cfg.Incarnation, Role: e.cfg.Role,
			Table: table, Window: e.cfg.Window, Streams: e.cfg.Streams, Auth: hello.Auth, Packing: frame.AllPackings,
		},
	}
	if certs := e.cfg.Auth.Certificates(); certs != nil {
		a.welcome.Proof = certs.Digest()
	}
	return a, nil
}

// Welcome opens the channel.
func (a *Arrival) Welcome() error {
	removeLimits(a.Conn)
	_, err := a.Conn.Write(frame.Append(nil, &frame.Header{Type: frame.Welcome}, a.welcome.Append(nil), nil))
	return err
}

// Refuse rejects the channel. It sends the given error to the peer as the reason, and returns that
// error.
func (a *Arrival) Refuse(cause error) error { return refuse(a.Conn, cause) }

// parseHello decodes a hello. It compares the protocols first, because the other fields may differ between protocols.
func (e *Endpoint) parseHello(contents []byte) (hello Hello, err error) {
	r := codec.NewReader(contents)
	if theirs := readProtocol(r); !r.Bad() && theirs != e.cfg.Protocol {
		return hello, e.otherProtocol(theirs)
	}
	err = codec.Unmarshal(contents, &hello)
	return hello, err
}

// otherProtocol returns the refusal for a dialer that has another protocol. Both sides log the text.
func (e *Endpoint) otherProtocol(theirs uint16) error {
	node := "node " + e.cfg.Node.Short()
	err := &foci.Error{
		Kind: foci.Protocol, Err: foci.Cause(frame.ErrOtherProtocol),
		Msg: fmt.Sprintf("the connecting program speaks protocol %d, and %s speaks protocol %d", theirs, node, e.cfg.Protocol),
		Fix: "upgrade the connecting program to release " + release.Version,
	}
	if theirs > e.cfg.Protocol {
		err.Fix = "upgrade " + node + ", which runs release " + release.Version
	}
	return err
}

// checkHello validates a hello. With TLS, the certName argument is the name in the peer's certificate.
func (e *Endpoint) checkHello(h *Hello, certName auth.Name) error {
	ours := e.Cluster()
	switch {
	case h.Auth > auth.StepTLS:
		return foci.Errorf(foci.Denied, "authentication step %d is unknown", h.Auth)
	case h.Auth != e.cfg.Auth.Step():
		return e.wrongStep(h.Auth)
	case h.Cluster != "" && ours != "" && h.Cluster != ours:
		return foci.Errorf(foci.Denied, "the dialling side expects cluster %q, node %s belongs to cluster %q", h.Cluster, e.cfg.Node.Short(), ours)
	case !h.Expect.IsZero() && h.Expect != e.cfg.Node:
		return foci.Errorf(foci.Denied, "the dialling side expects node %v, this is node %v", h.Expect, e.cfg.Node)
	case h.Node == e.cfg.Node:
		e.selfDials.recognise(h.Proof)
		return foci.Errorf(foci.Denied, "the dialling side has the same node ID as this node, %v", h.Node)
	case h.Node.IsZero() != (h.Role == foci.RoleTransport):
		return foci.Errorf(foci.Denied, "members must have a node ID and transport clients must not; the dialling side is a %v with ID %v", h.Role, h.Node)
	}
	if h.Auth == auth.StepTLS {
		return certName.Admit(ours, h.Node, h.Role)
	}
	return nil
}

// wrongStep returns the error for a peer whose authentication method differs
// from this node's.
func (e *Endpoint) wrongStep(theirs uint8) error {
	node := "node " + e.cfg.Node.Short()
	err := &foci.Error{Kind: foci.Denied}
	switch ours := e.cfg.Auth.Step(); {
	case ours == auth.StepNone && theirs == auth.StepTLS:
		err.Msg, err.Fix = "this side uses TLS, but "+node+" has neither key nor certificate", "set key or [tls] in that node's foci.toml, or connect without a credential"
	default:
		err.Msg = node + " requires TLS and a certificate"
		err.Fix = "clients: --credential FILE or FOCI_CREDENTIAL; nodes: key or [tls] in foci.toml"
	}
	return err
}

// refuse sends the given error to the peer in a refuse frame, and returns that error.
func refuse(conn net.Conn, cause error) error {
	w := frame.EncodeError(cause)
	_, _ = conn.Write(frame.Append(nil, &frame.Header{Type: frame.Refuse}, w.Append(nil), nil)) // best effort
	return cause
}
