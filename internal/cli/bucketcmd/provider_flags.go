package bucketcmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// providerFlags holds the flags that foci provider add and set share.
type providerFlags struct {
	given          openid.Provider // given holds the values of the flags.
	block, unblock []string

	caFile, secretFile, tokenFile string
	secrets                       openid.Secrets // secrets holds the contents of secretFile and tokenFile.
}

func (f *providerFlags) add(c *cobra.Command) {
	flags, p := c.Flags(), &f.given
	flags.StringVar(&p.ClientID, "client-id", "", "ID of Foci at the provider, for logins to the console")
	flags.StringVar(&f.secretFile, "client-secret", "", "file with the client secret, or - for standard input")
	flags.StringArrayVar(&p.Audiences, "audience", nil, "accepted audience besides the client ID, which no other application may use; can be repeated")
	flags.StringSliceVar(&p.Scopes, "scope", nil, "scopes to request at a login besides openid, separated by commas (default: profile,email)")
	flags.BoolVar(&p.UserInfo, "user-info", false, "at a login, also read the claims of the UserInfo endpoint")
	flags.StringVar(&p.NameClaim, "name-claim", "", "claim that names a person (default: email, preferred_username or sub)")
	flags.StringArrayVar(&p.PolicyClaims, "policy-claim", nil, "claim that identity policies can use as ${jwt:CLAIM}; can be repeated, and replaces the list")
	flags.StringVar(&f.caFile, "ca", "", "PEM file with the only authorities to trust for TLS (default: the system's authorities)")
	flags.StringVar(&p.InternalURL, "internal-url", "", "URL at which the nodes reach the issuer's host, such as https://keycloak.auth.svc:8443 (default: the issuer)")
	flags.StringVar(&p.JWKS, "jwks", "", "URL of the provider's keys (default: the URL in the discovery document)")
	flags.StringVar(&f.tokenFile, "bearer-token", "", "file with a token for reading the discovery document and the keys, or - for standard input")
	flags.StringArrayVar(&p.Hosts, "allow-host", nil, "further host that the discovery document may name, such as https://keys.example.com; can be repeated")
	flags.BoolVar(&p.AllowHTTP, "allow-http", false, "accept addresses without TLS on other machines")
}

func withoutEmpty(list []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return s == "" })
}

// setters maps each flag that changes the definition to the function that copies its value.
func (f *providerFlags) setters(p *openid.Provider) map[string]func() {
	g := &f.given
	return map[string]func(){
		"client-id":    func() { p.ClientID = g.ClientID },
		"audience":     func() { p.Audiences = withoutEmpty(g.Audiences) },
		"scope":        func() { p.Scopes = withoutEmpty(g.Scopes) },
		"user-info":    func() { p.UserInfo = g.UserInfo },
		"name-claim":   func() { p.NameClaim = g.NameClaim },
		"policy-claim": func() { p.PolicyClaims = withoutEmpty(g.PolicyClaims) },
		"ca":           func() { p.CA = g.CA },
		"internal-url": func() { p.InternalURL = g.InternalURL },
		"jwks":         func() { p.JWKS = g.JWKS },
		"allow-host":   func() { p.Hosts = withoutEmpty(g.Hosts) },
		"allow-http":   func() { p.AllowHTTP = g.AllowHTTP },
	}
}

// apply copies the flags that were given to p.
func (f *providerFlags) apply(c *cobra.Command, p *openid.Provider) {
	for name, set := range f.setters(p) {
		if c.Flags().Changed(name) {
			set()
		}
	}
}

func (f *providerFlags) applyBlocks(p *openid.Provider) error {
	for _, subject := range f.block {
		if account.IsPerson(strings.TrimPrefix(subject, string(rights.Client("")))) {
			return command.Usagef("--block: %q is Foci's ID for a person, so it would block nobody; use the subject that the audit log or foci access-key ls --json shows", foci.Clip(subject))
		}
	}
	p.Blocked = slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Blocked, f.block))))
	for _, subject := range f.unblock {
		i := slices.Index(p.Blocked, subject)
		if i < 0 || slices.Contains(f.block, subject) {
			return command.Usagef("--unblock: %q is not blocked; foci provider show lists the blocked people", foci.Clip(subject))
		}
		p.Blocked = slices.Delete(p.Blocked, i, i+1)
	}
	return nil
}

// warnAboutNames warns about each value of --block that looks like an email address.
func (f *providerFlags) warnAboutNames(a *command.App) {
	for _, value := range f.block {
		if strings.Contains(value, "@") {
			a.Message("%q looks like an email address, and a token without that address is not blocked; also block the person's subject, which the audit log shows", foci.Clip(value))
		}
	}
}

// warnAboutAudiences warns about each value of --audience that also appears in the tokens of other applications.
func (f *providerFlags) warnAboutAudiences(a *command.App, p *openid.Provider) {
	for _, audience := range f.given.Audiences {
		if p.IsSharedAudience(audience) {
			a.Message("all clients of the provider share the audience %q, so a token that names another client in its claim azp is refused; prefer an audience that only Foci uses", audience)
		}
	}
}

// anyGiven reports whether the flags change the definition or a secret.
func (f *providerFlags) anyGiven(c *cobra.Command) bool {
	for name := range f.setters(nil) {
		if c.Flags().Changed(name) {
			return true
		}
	}
	return slices.ContainsFunc([]string{"client-secret", "bearer-token", "block", "unblock"}, c.Flags().Changed)
}

// readFiles reads the certificates and the secrets.
func (f *providerFlags) readFiles(c *cobra.Command, a *command.App) (err error) {
	if len(slices.DeleteFunc([]string{f.caFile, f.secretFile, f.tokenFile}, func(path string) bool { return path != "-" })) > 1 {
		return command.Usagef("only one of --ca, --client-secret and --bearer-token can read standard input")
	}
	if f.caFile != "" {
		text, err := a.ReadText(f.caFile, openid.MaxCA)
		if err != nil {
			return command.Usage(err)
		}
		if f.given.CA = string(text); len(text) == 0 {
			return command.Usagef("the --ca file is empty")
		}
	}
	if f.secrets.ClientSecret, err = readProviderSecret(c, a, "client-secret", f.secretFile); err != nil {
		return err
	}
	f.secrets.BearerToken, err = readProviderSecret(c, a, "bearer-token", f.tokenFile)
	return err
}

// readProviderSecret returns the secret in the file that a flag names. The result is nil if the flag was not given,
// and empty if the flag is empty.
func readProviderSecret(c *cobra.Command, a *command.App, flag, path string) (*string, error) {
	var text string
	switch {
	case !c.Flags().Changed(flag):
		return nil, nil
	case path == "":
		return &text, nil
	case path == "-" && a.Interactive():
		answers, err := a.AskHidden(c.Context(), "Value of --"+flag)
		if err != nil {
			return nil, err
		}
		text = answers[0]
	default:
		content, err := a.ReadText(path, openid.MaxSecret)
		if err != nil { // The error is dropped because it quotes the path, which might be the secret itself.
			return nil, command.Usagef("--%s needs the path of a readable text file of at most %d KiB, or - for standard input", flag, openid.MaxSecret>>10)
		}
		text = string(content)
	}
	if text = strings.TrimSpace(text); text == "" {
		return nil, command.Usagef("the secret for --%s is empty", flag)
	}
	return &text, nil
}
