package server

import (
	"cmp"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/console/portal"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/auth"
)

// serveConsole starts the console at which people log in, if c configures it. The argument s3Addr is the
// gateway's listen address, or "" if S3 is not served.
func (f *listeners) serveConsole(c *settings.Node, s3Addr string, n *instrumentedNode, creds *auth.Credentials, log *slog.Logger) (err error) {
	if c.Console.Listen == "" {
		return nil
	}
	cfg := portal.Config{
		Network: f.network(n), Listen: c.Console.Listen, Lifetime: c.Console.Lifetime(), Sites: c.S3.Sites(),
		Peer: n.Peer(), Auth: creds, Denied: n.Denied, Audit: n.Audit(), Log: event.Of(log, event.S3),
		Rates: n.rates, AccessLogs: &n.accessLogs, Traffic: n.traffic, NoteHidingProxy: n.consoleProxy.note,
	}
	if cfg.TrustedProxies, err = c.Console.Proxies(); err != nil {
		return err
	}
	if cfg.PublicURL, err = c.Console.URL(); err != nil {
		return err
	}
	if cfg.S3, err = f.s3URL(&c.S3, s3Addr); err != nil {
		return err
	}
	if f.consoleCertificate, err = loadConsoleCertificate(c, f.host.Hostname(), event.Of(log, event.Certificate)); err != nil {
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

// s3URL returns a function for the gateway's public address or else its listen address. It returns nil if S3 is not served.
func (f *listeners) s3URL(c *settings.S3, addr string) (func() *url.URL, error) {
	switch {
	case addr == "":
		return nil, nil
	case c.PublicURL != "":
		u, err := sharelink.ParseEndpoint(c.PublicURL)
		return func() *url.URL { return u }, err
	}
	return func() *url.URL { // A pod's scheme can change while the node runs.
		if c.Cert != "" || f.tls.requiresHTTPS() {
			return &url.URL{Scheme: "https", Host: addr}
		}
		return &url.URL{Scheme: "http", Host: addr}
	}, nil
}

// plannedS3Addr returns the address that the gateway will have, or "" if listen is empty. It reports false unless the port
// is a fixed number.
func plannedS3Addr(listen string) (addr string, known bool) {
	host, port, _ := net.SplitHostPort(listen) // The gateway reports an invalid address.
	if number, err := strconv.Atoi(port); err != nil || number == 0 {
		return "", listen == ""
	}
	return net.JoinHostPort(cmp.Or(host, "::"), port), true
}

// consoleAddr returns the console's address, or "" if the console is not served.
func (f *listeners) consoleAddr() string {
	if f.console == nil {
		return ""
	}
	return f.console.Addr().String()
}

// consoleFinder returns the value of s3.Config.Console. Without a public URL, it assumes that the console has the host
// which the browser has opened. A proxy or a mapped port makes the console's address unknown.
func consoleFinder(c *settings.Console) func(*http.Request) string {
	public, _ := c.URL() // The settings have been validated.
	host, port, _ := net.SplitHostPort(c.Listen)
	scheme := "http://"
	if c.Cert != "" || c.SelfSigned {
		scheme = "https://"
	}
	return func(r *http.Request) string {
		if public != nil {
			return public.String()
		}
		local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if !ok || port == "" || port == "0" || request.IsForwarded(r.Header) {
			return ""
		}
		openedHost, openedPort, _ := net.SplitHostPort(r.Host)
		ip := net.ParseIP(cmp.Or(host, "::"))
		if openedPort != strconv.Itoa(local.Port) || !ip.IsUnspecified() && !ip.Equal(local.IP) {
			return ""
		}
		return scheme + net.JoinHostPort(openedHost, port) + "/"
	}
}
