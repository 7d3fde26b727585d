package bucketcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/operate/declare"
)

func providerCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "provider",
		Short: "Register OpenID providers for single sign-on",
		Long: `An OpenID provider, such as Keycloak or a Kubernetes cluster, vouches for people and programs. Its rules
map the claims of a token to roles. A token that matches no rule gets no rights.

These commands need an administrator credential.

  # Register a provider
  foci provider add corp https://login.example.com/realms/corp --client-id foci --client-secret secret.txt
  # Give the role analysts to a group
  foci provider map corp analysts groups=analytics`,
	}, providerAdd(a), providerMap(a), providerUnmap(a), providerList(a), providerShow(a), providerSet(a), providerCheck(a), providerRemove(a))
}

var providerArg = checkedArgs(cobra.ExactArgs(1), openid.CheckName)

func providerAdd(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAME ISSUER",
		Short: "Register an OpenID provider",
		Long: `Register a provider. ISSUER must equal the claim iss of its tokens. The command does not contact the
provider; foci provider check does.

--client-id lets people log in to the console. AssumeRoleWithWebIdentity accepts tokens for the client ID
and for each --audience. The nodes contact only the hosts of ISSUER, --jwks and --allow-host. With
--internal-url, they contact that address instead of ISSUER, and browsers still go to ISSUER.

  # Register a provider for the console and for programs
  foci provider add corp https://login.example.com/realms/corp --client-id foci --client-secret secret.txt
  # Register the service accounts of a Kubernetes cluster
  foci provider add k8s https://kubernetes.default.svc.cluster.local --audience foci --ca ca.crt \
    --jwks https://kubernetes.default.svc.cluster.local/openid/v1/jwks --bearer-token token.txt`,
		Args: checkedArgs(cobra.ExactArgs(2), openid.CheckName),
	}
	addProviderFlags(c)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		s, err := readProviderFiles(c, a)
		if err != nil {
			return err
		}
		s["issuer"] = args[1]
		return change.Request{In: declare.Providers, Action: declare.Create, Name: args[0], Settings: s}.Run(c, a, r)
	})
}

func providerSet(a *command.App) *cobra.Command {
	var blocks declare.ListChange
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a provider, or block a person",
		Long: `Change the settings that the flags name, and keep the others. An empty value clears a setting or a
secret. --audience, --scope and --allow-host replace their lists.

--block takes all roles from one person within two seconds, including the roles of existing logins,
temporary credentials and keys. Give the person's subject (the claim sub), which the audit log shows.
A name such as an email address also works, but it blocks only the tokens that have that name.
After --unblock, the person must log in again and create new keys.

  # Replace the client secret
  foci provider set corp --client-secret new-secret.txt
  # End the access of one person at once
  foci provider set corp --block 7f3c9a52-1d4e-4b8a-9c60-2e5d8f1a0b34`,
		Args: providerArg,
	}
	addProviderFlags(c)
	c.Flags().StringArrayVar(&blocks.Add, "block", nil, "subject or name of a person who gets no role; can be repeated")
	c.Flags().StringArrayVar(&blocks.Remove, "unblock", nil, "subject or name to unblock; can be repeated")
	change.Bind(c, "block=blocked", "unblock=blocked")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		s, err := readProviderFiles(c, a)
		if err != nil {
			return err
		}
		if len(blocks.Add)+len(blocks.Remove) > 0 {
			s["blocked"] = blocks
		}
		return change.Request{In: declare.Providers, Action: declare.Change, Name: args[0], Settings: s}.Run(c, a, r)
	})
}

// providerChecked is the output of foci provider check --json.
type providerChecked struct {
	Name string `json:"name"`
	Keys int    `json:"keys"`
}

func providerCheck(a *command.App) *cobra.Command {
	var tokenFile string
	c := &cobra.Command{
		Use:   "check NAME",
		Short: "Test the addresses of a provider",
		Long: `Download a provider's discovery document and keys, and exit with status 1 if that fails. The connection
comes from this machine. Only the nodes can decrypt a stored bearer token, so pass that token again.

  # Test a provider
  foci provider check corp
  # Test a provider that needs a bearer token
  foci provider check k8s --bearer-token token.txt`,
		Args: providerArg,
	}
	c.Flags().StringVar(&tokenFile, "bearer-token", "", "file with the provider's bearer token, or - for standard input")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		token, err := readProviderSecret(c, a, "bearer-token", tokenFile)
		if err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			p, err := openid.Store{Session: s}.Get(c.Context(), args[0])
			if err != nil {
				return err
			}
			keys, err := p.Check(c.Context(), a.Network, token)
			if err != nil && strings.Contains(err.Error(), "unknown authority") { // Check does not wrap the x509 error, so match its text.
				a.Message("to trust a private certificate authority, run foci provider set %s --ca FILE", p.Name)
			}
			if err != nil && p.InternalURL != "" {
				a.Message("the check uses the internal address %s, so run it on a machine that reaches that address", p.InternalURL)
			}
			if err != nil {
				return err
			}
			if len(p.Rules) == 0 {
				a.Message("the provider has no rules, so its tokens get no rights; add a rule with foci provider map %s ROLE CLAIM=VALUE", p.Name)
			}
			return a.Print(providerChecked{p.Name, keys}, func() error {
				return a.Line("%s: the provider publishes %s", p.Name, command.Plural(keys, "signing key"))
			})
		})
	})
}

func providerRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a provider and end its sessions",
		Long: `Remove a provider with its rules and secrets. The temporary credentials, console logins and keys of its
people are rejected within two seconds.

  # Remove the provider corp
  foci provider rm corp`,
		Args: providerArg,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		if err := (openid.Store{Session: s}).Remove(c.Context(), args[0]); err != nil {
			return err
		}
		if err := (account.Users{Session: s}).RemoveKeysOfProvider(c.Context(), args[0]); err != nil {
			a.Message("the keys of the people who logged in through the provider are invalid, but foci access-key ls may still list them: %v", err)
		}
		return nil
	})
}
