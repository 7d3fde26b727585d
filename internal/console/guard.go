package console

import (
	"cmp"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// guard lets in only the browser that has opened the printed link. It holds the secrets of one run of the console.
//
// The printed link contains the token field. Opening the link sets a cookie that contains the session field, and
// redirects to the path in the prefix field, so the token leaves the address bar at once.
//
// Browsers do not isolate cookies by port. A cookie for the path / would be sent to every other server
// on the same host, including a server of another user of the machine. The cookie is therefore limited
// to the random path prefix, which other servers do not know. The prefix alone grants nothing. It also
// keeps the cookies of two consoles apart.
//
// The guard of a [View] has only the CSRF token and the prefix, because package portal checks the view's requests.
type guard struct {
	token   string
	session string
	csrf    string
	prefix  string // prefix starts with a slash and does not end with one.

	certificate *tls.Certificate // certificate is nil without TLS.
}

func newGuard(cert *tls.Certificate) *guard {
	return &guard{
		token: rand.Text(), session: rand.Text(), csrf: rand.Text(),
		prefix: "/" + strings.ToLower(rand.Text()[:16]), certificate: cert,
	}
}

const (
	sessionCookie = "foci-console"
	csrfField     = "csrf"
	csrfHeader    = "X-CSRF-Token"
)

var errCSRF = errors.New("the request lacks this console's CSRF token; reload the page and try again")

const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "same-origin") // With no-referrer, browsers would send forms with the origin "null".
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// Secure sets the security headers of a response and the deadlines of its connection. It reports false if the
// connection is closed.
func Secure(w http.ResponseWriter) bool {
	setSecurityHeaders(w.Header())
	control, deadline := http.NewResponseController(w), time.Now().Add(actionTimeout+writeTimeout)
	return errors.Join(control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline)) == nil
}

// serve checks a request, and passes it to the pages handler if the browser has a session.
func (g *guard) serve(w http.ResponseWriter, r *http.Request, pages http.Handler) {
	if !Secure(w) {
		return
	}
	switch path := r.URL.Path; {
	case !g.allowsHost(r.Host):
		http.Error(w, "The console does not serve this host name. Use the link that foci console printed.", http.StatusMisdirectedRequest)
	case !AllowsOrigin(r, g.scheme()+"://"+r.Host):
		http.Error(w, "The console refuses requests from other sites.", http.StatusForbidden)
	case strings.HasPrefix(path, "/api/"):
		http.Error(w, "The console of foci up and foci console has no API. Use a node that serves the console itself, as foci serve DISK... does.", http.StatusNotFound)
	case IsAsset(r):
		ServeAsset(w, r)
	case IsSafe(r) && path == "/" && equal(r.URL.Query().Get("token"), g.token):
		http.SetCookie(w, g.cookie(sessionCookie, g.session))
		http.Redirect(w, r, g.prefix+"/", http.StatusSeeOther)
	case g.hasSession(r):
		http.StripPrefix(g.prefix, pages).ServeHTTP(w, r)
	default:
		renderLocked(w)
	}
}

func (g *guard) scheme() string {
	if g.certificate != nil {
		return "https"
	}
	return "http"
}

func (g *guard) cookie(name, value string) *http.Cookie {
	return &http.Cookie{Name: name, Value: value, Path: g.prefix + "/", HttpOnly: true, Secure: g.certificate != nil, SameSite: http.SameSiteLaxMode}
}

// hasSession reports whether the request is below the prefix and has the session cookie. Another
// server on the host can set a cookie of the same name, so every such cookie is tried.
func (g *guard) hasSession(r *http.Request) bool {
	want := g.prefix + "/"
	if len(r.URL.Path) < len(want) || !equal(r.URL.Path[:len(want)], want) {
		return false
	}
	return slices.ContainsFunc(r.CookiesNamed(sessionCookie), func(c *http.Cookie) bool { return equal(c.Value, g.session) })
}

// hasCSRFToken reports whether the request's header or the given form field has the CSRF token.
func (g *guard) hasCSRFToken(r *http.Request, field string) bool {
	return equal(cmp.Or(r.Header.Get(csrfHeader), field), g.csrf)
}

// allowsHost defends against DNS rebinding. It accepts loopback names and the names in the
// certificate. It ignores the port, so that the console works through a forwarded port.
func (g *guard) allowsHost(hostPort string) bool {
	host := HostName(hostPort)
	return IsLoopback(host) || Certifies(g.certificate, host)
}

// HostName returns the name or address in a Host header.
func HostName(hostPort string) string {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		return strings.TrimSuffix(strings.TrimPrefix(hostPort, "["), "]")
	}
	return host
}

// AllowsOrigin refuses a request that does not come from the console's own origin, unless the user is following a link.
// A server on another port of the same host counts as another site.
func AllowsOrigin(r *http.Request, own string) bool {
	if origin := r.Header.Get("Origin"); origin != "" && origin != own {
		return false
	}
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none", "same-origin":
		return true
	}
	return IsSafe(r) && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// IsSafe reports whether a request has a method that changes nothing.
func IsSafe(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// IsLoopback reports whether a host is localhost or a loopback address.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

// Certifies reports whether a certificate, which may be nil, is valid for a host.
func Certifies(cert *tls.Certificate, host string) bool {
	return cert != nil && cert.Leaf != nil && cert.Leaf.VerifyHostname(host) == nil
}

// certifiedHost returns the host for the printed link. It prefers the host of the listen address, if the certificate is
// valid for that host. Its second choice is a name in the certificate, and its last choice is the bound address.
func certifiedHost(cert *tls.Certificate, given, bound string) string {
	if Certifies(cert, given) {
		return given
	}
	if cert.Leaf == nil {
		return bound
	}
	for _, name := range cert.Leaf.DNSNames {
		if !strings.HasPrefix(name, "*") {
			return name
		}
	}
	if ips := cert.Leaf.IPAddresses; len(ips) > 0 {
		return ips[0].String()
	}
	return bound
}
