package bucketcmd

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/openid"
)

// providerLine is the output of foci provider ls --json and show --json for one provider.
type providerLine struct {
	openid.Provider
	HasClientSecret bool `json:"has_client_secret"`
	HasBearerToken  bool `json:"has_bearer_token"`
}

func newProviderLine(p *openid.Provider) providerLine {
	l := providerLine{Provider: *p}
	l.HasClientSecret, l.HasBearerToken = p.HasSecrets()
	return l
}

func providerList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the OpenID providers",
		Long: `List the providers with their issuers, their audiences and their number of rules.

  # Print a table
  foci provider ls
  # Print one JSON object per provider
  foci provider ls --json`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		all, err := openid.Store{Session: s}.All(c.Context())
		if err != nil {
			return err
		}
		var rows [][]string
		for _, p := range all {
			rows = a.List(rows, newProviderLine(p), []string{p.Name, p.Issuer, cmp.Or(p.ClientID, "-"), listOrDash(p.Audiences), strconv.Itoa(len(p.Rules))})
		}
		return a.Table("NAME ISSUER CLIENT-ID AUDIENCES RULES", rows)
	})
}

func providerShow(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "show NAME",
		Short: "Show the settings and rules of a provider",
		Long: `Show the settings, the rules and the blocked people of a provider. Secrets are not shown.

  # Show the provider corp
  foci provider show corp`,
		Args: providerArg,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		p, err := openid.Store{Session: s}.Get(c.Context(), args[0])
		if err != nil {
			return err
		}
		l := newProviderLine(p)
		return a.Print(l, func() error { return a.Columns(l.rows()) })
	})
}

// rows returns a label and a value for each setting that is not empty.
func (l *providerLine) rows() [][]string {
	when := func(set bool, text string) string {
		if set {
			return text
		}
		return ""
	}
	rows := [][]string{
		{"name", l.Name},
		{"issuer", l.Issuer},
		{"internal URL", l.InternalURL},
		{"client ID", l.ClientID},
		{"client secret", when(l.HasClientSecret, "stored")},
		{"audiences", strings.Join(l.Audiences, " ")},
		{"scopes", strings.Join(l.Scopes, " ")},
		{"UserInfo", when(l.UserInfo, "read at a login")},
		{"name claim", l.NameClaim},
		{"policy claims", strings.Join(l.PolicyClaims, " ")},
		{"keys", l.JWKS},
		{"bearer token", when(l.HasBearerToken, "stored")},
		{"allowed hosts", strings.Join(l.Hosts, " ")},
		{"CA", when(l.CA != "", "custom")},
		{"plain HTTP", when(l.AllowHTTP, "allowed")},
	}
	for _, rule := range l.Rules {
		var conditions []string
		for _, m := range rule.Claims {
			conditions = append(conditions, m.String())
		}
		rows = append(rows, []string{"rule", rule.Role + " if " + strings.Join(conditions, " and ")})
	}
	for _, subject := range l.Blocked {
		rows = append(rows, []string{"blocked", subject})
	}
	return slices.DeleteFunc(rows, func(row []string) bool { return row[1] == "" })
}
