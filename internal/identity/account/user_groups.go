package account

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Membership is stored in the user's record, and not in the user group's record. A reader therefore knows every user
// group that it needs, and denies everything if one of them is missing or damaged. The membership also ends with the
// user, so a later user of the same name cannot inherit it.

// MaxUserGroups limits the user groups of one user.
const MaxUserGroups = 1000

// UserGroup gives identity policies to its members. It has no rights of its own, so membership never makes a user an
// administrator.
type UserGroup struct {
	Name     string   `json:"-"`
	Policies []string `json:"policies,omitempty"`
	// Disabled suspends the Allow statements of the policies. The Deny statements stay, so that disabling never widens access.
	Disabled bool `json:"disabled,omitempty"`
	// Held has the effect of Disabled until an administrator confirms a restore; see [User.Held].
	Held   bool   `json:"held,omitempty"`
	Import Import `json:"import,omitzero"`

	// Damaged reports whether the record cannot be read. Policies then holds only a policy that denies everything.
	Damaged bool         `json:"-"`
	Version foci.Version `json:"-"` // Version is the version of the record that was read.
}

func (g *UserGroup) holder() string { return "user group " + g.Name }

// unreadablePolicy stands for the policies of a missing or damaged user group. No policy can have this name, and a
// missing policy denies everything.
const unreadablePolicy = "(unreadable)"

// damagedUserGroup returns the stand-in for a record that cannot be read. The stand-in denies everything, because the
// lost policies may have had a Deny. That denial stays until a change replaces the policies.
func damagedUserGroup(name string) *UserGroup {
	return &UserGroup{Name: name, Policies: []string{unreadablePolicy}, Damaged: true}
}

// attachments returns the policies that the user group gives to a member.
func (g *UserGroup) attachments(denyOnly bool) iam.Attachments {
	return attachments(g.holder(), g.Policies, denyOnly || g.Disabled || g.Held)
}

// maxGroupReads limits the concurrent lookups for one user.
const maxGroupReads = 64

// userGroups looks up user groups concurrently, because each lookup can cost a round trip. It returns a missing user group
// as a damaged one.
func (r resolver) userGroups(ctx context.Context, names []string) ([]*UserGroup, error) {
	if len(names) == 0 {
		return nil, nil
	}
	groups := make([]*UserGroup, len(names))
	var reads errgroup.Group
	reads.SetLimit(maxGroupReads)
	for i, name := range names {
		reads.Go(func() (err error) {
			groups[i], err = load(ctx, r, r.records.groups, name, UserGroups{r.reader.Session}.Get)
			if groups[i] == nil {
				groups[i] = damagedUserGroup(name)
			}
			return err
		})
	}
	return groups, reads.Wait()
}

// UserGroups reads and changes the user groups of a cluster. It caches nothing, and is safe for concurrent use. To add or
// remove a member, change [Access.Groups] of the user.
type UserGroups struct {
	// Session must belong to a node or to an administrator.
	Session *client.Session
}

func (s UserGroups) table() table.Table[UserGroup] {
	return table.New[UserGroup](s.Session, reserved.Bucket, reserved.UserGroups)
}

// CheckUserGroupName fails with Invalid unless name can be the name of a user group.
func CheckUserGroupName(name string) error { return checkShortName("user group", name, auth.MaxName) }

func userGroupError(name string, kind foci.Kind, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: kind, Where: "user group " + name, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}

// Get returns a user group. It fails with NotFound if the user group does not exist.
func (s UserGroups) Get(ctx context.Context, name string) (*UserGroup, error) {
	if err := CheckUserGroupName(name); err != nil {
		return nil, err
	}
	g, version, err := s.table().Get(ctx, name)
	switch {
	case foci.KindOf(err) == foci.Corrupt:
		g = *damagedUserGroup(name)
	case err != nil:
		return nil, err
	case version.IsZero():
		return nil, userGroupError(name, foci.NotFound, "there is no such user group", "list the user groups", "foci user-group ls")
	}
	g.Name, g.Version = name, version
	return &g, nil
}

// All returns the user groups in the order of their names.
func (s UserGroups) All(ctx context.Context) ([]*UserGroup, error) {
	return table.Collect(ctx, s.table(), s.Get)
}

// Members maps the name of each user group that has members to their sorted names. The cache may be nil.
func (s UserGroups) Members(ctx context.Context, cache *UserCache) (map[string][]string, error) {
	members := map[string][]string{}
	for user, err := range (Users{Session: s.Session}).after(ctx, "", cache) {
		if err != nil {
			return nil, err
		}
		for _, name := range user.Groups {
			members[name] = append(members[name], user.Name)
		}
	}
	return members, nil
}

