package account

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
)

// An import can be repeated at any time, and must neither take over an identity nor undo a revocation. Each imported
// record therefore has a provenance ([Import]), which is written together with the record. Every other change sets
// [Import.Changed], and a removal leaves a marker behind: the record of a removed user, the claim of a removed key, or
// an empty record.
//
// The methods named Import create an identity, or update it if the provenance's State differs. If the import is not
// allowed to write the identity, they write nothing and fail with [ErrNotImported], [ErrChangedSinceImport] or
// [ErrRemovedName]. The methods named Imported fail in the same way. They return the present provenance, which is zero
// if the identity would be created.

// Import marks a user, a user group, a policy or a named key that comes from another store. It is zero for an identity
// that was created in Foci.
type Import struct {
	Source string `json:"source"` // Source identifies the other store.
	// State is the importer's digest of the imported settings. It is not encrypted.
	State string `json:"state,omitempty"`
	// Basis is the importer's record of the imported settings, with which it can tell them from the changes in Foci.
	Basis string `json:"basis,omitempty"`
	// Changed reports whether somebody has changed the identity in Foci. An import can then only amend the identity; see amend.go.
	Changed bool `json:"changed,omitempty"`
	// Rotated reports whether somebody has replaced the secret in Foci. No import replaces the secret again.
	Rotated bool `json:"rotated,omitempty"`
}

// The causes of a refusal to import an identity, besides [ErrRemovedName].
var (
	ErrNotImported        = errors.New("the name is in use by an identity that this import did not create")
	ErrChangedSinceImport = errors.New("the identity was changed in Foci after its import")
)

func (m *Import) noteChange() { m.Changed = m.Source != "" }

func (m *Import) noteRotation() {
	m.noteChange()
	m.Rotated = m.Changed
}

// noteRemoval keeps later imports from recreating the record with the given key. Call it before the removal.
func (m Import) noteRemoval(ctx context.Context, s *client.Session, key string) error {
	if m.Source == "" {
		return nil
	}
	_, err := s.Put(ctx, reserved.Name(reserved.RemovedImports, key), strings.NewReader(""), 0, client.PutOptions{})
	return err
}

// earliestExpiry returns the time after which a new key must expire. An imported key may have expired already.
func (m Import) earliestExpiry(now time.Time) time.Time {
	if m.Source != "" {
		return time.Time{}
	}
	return now
}

func refuseImport(what string, cause error) error {
	return foci.Errorf(foci.PreconditionFailed, "%s: %w", what, cause)
}

// check fails unless an import from the source may change the existing identity that has this provenance.
func (m Import) check(what, source string) error {
	switch {
	case m.Source == "" || m.Source != source:
		return refuseImport(what, ErrNotImported)
	case m.Changed:
		return refuseImport(what, ErrChangedSinceImport)
	}
	return nil
}

// checkNeverRemoved fails if [Import.noteRemoval] was called for a key.
func checkNeverRemoved(ctx context.Context, s *client.Session, what, key string) error {
	_, err := s.Stat(ctx, reserved.Name(reserved.RemovedImports, key))
	switch {
	case err == nil:
		return refuseImport(what, ErrRemovedName)
	case foci.KindOf(err) == foci.NotFound:
		return nil
	}
	return err
}

const maxImportedSecret = 1024

// CheckImportedSecret is like [CheckSecret] for a secret that clients already use with another store. It accepts all characters.
func CheckImportedSecret(text string) error {
	if len(text) < minSecret || len(text) > maxImportedSecret {
		return foci.Errorf(foci.Invalid, "the secret has %d bytes: want %d to %d", len(text), minSecret, maxImportedSecret)
	}
	return nil
}

// Imported returns the provenance of a policy that an import from the source may write.
func (s Policies) Imported(ctx context.Context, name, source string) (Import, error) {
	p, err := s.Get(ctx, name)
	switch {
	case err == nil:
		return p.Import, p.Import.check("policy "+name, source)
	case foci.KindOf(err) == foci.NotFound:
		err = checkNeverRemoved(ctx, s.Session, "policy "+name, reserved.IdentityPolicies+name)
	}
	return Import{}, err
}

// Import creates or updates an imported policy.
func (s Policies) Import(ctx context.Context, name string, text []byte, m Import) error {
	if _, err := CheckPolicy(name, text); err != nil {
		return err
	}
	return s.table().Update(ctx, name, func(record *policyRecord, version foci.Version) (_ table.Action, err error) {
		if version.IsZero() {
			err = checkNeverRemoved(ctx, s.Session, "policy "+name, reserved.IdentityPolicies+name)
		} else {
			err = record.Import.check("policy "+name, m.Source)
		}
		if err != nil || record.Import == m {
			return table.Keep, err
		}
		record.setText(text)
		record.Import = m
		return table.Put, nil
	})
}

// Imported returns the provenance of a user group that an import from the source may write.
func (s UserGroups) Imported(ctx context.Context, name, source string) (Import, error) {
	g, err := s.importable(ctx, name, source)
	if err != nil {
		return Import{}, err
	}
	return g.Import, nil
}

