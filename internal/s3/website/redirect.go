package website

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/foci-store/foci/internal/base/sitehost"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// redirect sends a redirect without a body.
func (s *Site) redirect(status int, location string) {
	s.clearObjectHeaders()
	s.Req.W.Header().Set("Location", location)
	s.Req.W.Header().Set("Content-Length", "0")
	s.Req.W.WriteHeader(status)
}

// configuredRedirect returns the redirect that the configuration prescribes, or the status 0 if there is none.
// errorCode is the status with which the request has failed, or 0 before any object is read.
func (s *Site) configuredRedirect(errorCode int) (status int, location string) {
	if all := s.config.RedirectAll; all != nil && errorCode == 0 {
		return http.StatusMovedPermanently, s.origin(*all) + s.Req.HTTP.URL.EscapedPath() + s.query()
	}
	for i := range s.config.Rules {
		if r := &s.config.Rules[i]; r.ErrorCode == errorCode && strings.HasPrefix(s.path, r.KeyPrefix) {
			return cmp.Or(r.RedirectCode, http.StatusMovedPermanently), s.ruleLocation(r)
		}
	}
	return 0, ""
}

// ruleLocation returns the target of a rule that matches the request.
func (s *Site) ruleLocation(r *s3xml.RoutingRule) string {
	replacement, rest := "", s.path
	switch {
	case r.ReplaceKey != nil:
		replacement, rest = *r.ReplaceKey, ""
	case r.ReplacePrefix != nil:
		replacement, rest = *r.ReplacePrefix, strings.TrimPrefix(s.path, r.KeyPrefix)
	}
	location := s.origin(r.RedirectHost) + localPath(escapeReplacement(replacement)+escapeKey(rest))
	if strings.ContainsAny(replacement, "?#") {
		return location
	}
	return location + s.query()
}

// origin returns the part of a redirect's location before the path. It is empty for the site itself, so that the redirect
// also works behind a proxy that changes the host or the protocol.
func (s *Site) origin(to s3xml.RedirectHost) string {
	own := "http"
	if s.Req.Secure() {
		own = "https"
	}
	switch {
	case to.HostName != "":
		return cmp.Or(to.Protocol, own) + "://" + strings.TrimSuffix(to.HostName, "/")
	case to.Protocol != "" && to.Protocol != own:
		return to.Protocol + "://" + sitehost.Name(s.Req.HTTP.Host) // The request's port belongs to the other protocol.
	}
	return ""
}

// query returns the request's query with its question mark, or "".
func (s *Site) query() string {
	if s.Req.HTTP.URL.RawQuery == "" {
		return ""
	}
	return "?" + s.Req.HTTP.URL.RawQuery
}

// localPath returns the path of an escaped key. It escapes a slash at the start of the key, because a browser reads a
// location that starts with two slashes as the name of another host.
func localPath(escaped string) string {
	if rest, ok := strings.CutPrefix(escaped, "/"); ok {
		return "/%2F" + rest
	}
	return "/" + escaped
}

var keptInKey = strings.NewReplacer("+", "%20", "%2F", "/")

// escapeKey escapes all reserved characters except for slashes. The result is safe in a path, a query and a fragment.
func escapeKey(key string) string { return keptInKey.Replace(url.QueryEscape(key)) }

var keptInReplacement = strings.NewReplacer("%3F", "?", "%23", "#", "%21", "!", "%3D", "=", "%26", "&")

// escapeReplacement is like escapeKey for the text of a rule, which may start a query or a fragment, as in "#!/".
func escapeReplacement(text string) string { return keptInReplacement.Replace(escapeKey(text)) }