// Policies returns the names of the policies of the named user groups, including the disabled user groups.
func (s UserGroups) Policies(ctx context.Context, names []string) (policies []string, err error) {
	groups, err := Users{Session: s.Session}.lister().userGroups(ctx, names)
	for _, g := range groups {
		policies = append(policies, g.Policies...)
	}
	return policies, err
}

// Add creates a user group with the name, the policies and the disabled state of g. It fails with PreconditionFailed if the
// name is taken, and with NotFound if a policy does not exist.
func (s UserGroups) Add(ctx context.Context, g UserGroup) error {
	if err := CheckUserGroupName(g.Name); err != nil {
		return err
	}
	err := s.write(ctx, &UserGroup{Name: g.Name, Policies: g.Policies, Disabled: g.Disabled}, nil)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return userGroupError(g.Name, foci.PreconditionFailed, "the user group already exists", "change it", "foci user-group set")
	}
	return err
}

// Change changes the policies or the disabled state of a user group. It passes the stored user group to the callback,
// and calls it again whenever another request has changed the record first. If the callback fails, Change returns that
// error. Change fails with NotFound if the user group or a newly attached policy does not exist.
func (s UserGroups) Change(ctx context.Context, name string, change func(*UserGroup) error) error {
	return s.update(ctx, name, func(g *UserGroup) error {
		g.Import.noteChange()
		return change(g)
	})
}

func (s UserGroups) update(ctx context.Context, name string, change func(*UserGroup) error) error {
	for {
		g, err := s.Get(ctx, name)
		if err != nil {
			return err
		}
		attached := slices.Clone(g.Policies)
		if err := change(g); err != nil {
			return err
		}
		if err := s.write(ctx, g, attached); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}

// write stores a user group if the record still has g.Version. The attached argument holds the policies of that
// version.
func (s UserGroups) write(ctx context.Context, g *UserGroup, attached []string) (err error) {
	if g.Version.IsZero() { // A new user group revokes nothing, so it must not use the space that a full disk reserves for revocations.
		s.Session = peer.With(s.Session, peer.Options{Ordinary: true})
	}
	if g.Policies, err = Policies(s).checkAtMost(ctx, MaxUserPolicies, g.Policies, attached); err != nil {
		return err
	}
	_, err = s.table().Put(ctx, g.Name, *g, g.Version)
	return err
}

// Remove deletes a user group. It fails with NotFound if the user group does not exist, and with PreconditionFailed if the
// user group has members, who would lose its Deny statements. A user who joins at the same time is denied everything.
func (s UserGroups) Remove(ctx context.Context, name string) error {
	g, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	members, err := s.Members(ctx, nil)
	if err != nil {
		return err
	}
	if len(members[name]) > 0 {
		return userGroupError(name, foci.PreconditionFailed, "the user group has the members "+foci.Clip(strings.Join(members[name], ", ")),
			"take them out with foci user-group leave, or disable the user group")
	}
	if err := g.Import.noteRemoval(ctx, s.Session, reserved.UserGroups+name); err != nil {
		return err
	}
	return s.table().Delete(ctx, name)
}

// checkJoined validates a user's new list of user groups, and returns them sorted. The user's present user groups need
// not exist, so that a missing user group does not prevent other changes.
func (s UserGroups) checkJoined(ctx context.Context, names, joined []string) ([]string, error) {
	tooMany := &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("a user can be in at most %d user groups", MaxUserGroups), Fix: "combine some of the user groups"}
	return checkReferences(ctx, names, joined, MaxUserGroups, tooMany, s.Get)
}

// HeldUserGroup returns the content of a user group's record with [UserGroup.Held] set. It returns nil if the record gives
// no access.
func HeldUserGroup(content []byte) ([]byte, error) {
	var g UserGroup
	if json.Unmarshal(content, &g) != nil || g.Disabled {
		return nil, nil
	}
	g.Held = true
	return json.Marshal(g)
}

// Release clears [UserGroup.Held]. If the disable argument is set, the user group still grants nothing.
func (s UserGroups) Release(ctx context.Context, name string, disable bool) error {
	return s.update(ctx, name, func(g *UserGroup) error {
		g.Held, g.Disabled = false, g.Disabled || disable
		if disable {
			g.Import.noteChange()
		}
		return nil
	})
}
