package bucketcmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/operate/declare"
)

// addProviderFlags adds the flags that foci provider add and set share.
func addProviderFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("client-id", "", "ID of Foci at the provider, for logins to the console")
	f.String("client-secret", "", "file with the client secret, or - for standard input")
	f.StringArray("audience", nil, "accepted audience besides the client ID, which no other application may use; can be repeated")
	f.StringSlice("scope", nil, "scopes to request at a login besides openid, separated by commas (default: profile,email)")
	f.Bool("user-info", false, "at a login, also read the claims of the UserInfo endpoint")
	f.String("name-claim", "", "claim that names a person (default: email, preferred_username or sub)")
	f.StringArray("policy-claim", nil, "claim that identity policies can use as ${jwt:CLAIM}; can be repeated, and replaces the list")
	f.String("ca", "", "PEM file with the only authorities to trust for TLS (default: the system's authorities)")
	f.String("internal-url", "", "URL at which the nodes reach the issuer's host, such as https://keycloak.auth.svc:8443 (default: the issuer)")
	f.String("jwks", "", "URL of the provider's keys (default: the URL in the discovery document)")
	f.String("bearer-token", "", "file with a token for reading the discovery document and the keys, or - for standard input")
	f.StringArray("allow-host", nil, "further host that the discovery document may name, such as https://keys.example.com; can be repeated")
	f.Bool("allow-http", false, "accept addresses without TLS on other machines")
	change.Bind(c, "client-id=client_id", "client-secret=client_secret", "audience=audiences", "scope=scopes", "user-info=user_info",
		"name-claim=name_claim", "policy-claim=policy_claims", "ca=ca", "internal-url=internal_url", "jwks=jwks",
		"bearer-token=bearer_token", "allow-host=allow_hosts", "allow-http=allow_http")
}

// readProviderFiles returns the settings whose flags name files: the certificates and the secrets.
func readProviderFiles(c *cobra.Command, a *command.App) (declare.Settings, error) {
	path := func(flag string) string { return c.Flag(flag).Value.String() }
	if len(slices.DeleteFunc([]string{"ca", "client-secret", "bearer-token"}, func(flag string) bool { return path(flag) != "-" })) > 1 {
		return nil, command.Usagef("only one of --ca, --client-secret and --bearer-token can read standard input")
	}
	s := declare.Settings{}
	if path("ca") != "" {
		text, err := a.ReadText(path("ca"), openid.MaxCA)
		if err != nil {
			return nil, command.Usage(err)
		}
		if len(text) == 0 {
			return nil, command.Usagef("the --ca file is empty")
		}
		s["ca"] = string(text)
	}
	for _, flag := range []string{"client-secret", "bearer-token"} {
		secret, err := readProviderSecret(c, a, flag, path(flag))
		if err != nil {
			return nil, err
		}
		if secret != nil {
			s[strings.ReplaceAll(flag, "-", "_")] = declare.Secret(*secret)
		}
	}
	return s, nil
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
