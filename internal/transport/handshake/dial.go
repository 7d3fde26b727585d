package handshake

import (
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
)

// Target describes the channel to open.
type Target struct {
	Node  foci.NodeID // the expected node; zero = any
	Table foci.Table  // the route table of the dialled address
	Class foci.Class
	Index int
}

// Dial runs the dialling side of a handshake on a connection.
func (e *Endpoint) Dial(conn net.Conn, to Target) (*Opened, error) {
	conn, cert, err := e.dialTLS(conn, to)
	if err != nil {
		return nil, err
	}
	hello := &Hello{
		Protocol: e.cfg.Protocol,
		Cluster:  e.Cluster(), Node: e.cfg.Node, Incarnation: e.cfg.Incarnation, Role: e.cfg.Role,
		Expect: to.Node, Class: to.Class, Index: uint16(to.Index), Table: to.Table, Window: e.cfg.Window,
		Auth: e.cfg.Auth.Step(), Packing: frame.AllPackings,
	}
	w, err := e.sendHello(conn, hello)
	if err != nil {
		return nil, err
	}
	peer := identity(cert.Name(), conn, Identity{Node: w.Node, Incarnation: w.Incarnation, Role: w.Role, Table: w.Table})
	if err := e.checkWelcome(w, hello, cert.Name()); err != nil {
		return nil, err
	}
	if err := e.checkIncarnation(&peer); err != nil {
		return nil, err
	}
	return &Opened{
		Conn: conn, Peer: peer, Certificate: cert, Class: to.Class, Index: to.Index,
		Window: w.Window, Streams: w.Streams, Packing: w.Packing,
	}, nil
}

// sendHello sends hello and reads the welcome or the refusal.
func (e *Endpoint) sendHello(conn net.Conn, hello *Hello) (*Welcome, error) {
	nonce := e.selfDials.begin()
	defer e.selfDials.end(nonce)
	hello.Proof = nonce[:]
	if _, err := conn.Write(frame.Append(nil, &frame.Header{Type: frame.Hello}, hello.Append(nil), nil)); err != nil {
		return nil, err
	}
	h, contents, err := ReadFrame(conn)
	switch {
	case err != nil:
		return nil, err
	case h.Type == frame.Refuse && e.selfDials.received(nonce):
		return nil, ErrSelf
	case h.Type == frame.Refuse:
		return nil, e.refusal(contents)
	case h.Type != frame.Welcome:
		return nil, foci.Errorf(foci.Protocol, "the peer answered the hello with a frame of type %d", h.Type)
	}
	w := new(Welcome)
	return w, codec.Unmarshal(contents, w)
}

// refusal decodes the reason why a peer has refused the hello. A node of release 0.8.0 or earlier refuses a different
// protocol without [wire.CauseProtocol], and without naming the side to upgrade.
func (e *Endpoint) refusal(contents []byte) error {
	err := frame.DecodeError(foci.NodeID{}, contents)
	_, isDecoded := errors.AsType[*frame.PeerError](err)
	if !isDecoded || foci.KindOf(err) != foci.Protocol || errors.Is(err, frame.ErrOtherProtocol) {
		return err
	}
	return &foci.Error{
		Kind: foci.Protocol, Err: foci.Cause(frame.ErrOtherProtocol),
		Msg: fmt.Sprintf("this program speaks protocol %d, and the node speaks an older protocol", e.cfg.Protocol),
		Fix: "upgrade the node to release " + release.Version + ", or use a program of the node's release",
	}
}

// checkWelcome validates a welcome. With TLS, the certName argument is the name in the peer's
// certificate.
func (e *Endpoint) checkWelcome(w *Welcome, hello *Hello, certName auth.Name) error {
	switch {
	case w.Protocol != hello.Protocol:
		return foci.Errorf(foci.Protocol, "the peer has responded with protocol %d, but this program speaks protocol %d", w.Protocol, hello.Protocol)
	case w.Auth != hello.Auth:
		return foci.Errorf(foci.Denied, "the peer uses authentication step %d, but this process requested step %d", w.Auth, hello.Auth)
	case w.Node.IsZero():
		return foci.Errorf(foci.Protocol, "the peer has no node ID")
	case w.Node == e.cfg.Node:
		return ErrSelf
	case !hello.Expect.IsZero() && w.Node != hello.Expect:
		return foci.Errorf(foci.Denied, "the node at this address is %v, not %v", w.Node, hello.Expect)
	}
	if w.Auth == auth.StepTLS {
		if err := certName.Admit(w.Cluster, w.Node, foci.RoleData); err != nil {
			return foci.Errorf(foci.Denied, "the peer presented a certificate that is not its own: %w", err)
		}
		e.cfg.Auth.Certificates().ObserveDigest(w.Proof)
	}
	return e.checkCluster(w.Cluster)
}

// ReadFrame reads exactly one handshake frame, with no read-ahead. The frame must be short, which
// bounds the memory that an unauthenticated peer can use.
func ReadFrame(src io.Reader) (frame.Header, []byte, error) {
	var h frame.Header
	var header [frame.HeaderSize]byte
	if _, err := io.ReadFull(src, header[:]); err != nil {
		return h, nil, err
	}
	if header[0] == recordHandshake && header[1] == 3 {
		return h, nil, errSpeaksTLS
	}
	if err := frame.ParseHeader(header[:], &h); err != nil {
		return h, nil, err
	}
	switch h.Type {
	case frame.Hello, frame.Welcome, frame.Refuse:
	default:
		return h, nil, foci.Errorf(foci.Protocol, "the channel begins with a frame of type %d", h.Type)
	}
	contents := make([]byte, h.Size)
	_, err := io.ReadFull(src, contents)
	if err == nil && frame.Checksum(0, contents) != h.Sum {
		err = foci.Errorf(foci.Protocol, "the first frame is damaged: its checksum does not match")
	}
	return h, contents, err
}
