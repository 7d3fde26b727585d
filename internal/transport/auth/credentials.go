package auth

import (
	"crypto/ed25519"
	"crypto/rand"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Credentials authenticate a process and its peers. A nil *Credentials disables
// authentication.
type Credentials struct {
	keys     *Keys
	tls      *Certificates // with cluster keys, nil until [Credentials.For] signs a certificate
	deny     func(*Certificates) error
	lifetime time.Duration // lifetime applies to the certificates that the keys sign.
}

// WithKey returns credentials for a holder of the cluster key. Call
// [Credentials.For] to derive a certificate before using them.
func WithKey(k Key) *Credentials { return WithKeys(FixedKeys(k)) }

// WithKeys is like WithKey for a set of keys, such as those in a key file.
func WithKeys(k *Keys) *Credentials { return &Credentials{keys: k} }

// WithCertificates returns credentials that use certificates from a separate
// authority. The cluster keys k may be nil. In this mode the keys authenticate multicast packets,
// but not connections.
func WithCertificates(c *Certificates, k *Keys) *Credentials { return &Credentials{keys: k, tls: c} }

// keyClient is the client name of a non-member that holds the cluster key.
const keyClient = "cluster-key"

// For binds the credentials to one process. A holder of the cluster key signs
// its own certificate: as a member, or as the client "cluster-key" if the role argument is
// RoleTransport. Credentials that already have a certificate are returned unchanged.
func (c *Credentials) For(cluster string, node foci.NodeID, role foci.Role) (*Credentials, error) {
	if c == nil || c.tls != nil {
		return c, nil
	}
	identity := Name{Cluster: cluster, Node: node, Rights: rights.Full()}
	if cluster == "" {
		identity.Cluster = AnyCluster
	}
	if role == foci.RoleTransport {
		identity.Node, identity.Client = foci.NodeID{}, keyClient
	}
	_, leaf, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "generating a private key: %w", err)
	}
	certs, err := newCertificates(c.keys.log, time.Now, &keySource{keys: c.keys, identity: identity, leaf: leaf, lifetime: c.lifetime})
	if err != nil {
		return nil, err
	}
	if c.deny != nil {
		if err := c.deny(certs); err != nil {
			return nil, err
		}
	}
	return &Credentials{keys: c.keys, tls: certs}, nil
}

// Deny loads a deny list, which names the certificates and identities to reject, from a file. If the file does not
// exist, the list is empty. Deny fails with Invalid if the file exists and cannot be used.
//
// The file is read again when it changes. If the changed file cannot be used, the last valid list stays in force, and
// the error is logged and returned by [Certificates.DenyError].
func (c *Credentials) Deny(fs files.FS, path string) error {
	return c.denyBy(denyFile{fs: fs, path: path})
}

// DenyExpecting is like Deny, for a file that the operator has named explicitly. While the file does
// not exist, [Certificates.DenyError] reports it as missing.
func (c *Credentials) DenyExpecting(fs files.FS, path string) error {
	return c.denyBy(denyFile{fs: fs, path: path, expected: true})
}

func (c *Credentials) denyBy(unread denyFile) error {
	fresh := func() *denyFile { w := unread; return &w }
	c.deny = func(certs *Certificates) error { return certs.watchDenied(fresh()) }
	if c.tls != nil {
		return c.deny(c.tls)
	}
	_, err := fresh().reload()
	return err
}

// Step returns the handshake step with which this process authenticates: StepNone or StepTLS.
func (c *Credentials) Step() uint8 {
	if c == nil {
		return StepNone
	}
	return StepTLS
}

// Keys returns the cluster keys of this process, or nil.
func (c *Credentials) Keys() *Keys {
	if c == nil {
		return nil
	}
	return c.keys
}

// Certificates returns the TLS certificates. It returns nil if c is nil, or if
// c has only cluster keys and [Credentials.For] has not bound it.
func (c *Credentials) Certificates() *Certificates {
	if c == nil {
		return nil
	}
	return c.tls
}

// Fit fails with Denied if the credentials cannot be used in the given role.
func (c *Credentials) Fit(role foci.Role) error {
	if c == nil || c.tls == nil || role == foci.RoleTransport {
		return nil
	}
	if n := c.tls.Name(); n.Node.IsZero() {
		return notForMembers("client " + n.Client)
	}
	return nil
}

func notForMembers(identity string) error {
	return &foci.Error{
		Kind: foci.Denied, Msg: "the credential of " + identity + " cannot be used by a cluster member",
		Fix: "a node needs the cluster key or its own node certificate; foci init creates them",
	}
}
