package bucketcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
)

// policyFlag is the flag --policy, which names identity policies.
type policyFlag []string

func (f *policyFlag) add(c *cobra.Command, what string) {
	c.Flags().StringSliceVar((*[]string)(f), "policy", nil, what+", separated by commas")
}

// check validates the names. Unless mayClear is set, it refuses an empty flag, which an unset shell variable produces.
func (f *policyFlag) check(c *cobra.Command, mayClear bool) error {
	return checkNames(c, "policy", *f, mayClear, account.CheckPolicyName)
}

func checkNames(c *cobra.Command, flag string, names []string, mayClear bool, check func(string) error) error {
	if c.Flags().Changed(flag) && len(names) == 0 && !mayClear {
		return command.Usagef("--%s is empty: give it a value, or leave it out", flag)
	}
	for _, name := range names {
		if err := check(name); err != nil {
			return command.Usage(err)
		}
	}
	return nil
}

// describeRights returns the table cell for the rights and policies of a user or a role.
func describeRights(rights string, policies []string) string {
	switch {
	case len(policies) == 0:
		return cmp.Or(rights, "-")
	case rights == "":
		return "policy " + listOrDash(policies)
	}
	return rights + " and policy " + listOrDash(policies)
}

// warnAboutRights prints the warnings about a user or role that has been changed. kind is "user" or "role".
func warnAboutRights(ctx context.Context, a *command.App, s *client.Session, kind, name, rights string, policies []string) {
	var user string
	if kind == "user" {
		user = name
	}
	warnings, err := account.Policies{Session: s}.Warnings(ctx, user, rights, policies)
	if err != nil {
		a.Message("%s %s was changed, but its rights were not compared with its policies: %v", kind, name, err)
	}
	for _, w := range warnings {
		a.Message("%s %s: %s", kind, name, w)
	}
}

// policyAttach returns the command foci policy attach or foci policy detach.
func policyAttach(a *command.App, attach bool) *cobra.Command {
	var r command.Remote
	var user, group, role string
	c := &cobra.Command{
		Use:   "detach NAME",
		Short: "Take a policy from a user, a user group or a role",
		Long: `Take a policy from the user, the user group or the role that a flag names. The change applies within
two seconds.

  # Take a policy from a user
  foci policy detach teams --user ann`,
		Args: policyArg,
	}
	if attach {
		c = &cobra.Command{
			Use:   "attach NAME",
			Short: "Give a policy to a user, a user group or a role",
			Long: `Give a policy to the user, the user group or the role that a flag names. The change applies within two
seconds. Existing rights still apply, and the command warns if they are wider than the policies.

  # Give a policy to a user
  foci policy attach teams --user ann
  # Give a policy to a role
  foci policy attach private-folder --role staff`,
			Args: c.Args,
		}
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		given := slices.DeleteFunc([]string{"user", "user-group", "role"}, func(flag string) bool { return !c.Flags().Changed(flag) })
		if len(given) != 1 || user+group+role == "" {
			return command.Usagef("give either --user or --role, or else --user-group")
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			return setAttached(c.Context(), a, s, user, group, role, args[0], attach)
		})
	}
	c.Flags().Var(&singleName{&user}, "user", "name of the user")
	c.Flags().Var(&singleName{&group}, "user-group", "name of the user group")
	c.Flags().Var(&singleName{&role}, "role", "name of the role")
	r.Add(a, c)
	return c
}

// singleName is a string flag that refuses a second value. A plain flag would silently skip the first user or role.
type singleName struct{ name *string }

func (f *singleName) String() string { return *f.name }
func (f *singleName) Type() string   { return "string" }

func (f *singleName) Set(name string) error {
	if *f.name != "" {
		return foci.Errorf(foci.Invalid, "the flag is repeated: run the command once for each name")
	}
	*f.name = name
	return nil
}

// setAttached attaches or detaches a policy. Only one of the user, group and role arguments is set.
func setAttached(ctx context.Context, a *command.App, s *client.Session, user, group, role, policy string, attach bool) (err error) {
	var had bool
	edit := func(names []string) []string {
		had = slices.Contains(names, policy)
		if attach {
			return append(names, policy)
		}
		return slices.DeleteFunc(names, func(name string) bool { return name == policy })
	}
	switch {
	case user != "":
		err = changeUser(ctx, a, s, user, func(access *account.Access) { access.Policies = edit(access.Policies) })
	case group != "":
		err = changeUserGroup(ctx, s, group, func(g *account.UserGroup) { g.Policies = edit(g.Policies) })
	default:
		var result *account.Role
		err = account.Roles{Session: s}.Update(ctx, role, func(r *account.Role) error {
			r.Policies, result = edit(r.Policies), r
			return nil
		})
		if err == nil {
			warnAboutRights(ctx, a, s, "role", role, result.Rights, result.Policies)
		}
	}
	if err == nil && !attach && !had {
		return &foci.Error{Kind: foci.NotFound, Where: "policy " + policy, Msg: "the policy is not attached to " + user + group + role, Fix: "list the holders with foci policy ls"}
	}
	return err
}
