package openid

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/foci-store/foci"
)

// checkInternalURL makes the checks that are specific to the internal address, after the checks common to all addresses.
func (p *Provider) checkInternalURL() error {
	issuer, internal, ok := p.internalRoute()
	switch {
	case !ok:
	case strings.Contains(p.InternalURL, "?") || strings.Contains(internal.Path, "/.well-known/"):
		return p.fail(foci.Invalid, "the internal address has a query, or is the address of a discovery document", "use "+origin(internal))
	case origin(internal) == origin(issuer):
		msg := fmt.Sprintf("the internal address %q has the issuer's host and port", foci.Clip(p.InternalURL))
		return p.fail(foci.Invalid, msg, "use another host or port, or remove the address", `--internal-url ""`)
	}
	return nil
}

// internalRoute returns the issuer and the internal address. It reports false if the provider has no internal address.
func (p *Provider) internalRoute() (issuer, internal *url.URL, ok bool) {
	issuer, issuerErr := url.Parse(p.Issuer)
	internal, internalErr := url.Parse(p.InternalURL)
	return issuer, internal, p.InternalURL != "" && issuerErr == nil && internalErr == nil
}

// route returns the URL at which the nodes reach u. The internal address replaces the issuer's origin. If the internal
// address has a path, that path also replaces the issuer's path.
func (p *Provider) route(u *url.URL) *url.URL {
	issuer, internal, ok := p.internalRoute()
	if !ok || origin(u) != origin(issuer) {
		return u
	}
	routed := *u
	routed.Scheme, routed.Host = internal.Scheme, internal.Host
	base := strings.TrimSuffix(internal.Path, "/")
	rest, below := strings.CutPrefix(u.Path, strings.TrimSuffix(issuer.Path, "/")+"/")
	if base != "" && below {
		routed.Path, routed.RawPath = base+"/"+rest, ""
	}
	return &routed
}

// checkPublic fails if the address to which browsers are sent is registered only as the internal address.
func (p *Provider) checkPublic(authURL string) error {
	u, err := url.Parse(authURL)
	if err != nil {
		return err
	}
	public := *p
	public.InternalURL = ""
	if public.checkRegistered(u) != nil {
		return errors.New("the discovery document sends browsers to the internal address; set the public address in the provider's own settings")
	}
	return nil
}
