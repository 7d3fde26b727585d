package openid

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/network"
)

// Limits of the requests to a provider.
const (
	RequestTimeout = 10 * time.Second
	MaxResponse    = 1 << 20 // MaxResponse limits the body of a response, in bytes.
	maxHeader      = 64 << 10
	maxRedirects   = 3
)

// transport sends requests only to the registered addresses of a provider, and limits the responses.
type transport struct {
	provider *Provider
	bearer   string // bearer is sent with every request unless it is empty.
	next     http.RoundTripper
}

// httpClient returns a client for the requests to p on the network n. The client keeps no idle connections.
func (p *Provider) httpClient(n network.Network, bearer string) *http.Client {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if p.CA != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(p.CA))
	}
	next := &http.Transport{
		DialContext: network.OrOS(n).Dial,
		Proxy:       http.ProxyFromEnvironment, TLSClientConfig: config, TLSHandshakeTimeout: RequestTimeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: maxHeader,
	}
	return &http.Client{Transport: &transport{p, bearer, next}, Timeout: RequestTimeout, CheckRedirect: p.checkRedirect}
}

// checkRedirect lets only a GET follow a redirect, and only within one origin.
func (p *Provider) checkRedirect(r *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects || via[0].Method != http.MethodGet || origin(p.route(r.URL)) != origin(p.route(via[0].URL)) {
		return fmt.Errorf("the provider redirects to %q, and Foci does not follow this redirect", foci.Clip(origin(r.URL)))
	}
	return nil
}

// RoundTrip implements [http.RoundTripper].
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := t.provider.checkRegistered(r.URL); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // The body is in memory.
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	r.URL = t.provider.route(r.URL)
	r.Host = r.URL.Host
	if t.bearer != "" {
		r.Header.Set("Authorization", "Bearer "+t.bearer)
	}
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	// Drop the body of a failed GET. The libraries would quote it in their errors, which anonymous clients see.
	if r.Method == http.MethodGet && response.StatusCode != http.StatusOK {
		_ = response.Body.Close() // The body is not needed.
		response.Body, response.Status = http.NoBody, fmt.Sprintf("HTTP status %d", response.StatusCode)
	}
	response.Body = http.MaxBytesReader(nil, response.Body, MaxResponse)
	return response, nil
}