// importable returns the user group that an import may write. Its version is zero if it does not exist.
func (s UserGroups) importable(ctx context.Context, name, source string) (*UserGroup, error) {
	g, err := s.Get(ctx, name)
	switch {
	case err == nil:
		return g, g.Import.check(g.holder(), source)
	case foci.KindOf(err) == foci.NotFound:
		g = &UserGroup{Name: name}
		return g, checkNeverRemoved(ctx, s.Session, g.holder(), reserved.UserGroups+name)
	}
	return nil, err
}

// Import creates or updates an imported user group, with the name, the policies and the disabled state of the want
// argument.
func (s UserGroups) Import(ctx context.Context, want UserGroup, m Import) error {
	g, err := s.importable(ctx, want.Name, m.Source)
	if err != nil || g.Import == m {
		return err
	}
	attached := g.Policies
	g.Policies, g.Disabled, g.Import = want.Policies, want.Disabled, m
	return s.write(ctx, g, attached)
}

// Imported returns the provenance of a user that an import from the source may write.
func (u Users) Imported(ctx context.Context, name, source string) (Import, error) {
	user, err := u.importable(ctx, name, source)
	if err != nil || user == nil {
		return Import{}, err
	}
	return user.Import, nil
}

// importable returns the user that an import may write, or nil if the import may create the user.
func (u Users) importable(ctx context.Context, name, source string) (*User, error) {
	if err := CheckNewName(name); err != nil {
		return nil, err
	}
	user, _, err := u.read(ctx, name)
	switch {
	case err != nil || user == nil:
		return nil, err
	case len(user.Secrets) > 0:
		return user, user.Import.check("user "+name, source)
	}
	switch k, err := u.claimedKey(ctx, user); {
	case err != nil:
		return nil, err
	case k != nil:
		return nil, refuseImport("user "+name, ErrNotImported)
	}
	return nil, refuseImport("user "+name, ErrRemovedName)
}

// Import creates or updates an imported user. If an update's secret is empty, the user keeps the current secret.
// Otherwise the new secret replaces it immediately.
func (u Users) Import(ctx context.Context, name string, a Access, secret string, m Import) error {
	if a.Rights.Allows(rights.Admin, "") {
		return foci.Errorf(foci.Invalid, "user %s: an import cannot grant the admin right", name)
	}
	user, err := u.importable(ctx, name, m.Source)
	switch {
	case err != nil:
		return err
	case user == nil:
		return u.create(ctx, name, a, secret, false, m)
	case user.Import == m:
		return nil
	}
	if err := u.setAccess(ctx, user, a); err != nil {
		return err
	}
	user.Import = m
	if secret != "" {
		return u.renew(ctx, user, secret, Rotation{}, m)
	}
	return u.write(ctx, user, user.Version)
}

// ImportedKey returns the provenance of a named key that an import from the source may write. The owner need not exist yet.
func (u Users) ImportedKey(ctx context.Context, owner, access, source string) (Import, error) {
	k, err := u.importableKey(ctx, owner, access, source)
	if err != nil || k == nil {
		return Import{}, err
	}
	return k.Import, nil
}

// importableKey returns the key that an import may write, or nil if the import may create the key. The owner must come
// from the same source, because the key acts with the owner's access. An owner whose secret was replaced in Foci gets no
// new keys, because a thief of the imported secret can create keys at the source.
func (u Users) importableKey(ctx context.Context, owner, access, source string) (*storedKey, error) {
	if err := CheckAccessKey(access); err != nil {
		return nil, err
	}
	user, err := u.importable(ctx, owner, source)
	if err != nil && !errors.Is(err, ErrChangedSinceImport) {
		return nil, err
	}
	record, _, err := u.read(ctx, access)
	if err == nil && record == nil && user != nil && user.provenance().Rotated {
		err = refuseImport("user "+owner, ErrChangedSinceImport)
	}
	if err != nil || record == nil {
		return nil, err
	}
	what := "access key " + access
	k, err := u.claimedKey(ctx, record)
	switch {
	case err != nil:
		return nil, err
	case len(record.Secrets) > 0, k != nil && record.Claim.Owner != owner:
		return nil, refuseImport(what, ErrNotImported)
	case k == nil:
		return nil, refuseImport(what, ErrRemovedName)
	}
	return k, k.Import.check(what, source)
}

// ImportKey creates or updates the imported named key with the access key spec.AccessKey. An update keeps the key's
// name. It keeps the key's secret if the secret argument is empty, and otherwise acts as [Users.RenewKey].
func (u Users) ImportKey(ctx context.Context, owner string, spec KeySpec, secret string, m Import) error {
	found, err := u.importableKey(ctx, owner, spec.AccessKey, m.Source)
	switch {
	case err != nil:
		return err
	case found == nil:
		_, err := u.addKey(ctx, Identity{User: owner}, spec, secret, m)
		return err
	case found.Import == m:
		return nil
	}
	return u.changeKeys(ctx, owner, func(ring *keyring, _ *User) error {
		what, k := "access key "+spec.AccessKey, ring.find(found.ID)
		if k == nil {
			return refuseImport(what, ErrRemovedName)
		}
		if err := k.Import.check(what, m.Source); err != nil {
			return err
		}
		k.Import = m
		if err := u.applySpec(ctx, k, spec); err != nil || secret == "" {
			return err
		}
		return u.renewKey(ctx, owner, k, secret, m)
	})
}
