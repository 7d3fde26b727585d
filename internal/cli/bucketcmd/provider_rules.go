package bucketcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
)

// parseRule parses the arguments ROLE [CLAIM=VALUE...].
func parseRule(args []string) (openid.Rule, error) {
	rule := openid.Rule{Role: args[0]}
	for _, text := range args[1:] {
		m, err := openid.ParseMatch(text)
		if err != nil {
			return rule, command.Usage(err)
		}
		rule.Claims = append(rule.Claims, m)
	}
	return rule, nil
}

func providerMap(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "map NAME ROLE CLAIM=VALUE...",
		Short: "Give a role to the tokens with certain claims",
		Long: `Add a rule that gives a role to each token that meets all of the conditions. A condition is met if the
claim equals the value, or is a list that has the value. A final * matches any rest of the claim. Dots
lead into nested claims. A token gets the roles of all rules that it meets.

The condition email=*@DOMAIN is met by an address in exactly that domain, if email_verified is true.

  # Map a group
  foci provider map corp analysts groups=analytics
  # Map everyone with a verified address at example.com
  foci provider map corp staff 'email=*@example.com'
  # Map a role of a Keycloak realm
  foci provider map corp admins realm_access.roles=storage-admin
  # Map all service accounts of a Kubernetes namespace
  foci provider map k8s warehouse 'sub=system:serviceaccount:spark:*'`,
		Args: checkedArgs(cobra.MinimumNArgs(3), openid.CheckName, account.CheckRoleName),
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		rule, err := parseRule(args[1:])
		if err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			if _, err := (account.Roles{Session: s}).Get(c.Context(), rule.Role); err != nil {
				return err
			}
			return openid.Store{Session: s}.Update(c.Context(), args[0], openid.Secrets{}, func(p *openid.Provider) error {
				if !slices.ContainsFunc(p.Rules, rule.Equal) {
					p.Rules = append(p.Rules, rule)
				}
				return nil
			})
		})
	})
}

func providerUnmap(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "unmap NAME ROLE [CLAIM=VALUE...]",
		Short: "Remove rules of a provider",
		Long: `Remove the rule with the given conditions, or all rules for the role. Temporary credentials, console
logins and keys that got the role from a removed rule lose the role within two seconds.

  # Remove one rule
  foci provider unmap corp analysts groups=analytics
  # Remove all rules for a role
  foci provider unmap corp analysts`,
		Args: checkedArgs(cobra.MinimumNArgs(2), openid.CheckName, account.CheckRoleName),
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		rule, err := parseRule(args[1:])
		if err != nil {
			return err
		}
		selected := func(has openid.Rule) bool { return has.Role == rule.Role && (rule.Claims == nil || has.Equal(rule)) }
		return r.Session(c.Context(), a, func(s *client.Session) error {
			return openid.Store{Session: s}.Update(c.Context(), args[0], openid.Secrets{}, func(p *openid.Provider) error {
				if !slices.ContainsFunc(p.Rules, selected) {
					return &foci.Error{Kind: foci.NotFound, Where: "provider " + p.Name, Msg: "there is no such rule", Fix: "list the rules with foci provider show " + p.Name}
				}
				p.Rules = slices.DeleteFunc(p.Rules, selected)
				return nil
			})
		})
	})
}
