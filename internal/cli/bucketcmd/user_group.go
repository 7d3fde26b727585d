package bucketcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

func userGroupCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "user-group",
		Short: "Give identity policies to groups of S3 users",
		Long: `A user group gives its identity policies to its members, and to their named keys and sessions. The
Allow statements add to a member's own access, and the Deny statements override it. A user group never
makes an administrator. Changes apply within two seconds.

These commands need an administrator credential. For the groups of backends, see foci groups.

  # Add a user group with a policy
  foci user-group add sales --policy sales-data
  # Make two users its members
  foci user-group join sales ann bob`,
	}, userGroupAdd(a), userGroupSet(a), userGroupMembership(a, true), userGroupMembership(a, false),
		userGroupSwitch(a, true), userGroupSwitch(a, false), userGroupList(a), userGroupRemove(a))
}

var userGroupArg = checkedArgs(cobra.ExactArgs(1), account.CheckUserGroupName)

func userGroupAdd(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user group",
		Long: `Add a user group without members.

  # Add a user group whose members can read all buckets
  foci user-group add auditors --policy read-only`,
		Args: userGroupArg,
	}
	addPolicyFlag(c, "user group")
	return changeCommand(a, c, change.Request{In: declare.UserGroups, Action: declare.Create})
}

func userGroupSet(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Replace the policies of a user group",
		Long: `Replace all policies of a user group. To change one policy, use foci policy attach or detach.

  # Give a user group two policies
  foci user-group set sales --policy sales-data,private-folder`,
		Args: userGroupArg,
	}
	addPolicyFlag(c, "user group")
	return changeCommand(a, c, change.Request{In: declare.UserGroups, Action: declare.Change})
}

// userGroupMembership returns the command foci user-group join or foci user-group leave.
func userGroupMembership(a *command.App, joins bool) *cobra.Command {
	c := &cobra.Command{
		Use:   "leave NAME USER...",
		Short: "Take users out of a user group",
		Long: `Take users out of a user group. They lose its Allow statements, and also its Deny statements.

  # Take the user ann out of the user group sales
  foci user-group leave sales ann`,
	}
	if joins {
		c = &cobra.Command{
			Use:   "join NAME USER...",
			Short: "Make users members of a user group",
			Long: `Make users members of a user group. They keep their other user groups.

  # Add two users to the user group sales
  foci user-group join sales ann bob`,
		}
	}
	c.Args = checkedArgs(cobra.MinimumNArgs(2), account.CheckUserGroupName)
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		return setMembership(c, a, s, args[0], args[1:], joins)
	})
}

// setMembership checks all users first, so that a misspelled name changes nothing.
func setMembership(c *cobra.Command, a *command.App, s *client.Session, group string, users []string, joins bool) error {
	for _, name := range users {
		user, err := account.Users{Session: s}.Find(c.Context(), name)
		if err != nil {
			return err
		}
		if !joins && !slices.Contains(user.Groups, group) {
			return &foci.Error{
				Kind: foci.NotFound, Where: "user group " + group, Msg: "user " + name + " is not a member, so nothing was changed",
				Fix: "list the members with foci user-group ls",
			}
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(users))) {
		q := change.Request{In: declare.Users, Action: declare.Change, Name: name, Settings: declare.Settings{"user_groups": listChange(group, joins)}}
		if err := q.Perform(c.Context(), c, a, s.Client()); err != nil {
			return err
		}
	}
	return nil
}

// userGroupSwitch returns the command foci user-group disable or foci user-group enable.
func userGroupSwitch(a *command.App, disable bool) *cobra.Command {
	c := &cobra.Command{
		Use:   "enable NAME",
		Short: "Enable a disabled user group",
		Long: `Let the Allow statements of a user group apply to its members again.

  # Enable the user group sales
  foci user-group enable sales`,
	}
	if disable {
		c = &cobra.Command{
			Use:   "disable NAME",
			Short: "Suspend the access that a user group grants",
			Long: `Disable a user group. Its members lose its Allow statements, and keep their other access. Its Deny
statements still apply, so disabling a user group never widens access.

  # Disable the user group sales
  foci user-group disable sales`,
		}
	}
	c.Args = userGroupArg
	return changeCommand(a, c, change.Request{In: declare.UserGroups, Action: declare.Change, Settings: declare.Settings{"disabled": disable}})
}

// userGroupLine is the output of foci user-group ls --json for one user group.
type userGroupLine struct {
	Name     string   `json:"name"`
	Policies []string `json:"policies,omitempty"`
	Members  []string `json:"members,omitempty"`
	Disabled bool     `json:"disabled,omitempty"`
	Held     bool     `json:"held,omitempty"` // Held reports that the user group waits for foci confirm-restore.
	Damaged  bool     `json:"damaged,omitempty"`
}

func (l *userGroupLine) row() []string {
	state := "enabled"
	switch {
	case l.Damaged:
		state = "damaged: denies everything until foci user-group set"
	case l.Disabled:
		state = "disabled"
	case l.Held:
		state = "off until foci confirm-restore"
	}
	return []string{l.Name, state, listOrDash(l.Policies), listOrDash(l.Members)}
}

func userGroupList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the user groups",
		Long: `List the user groups with their policies and members.

  # Print a table
  foci user-group ls
  # Print one JSON object per user group
  foci user-group ls --json`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		groups := account.UserGroups{Session: s}
		all, err := groups.All(c.Context())
		if err != nil {
			return err
		}
		members, err := groups.Members(c.Context(), nil)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, g := range all {
			l := userGroupLine{g.Name, g.Policies, members[g.Name], g.Disabled, g.Held, g.Damaged}
			rows = a.List(rows, l, l.row())
		}
		return a.Table("NAME STATE POLICIES MEMBERS", rows)
	})
}

func userGroupRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a user group without members",
		Long: `Remove a user group. A user group with members is refused, because they would lose its Deny statements.

  # Remove the user group sales
  foci user-group rm sales`,
		Args: userGroupArg,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		return account.UserGroups{Session: s}.Remove(c.Context(), args[0])
	})
}
