package request

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Origin describes the client's end of a request, which may have passed through reverse proxies.
type Origin struct {
	addr      netip.Addr // addr is invalid for a hypothetical request without an address.
	Secure    bool       // Secure reports whether the client used TLS.
	forwarded bool       // forwarded reports whether a trusted proxy described the client.
	isHidden  bool       // isHidden reports that addr belongs to a proxy, and that the client's own address is unknown.
}

// OriginAt returns the origin of a client at an address, which may be invalid.
func OriginAt(addr netip.Addr, secure bool) Origin { return Origin{addr: addr.Unmap(), Secure: secure} }

// ClientAddr returns the address for logs and rate limits, which may be invalid. An access decision must first call
// [Request.IsAddrHidden].
func (r *Request) ClientAddr() netip.Addr { return r.Origin.addr }

// IsAddrHidden reports whether [Request.ClientAddr] is the address of a proxy that has passed on the request of an
// unknown client.
func (r *Request) IsAddrHidden() bool { return r.Origin.isHidden }

// Secure reports whether the client sent the request over TLS.
func (r *Request) Secure() bool { return r.Origin.Secure }

// FindOrigin sets r.Origin. It accepts forwarding headers only from the given proxies. If a proxy hides the client's
// address, FindOrigin calls noteHiding with the address of that proxy, unless noteHiding is nil.
func (r *Request) FindOrigin(proxies []netip.Prefix, noteHiding func(proxy netip.Addr)) (err error) {
	if r.Origin, err = originOf(r.Sent, proxies); r.Origin.forwarded {
		r.HTTP.TLS = nil // The TLS state describes the proxy's connection, not the client's.
	}
	if r.Origin.isHidden && noteHiding != nil {
		noteHiding(r.Origin.addr)
	}
	return err
}

// forwardingHeaders lists the headers that proxies add, in canonical form.
var forwardingHeaders = []string{
	"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "Forwarded", "Via", "X-Real-Ip", "Cf-Connecting-Ip", "True-Client-Ip",
	"X-Forwarded-Port", "X-Forwarded-Server", "X-Forwarded-Scheme", "X-Forwarded-Ssl", "X-Original-Forwarded-For", "X-Client-Ip",
	"Client-Ip", "X-Cluster-Client-Ip", "Fastly-Client-Ip", "X-Envoy-External-Address",
}

// IsForwarded reports whether a request claims to have passed a proxy.
func IsForwarded(h http.Header) bool {
	return slices.ContainsFunc(forwardingHeaders, func(name string) bool { return len(h[name]) > 0 })
}

// originOf returns the origin of a request. X-Forwarded-For and X-Forwarded-Proto count only if the
// peer is a trusted proxy.
//
// Each proxy appends the address of its own peer to X-Forwarded-For. The client is therefore the last
// entry that is not a trusted proxy. If that sender has set a forwarding header itself, it may be an unlisted proxy. A
// proxy usually has a private address, which a policy would admit, so the client's address then counts as hidden.
//
// A malformed value from a trusted proxy is an error, because falling back to the proxy's address could satisfy a
// policy that the client's address would not satisfy. Even after such an error, the returned origin can be used for
// logs.
func originOf(r *http.Request, proxies []netip.Prefix) (Origin, error) {
	o := Origin{addr: parseAddr(r.RemoteAddr), Secure: r.TLS != nil, isHidden: IsForwarded(r.Header)}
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
		o.addr, o.forwarded, o.isHidden = addr, true, len(hops) > 1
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
