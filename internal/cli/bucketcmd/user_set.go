package bucketcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
)

func userSet(a *command.App) *cobra.Command {
	var r command.Remote
	var text string
	var policies policyFlag
	var groups userGroupFlag
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a user's rights, policies or user groups",
		Long: `Change the settings that the flags name, and keep the others. Each flag replaces its list. The user's
secret keys and named keys stay valid, and the change applies within two seconds. Existing temporary
credentials do not gain new --rights.

  # Let a user read one more bucket
  foci user set alice --rights photos=rw,music=r
  # Replace the user's rights with a policy
  foci user set alice --rights "" --policy private-folder`,
		Args: userArg,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		changed := c.Flags().Changed
		if !changed("rights") && !changed("policy") && !changed("user-group") {
			return command.Usagef("no setting was given; foci user set --help lists the flags")
		}
		may, err := rights.Parse(text)
		if err != nil {
			return command.Usage(err)
		}
		if err := cmp.Or(policies.check(c, true), groups.check(c, true)); err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			return changeUser(c.Context(), a, s, args[0], func(access *account.Access) {
				if changed("rights") {
					access.Rights = may
				}
				if changed("policy") {
					access.Policies = policies
				}
				if changed("user-group") {
					access.Groups = groups
				}
			})
		})
	}
	c.Flags().StringVar(&text, "rights", "", "rights of the user, as for foci user add")
	policies.add(c, "identity policies of the user")
	groups.add(c)
	r.Add(a, c)
	return c
}

// changeUser changes a user's access, and prints the warnings about the result.
func changeUser(ctx context.Context, a *command.App, s *client.Session, name string, change func(*account.Access)) error {
	var result *account.Access
	err := account.Users{Session: s}.Change(ctx, name, func(access *account.Access) {
		change(access)
		result = access
	})
	if err == nil {
		warnAboutUser(ctx, a, s, name, result)
	}
	return err
}

// warnAboutUser is like [warnAboutRights], and also considers the policies of the user's user groups.
func warnAboutUser(ctx context.Context, a *command.App, s *client.Session, name string, access *account.Access) {
	inherited, err := account.UserGroups{Session: s}.Policies(ctx, access.Groups)
	if err != nil {
		a.Message("user %s was changed, but its rights were not compared with its user groups: %v", name, err)
	}
	warnAboutRights(ctx, a, s, "user", name, access.Rights.String(), append(inherited, access.Policies...))
}

// userSwitch returns the command foci user disable or foci user enable.
func userSwitch(a *command.App, disable bool) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "enable NAME",
		Short: "Enable a disabled user",
		Long: `Enable a user again. The user's keys work again, and so do the temporary credentials, console logins
and share links that have not expired. If they may have been stolen, first run foci user rotate-secret --revoke-all.

  # Enable the user alice
  foci user enable alice`,
		Args: userArg,
	}
	if disable {
		c = &cobra.Command{
			Use:   "disable NAME",
			Short: "Suspend all access of a user",
			Long: `Disable a user. The user's secret keys, named keys, temporary credentials, console logins and their share
links are rejected within two seconds, and the user's notification rules pause. The user keeps all
settings and keys.

  # Disable the user alice
  foci user disable alice`,
			Args: c.Args,
		}
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error {
			return account.Users{Session: s}.Change(c.Context(), args[0], func(access *account.Access) { access.Disabled = disable })
		})
	}
	r.Add(a, c)
	return c
}
