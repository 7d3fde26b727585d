package account

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/openid"
	"github.com/foci-store/foci/internal/remote/table"
)

// When a person's claims show that the person has lost a role, the access from earlier logins loses the role too:
//
//  1. The person's keys lose the proof of the role. This also applies to their sessions, and needs no new format.
//  2. From feature level 4 on, the person's history records the time of the loss. This applies to the logins, sessions
//     and links, which are not stored, and to the keys that an earlier login creates afterwards.

// history is the record of a person's roles. It is written only when the roles change.
type history struct {
	Held []string `json:"held,omitempty"` // Held lists the roles of the last login to the console, sorted.
	// Lost maps a role to a Unix time at which the person lacked the role. Earlier grants of the role are invalid.
	Lost map[string]int64 `json:"lost,omitempty"`
}

// historyTable returns the table of histories. A damaged record counts as empty, so it cannot lock the person out.
func (u Users) historyTable() table.Table[history] {
	t := table.New[history](u.Session, reserved.Bucket, reserved.People)
	t.IgnoreDamage = true
	return t
}

func (u Users) readHistory(ctx context.Context, owner string) (history, error) {
	h, _, err := u.historyTable().Get(ctx, owner)
	return h, err
}

// note applies a person's claims, which give the person the roles of id. It reports whether the history has changed.
func (h *history) note(id Identity, person *openid.Person) (changed bool) {
	asOf := min(person.AsOf.Unix(), id.Since) // The provider's clock may be ahead.
	if h.Lost == nil {
		h.Lost = map[string]int64{}
	}
	for _, role := range h.Held {
		if slices.Contains(person.Lacks, role) && h.Lost[role] < asOf {
			h.Lost[role] = asOf
			changed = true
		}
	}
	maps.DeleteFunc(h.Lost, func(_ string, at int64) bool { return id.Since-at > int64(MaxRoleDuration/time.Second) })
	if !person.Login {
		return changed
	}
	var held []string
	for _, g := range id.Roles {
		held = append(held, g.Name)
	}
	slices.Sort(held)
	changed = changed || !slices.Equal(held, h.Held)
	h.Held = held
	return changed
}

// dropRoles takes the roles that a person lacks from the person's keys. It reports whether a key has changed.
func (r *keyring) dropRoles(person *openid.Person) (changed bool) {
	for _, k := range r.Keys {
		if k.Login == nil || !person.Login && k.Login.Since > person.AsOf.Unix() { // A program may send an old token.
			continue
		}
		for i, g := range k.Login.Roles {
			if g.Proof != "" && slices.Contains(person.Lacks, g.Name) {
				k.Login.Roles[i].Proof = ""
				changed = true
			}
		}
	}
	return changed
}

// lostRolesTimeout limits the time for which a login waits for the records of its person.
const lostRolesTimeout = 10 * time.Second

// noteLostRoles takes the roles that a person lacks from the person's earlier access. A failure is only logged, because
// refusing the login would not end that access, and a login must work on full disks. The next login tries again.
func (b *Directory) noteLostRoles(ctx context.Context, id Identity, person *openid.Person) {
	if !person.Login && len(person.Lacks) == 0 {
		return
	}
	// The person must not be able to keep a role by canceling the request.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lostRolesTimeout)
	defer cancel()
	owner := id.Owner()
	err := b.users.updateKeyring(ctx, b.users.keyringTable(), owner, func(ring *keyring) (table.Action, error) {
		return putIf(ring.dropRoles(person)), nil
	})
	if hasAutonomy(b.users.Session) {
		err = errors.Join(err, b.users.historyTable().Update(ctx, owner, func(h *history, _ foci.Version) (table.Action, error) {
			return putIf(h.note(id, person)), nil
		}))
	}
	if err != nil {
		b.Log.Warn("cannot store a person's roles, so the person's keys and sessions may keep a lost role until the next login; to end them, block the person",
			"provider", id.Provider, "subject", id.Subject, "err", err)
	}
}

func putIf(changed bool) table.Action {
	if changed {
		return table.Put
	}
	return table.Keep
}

// lostRoles returns the roles of a person's identity that later claims have shown to be lost.
func (r resolver) lostRoles(ctx context.Context, id Identity) (lost []string, err error) {
	h, err := load(ctx, r, r.records.histories, id.Owner(), r.users.readHistory)
	if err != nil {
		return nil, err
	}
	granted := id.Roles
	if id.KeyID != "" { // The token of a key's session has its own copy of the key's roles.
		ring, err := r.keyring(ctx, id.Owner())
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(ring.Keys, func(k storedKey) bool { return k.ID == id.KeyID })
		if i >= 0 && ring.Keys[i].Login != nil {
			granted = ring.Keys[i].Login.Roles
		}
	}
	for _, g := range id.Roles {
		if id.Since < h.Lost[g.Name] || !slices.Contains(granted, g) {
			lost = append(lost, g.Name)
		}
	}
	return lost, nil
}

// removeHistories deletes the histories of all people from a provider that was removed.
func (u Users) removeHistories(ctx context.Context, provider string) error {
	prefix := personPrefix + provider + "."
	people := table.New[history](u.Session, reserved.Bucket, reserved.People+prefix)
	for hash, err := range people.Keys(ctx, "") {
		if err == nil {
			err = people.Delete(ctx, hash)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
