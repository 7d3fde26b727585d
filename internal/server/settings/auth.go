package settings

import (
	"log/slog"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/transport/auth"
)

// credentials loads the node's credentials and attaches the deny list. It returns nil if no
// authentication is configured.
func (c *Node) credentials(log *slog.Logger) (*auth.Credentials, error) {
	creds, err := c.loadCredentials(event.Of(log, event.Certificate))
	if err != nil || creds == nil {
		return nil, err
	}
	if c.Auth.Deny != "" {
		return creds, creds.DenyExpecting(files.OS(), c.Auth.Deny)
	}
	return creds, creds.Deny(files.OS(), filepath.Join(c.Dir, denyFile))
}

func (c *Node) checkCertificateLifetime() error {
	signs := c.TLS.IssuingKey != "" || c.Key != "" && c.TLS == TLS{}
	switch lifetime := time.Duration(c.Auth.CertificateLifetime); {
	case lifetime == 0:
		return nil
	case lifetime < auth.MinLifetime || lifetime > auth.MaxLifetime:
		return foci.Errorf(foci.Invalid, "auth.certificate_lifetime = %v: want %v to 90d, or omit it for the default of 90d", lifetime, auth.MinLifetime)
	case !signs:
		return foci.Errorf(foci.Invalid, "auth.certificate_lifetime is set, but this node signs no certificates: remove the setting, or set key or tls.issuing_key")
	}
	return nil
}

// denyFile is the name of the deny list in a node's directory.
const denyFile = "deny"

// Keys loads the cluster keys. It returns nil if no key file is configured.
func (c *Node) Keys(log *slog.Logger) (*auth.Keys, error) {
	if c.Key == "" {
		return nil, nil
	}
	return auth.LoadKeys(files.OS(), c.Key, log)
}

// loadCredentials loads the node's credentials without the deny list.
func (c *Node) loadCredentials(log *slog.Logger) (*auth.Credentials, error) {
	keys, err := c.Keys(log)
	if err != nil {
		return nil, err
	}
	lifetime := time.Duration(c.Auth.CertificateLifetime)
	switch {
	case c.TLS != (TLS{}):
		f := auth.Files{Cert: c.TLS.Cert, Key: c.TLS.Key, CA: c.TLS.CA, IssuingKey: c.TLS.IssuingKey, Lifetime: lifetime}
		certs, err := auth.LoadCertificates(files.OS(), f, log)
		if err != nil {
			return nil, err
		}
		return auth.WithCertificates(certs, keys), nil
	case keys != nil:
		return auth.WithKeys(keys).WithLifetime(lifetime), nil
	}
	return nil, nil
}
