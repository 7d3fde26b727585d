package account

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// SelfRole stands for the caller itself in a request for a session. No role can have this name.
const SelfRole = "self"

// rolePrefix starts the name under which bucket policies see a role.
const rolePrefix = "role/"

// Limits of roles.
const (
	DefaultRoleDuration = 12 * time.Hour
	MaxRoleDuration     = 90 * 24 * time.Hour
	MaxRoleUsers        = 256
)

// Role is a set of rights that users and OpenID people can obtain for a limited time.
type Role struct {
	Name   string `json:"name"`
	Rights string `json:"rights"`
	// MaxDuration limits sessions, and also the console logins of OpenID people. Zero stands for [DefaultRoleDuration].
	MaxDuration time.Duration `json:"-"`
	// MaxKeyDuration limits the named keys of OpenID people. Zero stands for MaxDuration.
	MaxKeyDuration time.Duration `json:"-"`
	Users          []string      `json:"users,omitempty"`    // Users may assume the role with their own secret keys.
	Policies       []string      `json:"policies,omitempty"` // Policies names the role's identity policies.

	// The store sets the remaining fields.

	ID      string    `json:"id"` // ID changes if the role is removed and created again, or if a duration rises.
	Created time.Time `json:"created"`
	// memberships has a random ID for each user. The ID changes if the user is taken off the role and added again.
	memberships map[string]string
	origins     map[string]string // origins has the origin of each user if the role has a policy; see membership.go.
	former      []formerID        // former is ordered newest first.
}

// roleRecord is the stored form of a role.
type roleRecord struct {
	Role
	storedDurations
	Memberships map[string]string `json:"memberships,omitempty"`
	Origins     map[string]string `json:"origins,omitempty"`
	Former      []formerID        `json:"former,omitempty"`
	StoredName  any               `json:"name"` // StoredName hides Role.Name; see [userRecord].
}

// role returns the role of a record that was read. It fails with NotFound if the record does not exist.
func (record roleRecord) role(name string, version foci.Version) (*Role, error) {
	r := &record.Role
	r.Name, r.MaxDuration, r.memberships = name, record.storedDurations.durations().session, record.Memberships
	r.MaxKeyDuration = time.Duration(record.KeySeconds) * time.Second
	r.origins, r.former = record.Origins, record.Former
	if version.IsZero() {
		return nil, r.fail(foci.NotFound, "there is no such role", "list the roles", "foci role ls")
	}
	return r, nil
}

// CheckRoleName fails with Invalid unless name can be the name of a role.
func CheckRoleName(name string) error {
	if strings.EqualFold(name, SelfRole) {
		return foci.Errorf(foci.Invalid, "role name %q: this name is reserved for a session of the caller itself", name)
	}
	return checkShortName("role", name, auth.MaxName)
}

func (r *Role) fail(kind foci.Kind, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: kind, Where: "role " + r.Name, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}

// Roles reads and changes the roles of a cluster. It caches nothing, and is safe for concurrent use.
type Roles struct {
	// Session must belong to a node or to an administrator.
	Session *client.Session
}

func (s Roles) table() table.Table[roleRecord] {
	return table.New[roleRecord](s.Session, reserved.Bucket, reserved.Roles)
}

// Get returns a role. It fails with NotFound if the role does not exist.
func (s Roles) Get(ctx context.Context, name string) (*Role, error) {
	if err := CheckRoleName(name); err != nil {
		return nil, err
	}
	record, version, err := s.table().Get(ctx, name)
	if err != nil {
		return nil, err
	}
	return record.role(name, version)
}

// Inspect is like [Roles.Get], but omits the users who have lost their membership, as [Roles.Update] does.
func (s Roles) Inspect(ctx context.Context, name string) (*Role, error) {
	r, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	return r, s.dropFormerUsers(ctx, r)
}

// All returns the roles in the order of their names, each as [Roles.Inspect] returns it.
func (s Roles) All(ctx context.Context) ([]*Role, error) {
	return table.Collect(ctx, s.table(), s.Inspect)
}

// Add creates a role. It fails with PreconditionFailed if the name is taken or belonged to a removed role (see
// [ErrRemovedName]), and with NotFound if one of the role's users does not exist.
func (s Roles) Add(ctx context.Context, r Role) error { return s.add(ctx, r, false) }

// TakeOver is like [Roles.Add], but also accepts the name of a removed role. The policies, ACLs and rules of providers
// that still mention the name apply to the new role.
func (s Roles) TakeOver(ctx context.Context, r Role) error { return s.add(ctx, r, true) }

