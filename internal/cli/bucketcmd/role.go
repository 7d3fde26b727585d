package bucketcmd

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
)

func roleCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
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
		Args: command.UsageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(roleAdd(a), roleSet(a), roleList(a), roleRemove(a))
	return c
}

var roleArg = checkedArgs(cobra.ExactArgs(1), account.CheckRoleName)

// roleFlags holds the flags that foci role add and set share.
type roleFlags struct{ given account.Role }

func (f *roleFlags) add(c *cobra.Command, maxDuration time.Duration) {
	c.Flags().StringVar(&f.given.Rights, "rights", "", "rights of the role, as for foci user add")
	command.DurationVar(c.Flags(), &f.given.MaxDuration, "max-duration", maxDuration, "longest time for which the role can be obtained, from 15m to 90d")
	command.DurationVar(c.Flags(), &f.given.MaxKeyDuration, "max-key-duration", 0, "longest time for which a person's named key has the role, from 15m to 90d, or 0 to follow --max-duration")
	c.Flags().StringSliceVar(&f.given.Users, "allow-user", nil, "S3 users who may assume the role, separated by commas")
	(*policyFlag)(&f.given.Policies).add(c, "identity policies of the role")
}

func (f *roleFlags) check(c *cobra.Command) error {
	if d := f.given.MaxDuration; c.Flags().Changed("max-duration") && (d < account.MinDuration || d > account.MaxRoleDuration) {
		return command.Usagef("--max-duration %v is out of range: want 15m to 90d", d)
	}
	if d := f.given.MaxKeyDuration; d != 0 && (d < account.MinDuration || d > account.MaxRoleDuration) {
		return command.Usagef("--max-key-duration %v is out of range: want 15m to 90d, or 0", d)
	}
	if err := (*policyFlag)(&f.given.Policies).check(c, c.Name() == "set"); err != nil {
		return err
	}
	_, err := rights.Parse(f.given.Rights)
	return command.Usage(err)
}

// apply copies the values of the specified flags to a role.
func (f *roleFlags) apply(c *cobra.Command, role *account.Role) {
	changed := c.Flags().Changed
	if changed("policy") {
		role.Policies = f.given.Policies
	}
	if changed("rights") {
		role.Rights = f.given.Rights
	}
	if changed("max-duration") {
		role.MaxDuration = f.given.MaxDuration
	}
	if changed("max-key-duration") {
		role.MaxKeyDuration = f.given.MaxKeyDuration
	}
	if changed("allow-user") {
		role.Users = f.given.Users
	}
}

func roleAdd(a *command.App) *cobra.Command {
	var r command.Remote
	var flags roleFlags
	takeOver := false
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
	c.RunE = func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("rights") && !c.Flags().Changed("policy") {
			return command.Usagef(`a role needs --rights or --policy; with --rights "", it can do only what bucket policies allow`)
		}
		if err := flags.check(c); err != nil {
			return err
		}
		flags.given.Name = args[0]
		return r.Session(c.Context(), a, func(s *client.Session) error {
			roles := account.Roles{Session: s}
			mapped, err := roles.Providers(c.Context(), args[0])
			if err != nil {
				return err
			}
			add := roles.Add
			if takeOver {
				add = roles.TakeOver
			}
			if err := add(c.Context(), flags.given); err != nil {
				return suggestTakeOver(err)
			}
			warnAboutRights(c.Context(), a, s, "role", args[0], flags.given.Rights, flags.given.Policies)
			for _, name := range mapped {
				a.Message("provider %s still has rules for an earlier role %s, which apply to the new role; check them with foci provider show %[1]s", name, args[0])
			}
			return nil
		})
	}
	flags.add(c, account.DefaultRoleDuration)
	c.Flags().BoolVar(&takeOver, "take-over", false, "accept the name of a removed role, with the grants and rules that still mention that name")
	r.Add(a, c)
	return c
}

func roleSet(a *command.App) *cobra.Command {
	var r command.Remote
	var flags roleFlags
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
	c.RunE = func(c *cobra.Command, args []string) error {
		changed := c.Flags().Changed
		if !changed("rights") && !changed("policy") && !changed("max-duration") && !changed("max-key-duration") && !changed("allow-user") {
			return command.Usagef("no setting was given; foci role set --help lists the flags")
		}
		if err := flags.check(c); err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			var result *account.Role
			err := account.Roles{Session: s}.Update(c.Context(), args[0], func(role *account.Role) error {
				result = role
				flags.apply(c, role)
				return nil
			})
			if err == nil && (changed("rights") || changed("policy")) {
				warnAboutRights(c.Context(), a, s, "role", args[0], result.Rights, result.Policies)
			}
			return err
		})
	}
	flags.add(c, 0)
	r.Add(a, c)
	return c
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
	var r command.Remote
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the roles",
		Long: `List the roles with their rights, their maximum durations and the users who may assume them.

  # Print a table
  foci role ls
  # Print one JSON object per role
  foci role ls --json`,
		Args: command.UsageArgs(cobra.NoArgs),
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error {
			all, err := account.Roles{Session: s}.All(c.Context())
			if err != nil {
				return err
			}
			var rows [][]string
			for _, role := range all {
				keys := command.FormatAge(cmp.Or(role.MaxKeyDuration, role.MaxDuration))
				rows = append(rows, []string{role.Name, describeRights(role.Rights, role.Policies), command.FormatAge(role.MaxDuration), keys, listOrDash(role.Users)})
				if err := a.Print(roleLine{role.Name, role.Rights, role.MaxDuration, role.Users, role.Created, role.MaxKeyDuration, role.Policies}, func() error { return nil }); err != nil {
					return err
				}
			}
			return tableUnlessJSON(a, "NAME RIGHTS MAX-DURATION MAX-KEY-DURATION USERS", rows)
		})
	}
	r.Add(a, c)
	return c
}

func listOrDash(list []string) string { return cmp.Or(strings.Join(list, ","), "-") }

func roleRemove(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a role and end its sessions",
		Long: `Remove a role. Temporary credentials, console logins and the keys of OpenID people lose the role within
two seconds. To use the name again, you need foci role add --take-over, which does not bring them back.

  # Remove the role analysts
  foci role rm analysts`,
		Args: roleArg,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error {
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
	r.Add(a, c)
	return c
}
