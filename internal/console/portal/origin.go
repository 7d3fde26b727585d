package portal

import (
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/s3/request"
)

// admit checks how a request has reached the portal. It responds and returns nil if the request is refused.
//
// Secrets must not cross a network in plain text. A browser that opens a loopback name has connected to its own
// machine, so any further hop is a tunnel that its user has chosen, such as ssh or kubectl port-forward. Every other
// host needs HTTPS. A client that forges the Host header exposes only its own secrets. The same rule defeats DNS
// rebinding, because the attacker's name then needs a certificate.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) *visit {
	r, prefix := cutPrefix(r)
	v := &visit{Server: s, r: r, prefix: prefix, from: s.sender(r)}
	if err := v.from.FindOrigin(s.cfg.TrustedProxies, s.cfg.NoteHidingProxy); err != nil {
		v.refuse(w, http.StatusBadRequest, err.Error())
		return nil
	}
	v.origin = v.from.BaseURL()
	switch host := console.HostName(r.Host); {
	case s.cfg.Sites.Contains(r.Host): // A site on another port would receive the console's cookies.
		v.refuse(w, http.StatusMisdirectedRequest, "This host name belongs to the websites. Open the console under its own name.")
	case !v.from.Secure() && !console.IsLoopback(host):
		v.requireHTTPS(w)
	case !s.allowsHost(host):
		v.refuse(w, http.StatusMisdirectedRequest, "The console does not serve this host name. Open "+s.cfg.PublicURL.String()+
			". A reverse proxy must pass on the browser's Host header.")
	case !console.AllowsOrigin(r, v.origin):
		v.refuse(w, http.StatusForbidden, "The console refuses requests from other sites. A reverse proxy must pass on the browser's Host header, "+
			"and must be listed in trusted_proxies under [console].")
	default:
		return v
	}
	return nil
}

// sender wraps r in the S3 gateway's request type, which can determine the client's address and scheme.
func (s *Server) sender(r *http.Request) request.Request {
	sent := r.WithContext(r.Context())
	return request.Request{HTTP: sent, Sent: sent, Now: time.Now}
}

func (s *Server) allowsHost(host string) bool {
	public := s.cfg.PublicURL
	return public == nil || strings.EqualFold(host, public.Hostname()) || console.IsLoopback(host) ||
		s.cfg.Certificate != nil && console.Certifies(s.cfg.Certificate(), host)
}

// requireHTTPS redirects a plain request to the same port with TLS, or explains the refusal. A request that has passed
// a proxy is not redirected, because a proxy that terminates TLS would cause a redirect loop.
func (v *visit) requireHTTPS(w http.ResponseWriter) {
	if v.cfg.Certificate != nil && console.IsSafe(v.r) && !request.IsForwarded(v.r.Header) && v.allowsHost(console.HostName(v.r.Host)) {
		http.Redirect(w, v.r, "https://"+v.r.Host+v.prefix+v.r.URL.RequestURI(), http.StatusTemporaryRedirect)
		return
	}
	v.refuse(w, http.StatusForbidden, "The console accepts plain HTTP only at localhost. Use HTTPS, or forward the port to your machine. "+
		"To enable HTTPS, set cert and key, self_signed or trusted_proxies under [console].")
}

// refuse responds with plain text, and records the refusal.
func (v *visit) refuse(w http.ResponseWriter, status int, why string) {
	e := v.entry("console.request")
	e.Reason = why
	v.cfg.Audit.Denied(e)
	http.Error(w, why, status)
}
