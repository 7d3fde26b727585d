package clustercmd

import (
	"log/slog"
	"net/url"

	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/console/portal"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/transport/auth"
)

// serveConsole starts the console at which people log in, if c configures it. Call it after the S3 gateway has started.
func (f *listeners) serveConsole(c *settings.Node, n *node.Node, creds *auth.Credentials, log *slog.Logger) (err error) {
	if c.Console.Listen == "" {
		return nil
	}
	cfg := portal.Config{
		Listen: c.Console.Listen, Lifetime: c.Console.Lifetime(),
		Peer: n.Peer(), Auth: creds, Denied: n.Denied, Audit: n.Audit(), Log: event.Of(log, event.S3),
	}
	if cfg.TrustedProxies, err = c.Console.Proxies(); err != nil {
		return err
	}
	if cfg.PublicURL, err = c.Console.URL(); err != nil {
		return err
	}
	if cfg.S3, err = f.s3URL(&c.S3); err != nil {
		return err
	}
	if f.consoleCertificate, err = loadConsoleCertificate(c, event.Of(log, event.Certificate)); err != nil {
		return err
	}
	if f.consoleCertificate != nil {
		cfg.Certificate = f.consoleCertificate.get
	}
	if f.console, err = portal.Start(cfg); err == nil {
		event.Of(log, event.Role).Info("serving the console", "addr", f.consoleAddr(), "https", cfg.Certificate != nil)
	}
	return err
}

// s3URL returns the gateway's public address or else its listen address. It returns nil if S3 is not served.
func (f *listeners) s3URL(c *settings.S3) (*url.URL, error) {
	switch {
	case f.s3 == nil:
		return nil, nil
	case c.PublicURL != "":
		return sharelink.ParseEndpoint(c.PublicURL)
	case c.Cert != "":
		return &url.URL{Scheme: "https", Host: f.s3Addr()}, nil
	}
	return &url.URL{Scheme: "http", Host: f.s3Addr()}, nil
}

// consoleAddr returns the console's address, or "" if the console is not served.
func (f *listeners) consoleAddr() string {
	if f.console == nil {
		return ""
	}
	return f.console.Addr().String()
}
