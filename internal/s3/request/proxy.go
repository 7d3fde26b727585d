package request

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3/s3err"
)

// Origin describes the client's end of a request, which may have passed through reverse proxies.
type Origin struct {
	addr      netip.Addr // addr is invalid if the address is unknown.
	Secure    bool       // Secure reports whether the client used TLS.
	forwarded bool       // forwarded reports whether a trusted proxy described the client.
}

// OriginAt returns the origin of a client at an address, which may be invalid.
func OriginAt(addr netip.Addr, secure bool) Origin { return Origin{addr: addr.Unmap(), Secure: secure} }

// ClientAddr returns the address of the client. The address is invalid if it is unknown.
func (r *Request) ClientAddr() netip.Addr { return r.Origin.addr }

// Secure reports whether the client sent the request over TLS.
func (r *Request) Secure() bool { return r.Origin.Secure }

// FindOrigin sets r.Origin. It accepts forwarding headers only from the given proxies.
func (r *Request) FindOrigin(proxies []netip.Prefix) (err error) {
	if r.Origin, err = originOf(r.Sent, proxies); r.Origin.forwarded {
		r.HTTP.TLS = nil // The TLS state describes the proxy's connection, not the client's.
	}
	return err
}

// originOf returns the origin of a request. X-Forwarded-For and X-Forwarded-Proto count only if the
// peer is a trusted proxy.
//
// Each proxy appends the address of its own peer to X-Forwarded-For. The client is therefore the last
// entry that is not a trusted proxy, and the entries before it are the client's own claims.
//
// A malformed value from a trusted proxy is an error, because falling back to the proxy's address could satisfy a
// policy that the client's address would not satisfy. Even after such an error, the returned origin can be used for
// logs.
func originOf(r *http.Request, proxies []netip.Prefix) (Origin, error) {
	o := Origin{addr: parseAddr(r.RemoteAddr), Secure: r.TLS != nil}
	trusted := func() bool {
		return slices.ContainsFunc(proxies, func(p netip.Prefix) bool { return p.Contains(o.addr) })
	}
	if !trusted() {
		return o, nil
	}
	for hops := listItems(r.Header, "X-Forwarded-For"); len(hops) > 0 && trusted(); hops = hops[:len(hops)-1] {
		hop := strings.TrimSpace(hops[len(hops)-1])
		addr := parseAddr(hop)
		if !addr.IsValid() {
			return o, s3err.Argument("X-Forwarded-For", hop, "A trusted proxy sent an X-Forwarded-For entry that is not an IP address. Correct the proxy's configuration.")
		}
		o.addr, o.forwarded = addr, true
	}
	if schemes := listItems(r.Header, "X-Forwarded-Proto"); len(schemes) > 0 {
		scheme := strings.ToLower(strings.TrimSpace(schemes[len(schemes)-1]))
		if scheme != "http" && scheme != "https" {
			return o, s3err.Argument("X-Forwarded-Proto", scheme, "A trusted proxy sent an X-Forwarded-Proto that is neither http nor https. Correct the proxy's configuration.")
		}
		o.Secure, o.forwarded = scheme == "https", true
	}
	return o, nil
}

// listItems returns the comma-separated items of all headers with the given name.
func listItems(h http.Header, name string) []string {
	if len(h[name]) == 0 {
		return nil
	}
	return strings.Split(strings.Join(h[name], ","), ",")
}

// parseAddr parses an IP address with an optional port. It returns the zero Addr for other text.
func parseAddr(text string) netip.Addr {
	withPort, err := netip.ParseAddrPort(text)
	addr := withPort.Addr()
	if err != nil {
		addr, _ = netip.ParseAddr(text)
	}
	return addr.Unmap().WithZone("")
}
