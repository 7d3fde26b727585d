package openid

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Limits of the definitions.
const (
	MaxProviders = 32
	MaxName      = 24       // MaxName limits a provider's name, in bytes.
	MaxAddress   = 2048     // MaxAddress limits a URL, in bytes.
	MaxCA        = 64 << 10 // MaxCA limits the CA certificates, in bytes.
	MaxSecret    = 16 << 10 // MaxSecret limits a client secret and a bearer token, in bytes.
	MaxText      = 255      // MaxText limits a subject, an audience, a scope, and a claim's name or value, in bytes.
	MaxList      = 16       // MaxList limits the audiences, the scopes, the hosts, and the conditions of a rule.
	MaxRules     = 256
	MaxBlocked   = 1024

	maxEndedBlocks = 2 * MaxBlocked
)

// Provider is the definition of an OpenID provider. It holds no secret in plain text, so it may be printed.
type Provider struct {
	Name   string `json:"name"`
	Issuer string `json:"issuer"` // Issuer must equal the claim iss of a token.
	// ClientID enables logins to the console, and is also an accepted audience.
	ClientID  string   `json:"client_id,omitempty"`
	Audiences []string `json:"audiences,omitempty"`
	// Scopes are requested at a login besides openid. The default is profile and email.
	Scopes []string `json:"scopes,omitempty"`
	// UserInfo makes a login add the claims of the UserInfo endpoint to the claims of the ID token.
	UserInfo bool `json:"user_info,omitempty"`
	// NameClaim is the claim that names a person. The default is email, then preferred_username, then sub.
	NameClaim string `json:"name_claim,omitempty"`
	// PolicyClaims lists the claims that identity policies can use as variables.
	PolicyClaims []string `json:"policy_claims,omitempty"`

	// InternalURL is the address at which the nodes reach the issuer's host. Browsers and tokens keep using Issuer.
	InternalURL string `json:"internal_url,omitempty"`

	JWKS string `json:"jwks,omitempty"` // JWKS replaces the address of the keys in the discovery document.
	// Hosts lists further origins that the discovery document may name, such as https://keys.example.com.
	Hosts []string `json:"hosts,omitempty"`
	// CA holds certificates in PEM format. If it is set, only these authorities are trusted for TLS.
	CA string `json:"ca,omitempty"`
	// AllowHTTP permits addresses without TLS on other machines.
	AllowHTTP bool `json:"allow_http,omitempty"`

	Rules   []Rule   `json:"rules,omitempty"`
	Blocked []string `json:"blocked,omitempty"` // Blocked lists the subjects and names that get no role.

	// The store sets the remaining fields.

	Created time.Time    `json:"created,omitzero"`
	Version foci.Version `json:"-"` // Version is the version of the record that was read.
	sealed  sealedSecrets
	ended   []endedBlock
}

// sealedSecrets holds the encrypted secrets of a provider. A field is nil if that secret is not set.
type sealedSecrets struct {
	ClientSecret *sealing.Secret `json:"client_secret,omitempty"`
	BearerToken  *sealing.Secret `json:"bearer_token,omitempty"`
}

// HasSecrets reports which secrets are stored.
func (p *Provider) HasSecrets() (clientSecret, bearerToken bool) {
	return p.sealed.ClientSecret != nil, p.sealed.BearerToken != nil
}

// CheckName fails with Invalid unless name can be the name of a provider.
func CheckName(name string) error {
	if auth.CheckName(name) != nil || len(name) > MaxName || strings.Contains(name, ".") || strings.ContainsAny(name[:1], "-_") {
		return foci.Errorf(foci.Invalid, "provider name %q: want 1 to %d letters, digits, '-' or '_', starting with a letter or a digit", foci.Clip(name), MaxName)
	}
	return nil
}

// Validate fails with Invalid if the definition is malformed, or has a setting without effect.
func (p *Provider) Validate() error {
	if err := CheckName(p.Name); err != nil {
		return err
	}
	return cmp.Or(p.checkAddresses(), p.checkInternalURL(), p.checkCA(), p.checkSettings(), p.checkRules(), p.checkPolicyClaims())
}

func (p *Provider) fail(kind foci.Kind, msg, fix string, commands ...string) *foci.Error {
	return &foci.Error{Kind: kind, Where: "provider " + p.Name, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}

// addresses returns the URLs that the administrator has registered.
func (p *Provider) addresses() []string {
	all := append([]string{p.Issuer}, p.Hosts...)
	if p.JWKS != "" {
		all = append(all, p.JWKS)
	}
	if p.InternalURL != "" {
		all = append(all, p.InternalURL)
	}
	return all
}

// audiences returns the accepted audiences.
func (p *Provider) audiences() []string {
	if p.ClientID == "" {
		return p.Audiences
	}
	return append([]string{p.ClientID}, p.Audiences...)
}

func (p *Provider) checkAddresses() error {
	for _, address := range p.addresses() {
		u, err := url.Parse(address)
		switch {
		case err != nil || u.User != nil: // The address might include a password.
			return p.fail(foci.Invalid, "an address is not a URL, or includes a user name", "use a URL such as https://login.example.com")
		case len(address) > MaxAddress || !isWord(address) || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || strings.Contains(address, "#"):
			return p.fail(foci.Invalid, fmt.Sprintf("the address %q is malformed", foci.Clip(address)), "use a URL such as https://login.example.com")
		case u.Scheme == "http" && !p.AllowHTTP && !isLoopback(u.Hostname()):
			return p.refuseField("allow_http", fmt.Sprintf("the address %q does not use TLS, so anyone on the network could forge its keys", foci.Clip(address)), "use https, or accept the risk", "--allow-http")
		case address == p.Issuer && (strings.Contains(address, "?") || strings.Contains(u.Path, "/.well-known/")):
			return p.fail(foci.Invalid, "the issuer has a query, or is the address of a discovery document", "use the value of the field issuer in that document")
		case slices.Contains(p.Hosts, address) && (u.RawQuery != "" || strings.Trim(u.Path, "/") != ""):
			return p.fail(foci.Invalid, fmt.Sprintf("the allowed host %q has a path or a query", foci.Clip(address)), "use "+origin(u))
		}
	}
	return nil
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

// origin returns the scheme, host and port of a URL in a form that can be compared.
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"https": "443", "http": "80"}[u.Scheme]
	}
	return u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

