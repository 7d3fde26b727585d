package settings

import (
	"log/slog"
	"path/filepath"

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
	switch {
	case c.TLS != (TLS{}):
		certs, err := auth.LoadCertificates(files.OS(), auth.Files{Cert: c.TLS.Cert, Key: c.TLS.Key, CA: c.TLS.CA, IssuingKey: c.TLS.IssuingKey}, log)
		if err != nil {
			return nil, err
		}
		return auth.WithCertificates(certs, keys), nil
	case keys != nil:
		return auth.WithKeys(keys), nil
	}
	return nil, nil
}
