package bucketcmd

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
)

// addPolicyFlag adds the flag --policy, which names the identity policies of a holder.
func addPolicyFlag(c *cobra.Command, holder string) {
	c.Flags().StringSlice("policy", nil, "identity policies of the "+holder+", separated by commas")
	change.Bind(c, "policy=policies")
}

// listChange returns the setting that adds a name to a list, or removes the name.
func listChange(name string, adds bool) declare.ListChange {
	if adds {
		return declare.ListChange{Add: []string{name}}
	}
	return declare.ListChange{Remove: []string{name}}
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

// policyAttach returns the command foci policy attach or foci policy detach.
func policyAttach(a *command.App, attach bool) *cobra.Command {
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
	c.Flags().Var(&singleName{&user}, "user", "name of the user")
	c.Flags().Var(&singleName{&group}, "user-group", "name of the user group")
	c.Flags().Var(&singleName{&role}, "role", "name of the role")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		given := slices.DeleteFunc([]string{"user", "user-group", "role"}, func(flag string) bool { return !c.Flags().Changed(flag) })
		if len(given) != 1 || user+group+role == "" {
			return command.Usagef("give either --user or --role, or else --user-group")
		}
		holders := map[string]declare.Collection{"user": declare.Users, "user-group": declare.UserGroups, "role": declare.Roles}
		q := change.Request{In: holders[given[0]], Action: declare.Change, Name: user + group + role}
		q.Settings = declare.Settings{"policies": listChange(args[0], attach)}
		return q.Run(c, a, r)
	})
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