func (s Roles) add(ctx context.Context, r Role, takeOver bool) error {
	s.Session = peer.With(s.Session, peer.Options{Ordinary: true})
	if err := CheckRoleName(r.Name); err != nil {
		return err
	}
	record, err := s.newRecord(ctx, r, &Role{Name: r.Name, ID: rand.Text(), Created: time.Now().UTC()})
	if err != nil {
		return err
	}
	exists := r.fail(foci.PreconditionFailed, "the role already exists", "change it", "foci role set "+r.Name)
	// Read the role before the removal marker. Remove writes the marker before it deletes the role, so even during a
	// concurrent removal, at least one of the two reads finds its record.
	switch _, err := s.Get(ctx, r.Name); {
	case err == nil, foci.KindOf(err) == foci.Corrupt:
		return exists
	case foci.KindOf(err) != foci.NotFound:
		return err
	}
	if !takeOver {
		switch removed, err := s.WasRemoved(ctx, r.Name); {
		case err != nil:
			return err
		case removed:
			return errRemovedName("role", r.Name)
		}
	}
	if err := dropLimit(ctx, s.Session, RoleLimits, r.Name); err != nil { // Release 0.5.0 left a removed role's rate limit behind.
		return err
	}
	_, err = s.table().Put(ctx, r.Name, record, foci.Version{})
	if foci.KindOf(err) == foci.PreconditionFailed {
		return exists
	}
	return err
}

// Update changes a role. It calls the change function with the current role, and again whenever another request has
// changed the record first.
func (s Roles) Update(ctx context.Context, name string, change func(*Role) error) error {
	if err := CheckRoleName(name); err != nil {
		return err
	}
	return s.table().Update(ctx, name, func(record *roleRecord, version foci.Version) (table.Action, error) {
		old, err := record.role(name, version)
		if err != nil {
			return table.Keep, err
		}
		if err := s.dropFormerUsers(ctx, old); err != nil {
			return table.Keep, err
		}
		r := *old
		r.Users, r.Policies = slices.Clone(old.Users), slices.Clone(old.Policies)
		if err := change(&r); err != nil {
			return table.Keep, err
		}
		*record, err = s.newRecord(ctx, r, old)
		return table.Put, err
	})
}

// newRecord validates r as the replacement for the role in the old argument, and returns its stored form.
func (s Roles) newRecord(ctx context.Context, r Role, old *Role) (record roleRecord, err error) {
	parsed, err := rights.Parse(r.Rights)
	if err != nil {
		return record, err
	}
	r.Rights, r.MaxDuration = parsed.String(), cmp.Or(r.MaxDuration, DefaultRoleDuration)
	r.ID, r.Created, r.Users = old.ID, old.Created, slices.Compact(slices.Sorted(slices.Values(r.Users)))
	switch {
	case r.Name != old.Name:
		return record, old.fail(foci.Invalid, "the name of a role cannot change", "add another role")
	case r.MaxDuration < MinDuration || r.MaxDuration > MaxRoleDuration:
		return record, r.fail(foci.Invalid, fmt.Sprintf("the maximum duration %v is out of range", r.MaxDuration), "choose a duration from 15 minutes to 90 days")
	case len(r.Users) > MaxRoleUsers:
		return record, r.fail(foci.Invalid, fmt.Sprintf("a role can name at most %d users", MaxRoleUsers), "add a second role with the same rights")
	}
	if err := s.CheckKeyDuration(&r); err != nil {
		return record, err
	}
	if r.Policies, err = Policies(s).checkAttached(ctx, r.Policies, old.Policies); err != nil {
		return record, err
	}
	r.former = old.former
	if d := r.durations(); old.MaxDuration != 0 && d.atMost(old.durations()) != d {
		r.ID = rand.Text()
		r.keepFormerIDs(old)
	}
	if r.origins, err = s.userOrigins(ctx, &r, old); err != nil {
		return record, err
	}
	record = roleRecord{r, r.durations().stored(r.MaxKeyDuration != 0), map[string]string{}, r.origins, r.former, r.Name}
	for _, name := range r.Users {
		record.Memberships[name] = cmp.Or(old.memberships[name], rand.Text())
	}
	return record, nil
}

// userGrant returns the grant of the role to a user, and reports whether the role lists the user.
func (r *Role) userGrant(user string) (RoleGrant, bool) {
	return grantOf(r, r.memberships[user]), slices.Contains(r.Users, user)
}

// DropUser takes a user off all roles. It skips damaged roles, which grant nothing.
func (s Roles) DropUser(ctx context.Context, user string) error {
	_, err := table.Collect(ctx, s.table(), func(ctx context.Context, name string) (*Role, error) {
		r, err := s.Get(ctx, name)
		switch {
		case err != nil && foci.KindOf(err) != foci.Corrupt:
			return nil, err
		case err != nil || !slices.Contains(r.Users, user):
			return r, nil
		}
		return r, s.Update(ctx, name, func(r *Role) error {
			r.Users = slices.DeleteFunc(r.Users, func(listed string) bool { return listed == user })
			return nil
		})
	})
	return err
}

// Remove deletes a role, and thereby ends its sessions. It fails with NotFound if the role does not exist.
func (s Roles) Remove(ctx context.Context, name string) error {
	if _, err := s.Get(ctx, name); err != nil && foci.KindOf(err) != foci.Corrupt {
		return err
	}
	if err := s.markRemoved(ctx, name); err != nil {
		return err
	}
	if err := s.table().Delete(ctx, name); err != nil {
		return err
	}
	_ = dropLimit(ctx, s.Session, RoleLimits, name) // If this fails, adding the role again removes the leftover limit.
	return nil
}
