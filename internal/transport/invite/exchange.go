package invite

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/handshake"
)

const (
	greeting             = string(handshake.InvitedFirst) + "OIN1"
	tagValid, tagInvalid = 'Y', 'N'

	hostRole, guestRole = "host", "guest"
	maxResponse         = 4 << 10
	newSecretFix        = "run foci invite again"
)

// RotationRefusal says why no secret works while a node has two cluster keys.
const RotationRefusal = "the cluster key is being rotated, and no secret works until the rotation has finished"

// response is the node's only message inside TLS.
type response struct {
	Cluster string `json:"cluster,omitempty"`
	Keys    string `json:"keys,omitempty"` // Keys is the content of a key file.
	Refusal string `json:"refusal,omitempty"`
}

// Host runs the node's side of the exchange, and accepts secrets.
type Host struct {
	Issuer
	Cluster string
	Keys    *auth.Keys
	Now     func() time.Time

	mu   sync.Mutex
	used map[Secret]bool // used holds the secrets that have been redeemed. It is guarded by mu.
}

// Serve runs the exchange on an accepted connection, which the caller limits in time and closes. It returns the ID
// of a valid secret even if it has refused that secret.
func (h *Host) Serve(conn net.Conn) (id string, err error) {
	s, err := h.readSecret(conn)
	if err != nil {
		return "", err
	}
	cfg, err := s.tlsConfig(hostRole, guestRole)
	if err != nil {
		return "", err
	}
	c := tls.Server(conn, cfg)
	if err := c.Handshake(); err != nil { // The secret stays unused, because the peer has not proved that it knows the key.
		return "", foci.Errorf(foci.Denied, "TLS: %w", err)
	}
	keys := h.Keys.All(h.Now())
	if refusal := h.use(s, keys); refusal != "" {
		return s.ID(), errors.Join(foci.Errorf(foci.Denied, "%s", refusal), json.NewEncoder(c).Encode(response{Refusal: refusal}))
	}
	return s.ID(), json.NewEncoder(c).Encode(response{Cluster: h.Cluster, Keys: string(auth.KeysText(keys...))})
}

// readSecret runs steps 1 and 2, and returns the secret that the peer claims to have.
func (h *Host) readSecret(conn net.Conn) (Secret, error) {
	hello := make([]byte, len(greeting)+idSize+tagSize)
	if _, err := io.ReadFull(conn, hello); err != nil {
		return Secret{}, err
	}
	rest, isGreeting := bytes.CutPrefix(hello, []byte(greeting))
	for _, key := range h.Keys.All(h.Now()) {
		if s := derive(key, h.Issuer, [idSize]byte(rest)); isGreeting && hmac.Equal(s.tag(), rest[idSize:]) {
			_, err := conn.Write([]byte{tagValid})
			return s, err
		}
	}
	_, _ = conn.Write([]byte{tagInvalid}) // The peer is refused in any case.
	return Secret{}, foci.Errorf(foci.Denied, "the peer's secret for joining is not valid")
}

// use marks a secret as used, or returns the reason for refusing it.
func (h *Host) use(s Secret, keys []auth.Key) (refusal string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.Now()
	switch {
	case len(keys) > 1 || derive(keys[0], h.Issuer, s.id) != s:
		// Refuse all secrets during a rotation. Otherwise an attacker with the old key could create a secret, and use
		// it to obtain the new key.
		return RotationRefusal
	case h.used[s]:
		return "the secret has already been used"
	case !now.Before(s.Expires()):
		return "the secret has expired"
	case h.used == nil:
		h.used = map[Secret]bool{}
	}
	// The margin keeps a secret from working again after the clock has been set back.
	maps.DeleteFunc(h.used, func(old Secret, _ bool) bool { return now.Sub(old.Expires()) > 30*MaxLifetime })
	h.used[s] = true
	return ""
}

// Admission is the result of a successful exchange.
type Admission struct {
	Cluster string
	Keys    []auth.Key
}

// Redeem exchanges the secret for the cluster's keys, on a new connection to the node that has issued the secret. It fails with
// Denied if another attempt with the same secret and node cannot succeed.
func (s Secret) Redeem(ctx context.Context, conn net.Conn) (*Admission, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	verdict := make([]byte, 1)
	_, err := conn.Write(slices.Concat([]byte(greeting), s.id[:], s.tag()))
	if err == nil {
		_, err = io.ReadFull(conn, verdict)
	}
	switch {
	case err != nil:
		return nil, &foci.Error{Kind: foci.Unreachable, Msg: "the node does not respond to the secret", Err: err, Fix: "give the address that foci invite has printed"}
	case verdict[0] == tagInvalid:
		return nil, &foci.Error{Kind: foci.Denied, Msg: "the secret belongs to another node, or the node has restarted since it was printed", Fix: newSecretFix}
	case verdict[0] != tagValid:
		return nil, &foci.Error{Kind: foci.Denied, Msg: "this is not the port of a Foci node that accepts secrets", Fix: "give the address that foci invite has printed"}
	}
	cfg, err := s.tlsConfig(guestRole, hostRole)
	if err != nil {
		return nil, err
	}
	c := tls.Client(conn, cfg)
	if err := c.Handshake(); err != nil {
		return nil, &foci.Error{Kind: foci.Unreachable, Msg: "the node has not proved that it belongs to the secret's cluster", Err: err}
	}
	return readAdmission(c)
}

func readAdmission(from io.Reader) (*Admission, error) {
	var r response
	if err := json.NewDecoder(io.LimitReader(from, maxResponse)).Decode(&r); err != nil {
		return nil, foci.Errorf(foci.Unreachable, "the node's response is incomplete: %w", err)
	}
	if r.Refusal != "" {
		return nil, &foci.Error{Kind: foci.Denied, Msg: r.Refusal, Fix: newSecretFix}
	}
	keys, err := auth.ParseKeys([]byte(r.Keys))
	if err != nil {
		return nil, err
	}
	return &Admission{r.Cluster, keys}, nil
}

// tlsConfig returns the settings of one side. The sides have different keys, so that a peer cannot reflect a side's own messages.
func (s Secret) tlsConfig(ownRole, peerRole string) (*tls.Config, error) {
	own, peer := ed25519.NewKeyFromSeed(s.expand(ownRole)), ed25519.NewKeyFromSeed(s.expand(peerRole))
	template := new(x509.Certificate)
	cert, err := x509.CreateCertificate(rand.Reader, template, template, own.Public(), own)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, ClientAuth: tls.RequireAnyClientCert,
		Certificates:       []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: own}},
		InsecureSkipVerify: true, // VerifyConnection pins the peer's key instead.
		VerifyConnection: func(state tls.ConnectionState) error {
			if !peer.Public().(ed25519.PublicKey).Equal(state.PeerCertificates[0].PublicKey) {
				return errors.New("the peer does not know the secret")
			}
			return nil
		},
	}, nil
}
