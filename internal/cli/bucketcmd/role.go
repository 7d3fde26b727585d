package bucketcmd

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

func roleCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "role",
		Short: "Manage the roles of single sign-on and temporary credentials",
		Long: `A role is a set of rights that can be obtained for a limited time. People and programs get a role
through the rules of an OpenID provider, and listed S3 users can assume it with the STS call AssumeRole.
The role's ARN is arn:aws:iam::000000000000:role/NAME.

These commands need an administrator credential.

  # Add a role that can read one bucket
  foci role add analysts --rights sales=r
  # Give the role to a group of the provider corp
  foci provider map corp analysts groups=analytics`,
	}, roleAdd(a), roleSet(a), roleList(a), roleRemove(a))
}

var roleArg = checkedArgs(cobra.ExactArgs(1), account.CheckRoleName)

// addRoleFlags adds the flags that foci role add and set share.
func addRoleFlags(c *cobra.Command, maxDuration time.Duration) {
	f := c.Flags()
	f.String("rights", "", "rights of the role, as for foci user add")
	command.DurationVar(f, new(time.Duration), "max-duration", maxDuration, "longest time for which the role can be obtained, from 15m to 90d")
	command.DurationVar(f, new(time.Duration), "max-key-duration", 0, "longest time for which a person's named key has the role, from 15m to 90d, or 0 to follow --max-duration")
	f.StringSlice("allow-user", nil, "S3 users who may assume the role, separated by commas")
	change.Bind(c, "rights=rights", "max-duration=max_duration", "max-key-duration=max_key_duration", "allow-user=users")
	addPolicyFlag(c, "role")
}

func roleAdd(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a role",
		Long: `Add a role. --max-duration limits its temporary credentials. For people from an OpenID provider, it
also limits console logins, and named keys unless --max-key-duration is set. The longer duration is the
longest time for which a person keeps access after leaving the provider.

The name of a removed role is refused, because policies, ACLs and the rules of providers may still
mention that name. With --take-over, they apply to the new role.

  # Add a role for administrators, who must log in again every four hours
  foci role add admins --rights 'admin,*=rw' --max-duration 4h
  # Add a role that the user catalog may assume
  foci role add warehouse --rights lake=rw --allow-user catalog`,
		Args: roleArg,
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if !c.Flags().Changed("rights") && !c.Flags().Changed("policy") {
			return command.Usagef(`a role needs --rights or --policy; with --rights "", it can do only what bucket policies allow`)
		}
		return nil
	}
	addRoleFlags(c, account.DefaultRoleDuration)
	c.Flags().Bool("take-over", false, "accept the name of a removed role, with the grants and rules that still mention that name")
	return changeCommand(a, c, change.Request{In: declare.Roles, Action: declare.Create, RiskFlag: "take-over"})
}

func roleSet(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a role",
		Long: `Change the settings that the flags name, and keep the others. --allow-user and --policy replace their lists.
Existing temporary credentials lose removed rights within two seconds, and do not gain new rights. A longer
--max-duration or --max-key-duration applies only to new logins and credentials.

  # Change the rights
  foci role set analysts --rights sales=r,reports=rw
  # Let no S3 user assume the role
  foci role set warehouse --allow-user ""`,
		Args: roleArg,
	}
	addRoleFlags(c, 0)
	return changeCommand(a, c, change.Request{In: declare.Roles, Action: declare.Change})
}

// roleLine is the output of foci role ls --json for one role.
type roleLine struct {
	Name        string        `json:"name"`
	Rights      string        `json:"rights"`
	MaxDuration time.Duration `json:"max_duration_ns"`
	Users       []string      `json:"users,omitempty"`
	Created     time.Time     `json:"created"`
	// MaxKeyDuration is zero if MaxDuration applies to keys.
	MaxKeyDuration time.Duration `json:"max_key_duration_ns,omitempty"`
	Policies       []string      `json:"policies,omitempty"`
}

func roleList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the roles",
		Long: `List the roles with their rights, their maximum durations and the users who may assume them.

  # Print a table
  foci role ls
  # Print one JSON object per role
  foci role ls --json`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		all, err := account.Roles{Session: s}.All(c.Context())
		if err != nil {
			return err
		}
		var rows [][]string
		for _, role := range all {
			keys := command.FormatAge(cmp.Or(role.MaxKeyDuration, role.MaxDuration))
			rows = a.List(rows, roleLine{role.Name, role.Rights, role.MaxDuration, role.Users, role.Created, role.MaxKeyDuration, role.Policies}, []string{role.Name, describeRights(role.Rights, role.Policies), command.FormatAge(role.MaxDuration), keys, listOrDash(role.Users)})
		}
		return a.Table("NAME RIGHTS MAX-DURATION MAX-KEY-DURATION USERS", rows)
	})
}

func listOrDash(list []string) string { return cmp.Or(strings.Join(list, ","), "-") }

func roleRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a role and end its sessions",
		Long: `Remove a role. Temporary credentials, console logins and the keys of OpenID people lose the role within
two seconds. To use the name again, you need foci role add --take-over, which does not bring them back.

  # Remove the role analysts
  foci role rm analysts`,
		Args: roleArg,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		if err := (account.Roles{Session: s}).Remove(c.Context(), args[0]); err != nil {
			return err
		}
		mapped, _ := account.Roles{Session: s}.Providers(c.Context(), args[0]) // The removal has succeeded, and foci role add checks the rules again.
		for _, name := range mapped {
			a.Message("provider %s still has rules for this role; remove them with foci provider unmap %[1]s %s", name, args[0])
		}
		return nil
	})
}