// checkRegistered fails unless a URL has the origin of a registered address.
func (p *Provider) checkRegistered(u *url.URL) error {
	for _, address := range p.addresses() {
		if registered, err := url.Parse(address); err == nil && origin(registered) == origin(u) {
			return nil
		}
	}
	return unregisteredError(origin(u))
}

// unregisteredError is an origin that the provider refers to, and that the administrator has not registered.
type unregisteredError string

func (e unregisteredError) Error() string {
	return fmt.Sprintf("the provider refers to %q, which is not registered", foci.Clip(string(e)))
}

// plainURL matches the addresses that are safe to paste into a shell.
var plainURL = regexp.MustCompile(`^https?://[\w.:\[\]-]+/?$`)

// maxShownURL is the maximum length of an address in a suggested command.
const maxShownURL = 300

// allowHostCommand returns the command that registers another host. The flag replaces the list, so the command repeats
// the present hosts. An unusual address, which the provider may have chosen, becomes a placeholder.
func (p *Provider) allowHostCommand(host string) string {
	words := []string{"foci provider set", p.Name}
	for _, address := range append(slices.Clone(p.Hosts), host) {
		if len(address) > maxShownURL || !plainURL.MatchString(address) {
			address = "URL"
		}
		words = append(words, "--allow-host", address)
	}
	return strings.Join(words, " ")
}

func (p *Provider) checkCA() error {
	switch text := []byte(p.CA); {
	case p.CA == "":
	case !slices.ContainsFunc(p.addresses(), func(a string) bool { return strings.HasPrefix(strings.ToLower(a), "https:") }):
		return p.fail(foci.Invalid, "--ca has no effect, because no address uses TLS", "use an address that starts with https://")
	case len(text) > MaxCA || bytes.Contains(text, []byte("PRIVATE KEY")) || !x509.NewCertPool().AppendCertsFromPEM(text):
		return p.fail(foci.Invalid, fmt.Sprintf("the CA file must hold at most %d KiB of certificates in PEM format, and no private key", MaxCA>>10), "use the certificate of the authority that signed the provider's certificate")
	}
	return nil
}

func (p *Provider) checkSettings() error {
	switch {
	case len(p.audiences()) == 0:
		return p.refuseField("client_id", "no audience is accepted, so every token would be refused", "name the application", "--client-id or --audience")
	case p.ClientID == "" && (len(p.Scopes) > 0 || p.UserInfo):
		return p.refuseField("client_id", "scopes and user info apply only to logins, which need a client ID", "name the application", "--client-id")
	case max(len(p.Audiences), len(p.Scopes), len(p.Hosts)) > MaxList:
		return p.fail(foci.Invalid, fmt.Sprintf("there are more than %d audiences, scopes or hosts", MaxList), "remove some")
	case len(p.Blocked) > MaxBlocked:
		return p.fail(foci.Invalid, fmt.Sprintf("more than %d subjects are blocked", MaxBlocked), "unblock the subjects that the provider has removed")
	case p.NameClaim != "" && !isText(p.NameClaim):
		return p.fail(foci.Invalid, fmt.Sprintf("the name claim %q is malformed", foci.Clip(p.NameClaim)), "use a claim such as email")
	}
	for _, value := range slices.Concat(p.audiences(), p.Scopes, p.Blocked) {
		if !isText(value) || slices.Contains(p.Scopes, value) && !isWord(value) {
			return p.fail(foci.Invalid, fmt.Sprintf("the audience, scope or subject %q is malformed", foci.Clip(value)), fmt.Sprintf("use 1 to %d bytes of text, and one flag for each value", MaxText))
		}
	}
	return nil
}

// isWord reports whether s has only printable ASCII characters and no spaces.
func isWord(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// isText reports whether s has 1 to MaxText bytes of printable characters.
func isText(s string) bool {
	return s != "" && len(s) <= MaxText && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

// refuseField returns the error for an invalid setting. The command performs the fix, and may be empty.
func (p *Provider) refuseField(field, msg, fix, command string) *foci.Error {
	e := p.fail(foci.Invalid, msg, fix, command)
	e.Field = field
	return e
}
