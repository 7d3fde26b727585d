package account

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
)

// When a person's claims show that the person has lost a role, the credentials from the person's earlier logins lose
// the role too:
//
//  1. The role's proof is removed from the person's keys. The sessions of those keys thereby lose the role too.
//  2. The person's history records the time of the loss. That record revokes the role for logins, sessions and links,
//     which are not stored. It also revokes the role for keys that an earlier login creates afterwards.
//  3. A login whose roles are not in the history keeps the role, but creates nothing that outlives the login; see
//     [Directory.ResolveLogin].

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

// observation is what a login or a token has shown about a person's roles.
type observation struct {
	id     Identity // id has the roles that the person was granted.
	person *openid.Person
	// late is true if the observation of a later login might have been stored before this one.
	late bool
}

// asOf returns the Unix time at which the claims were true.
func (o observation) asOf() int64 {
	return min(o.person.AsOf.Unix(), o.id.Since) // The provider's clock may be ahead.
}

// isNewLoss reports whether the observation shows that the person has lost a role that is listed in Held. The loss of a
// role counts as new only for the first token that shows it. The role stays in Held, so every later token would
// otherwise report the same loss again.
func (h *history) isNewLoss(o observation) bool {
	return slices.ContainsFunc(h.Held, func(role string) bool {
		at, isKnown := h.Lost[role]
		return slices.Contains(o.person.Lacks, role) && at < o.asOf() && (o.person.Login || !isKnown)
	})
}

// noteLosses records the roles that the person has held and now lacks. It reports whether there are any.
func (h *history) noteLosses(o observation) (found bool) {
	asOf := o.asOf()
	if h.Lost == nil {
		h.Lost = map[string]int64{}
	}
	for _, role := range h.Held {
		if slices.Contains(o.person.Lacks, role) && h.Lost[role] < asOf {
			h.Lost[role] = asOf
			found = true
		}
	}
	maps.DeleteFunc(h.Lost, func(_ string, at int64) bool { return o.id.Since-at > int64(MaxRoleDuration/time.Second) })
	return found
}

// noteHeld records the roles of a login. It reports whether the history has changed.
func (h *history) noteHeld(o observation) (changed bool) {
	if !o.person.Login {
		return false
	}
	var held []string
	if o.late {
		held = slices.Clone(h.Held)
	}
	for _, g := range o.id.Roles {
		held = append(held, g.Name)
	}
	slices.Sort(held)
	held = slices.Compact(held)
	changed = !slices.Equal(held, h.Held)
	h.Held = held
	return changed
}

// dropRoles removes from a person's keys the roles that the person has lost. It reports whether a key has changed.
func (r *keyring) dropRoles(o observation) (changed bool) {
	newest := o.person.Login && !o.late // A program may send an old token.
	for _, k := range r.Keys {
		if k.Login == nil || !newest && k.Login.Since > o.person.AsOf.Unix() {
			continue
		}
		for i, g := range k.Login.Roles {
			if g.Proof != "" && slices.Contains(o.person.Lacks, g.Name) {
				k.Login.Roles[i].Proof = ""
				changed = true
			}
		}
	}
	return changed
}

// observationTimeout limits one attempt to store an observation.
const observationTimeout = 10 * time.Second

// storeObservation updates a person's keys and history. It reports whether it has found a lost role. That result is
// valid even together with an error.
func (u Users) storeObservation(ctx context.Context, o observation) (lost bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, observationTimeout)
	defer cancel()
	keyrings := u.keyringTable()
	keyrings.IgnoreDamage = true // The keys of a damaged keyring do not work.
	err = u.updateKeyring(ctx, keyrings, o.id.Owner(), func(ring *keyring) (table.Action, error) {
		dropped := ring.dropRoles(o)
		lost = lost || dropped
		return putIf(dropped), nil
	})
	isNewLoss, historyErr := u.updateHistory(ctx, o)
	return lost || isNewLoss, errors.Join(err, historyErr)
}

// updateHistory stores an observation in the person's history. It reports whether the observation shows a new loss, and
// that result is valid even together with an error. Only the write of a new loss may use the space that full disks
// reserve for revocations, because a person can trigger any number of writes that show no new loss.
func (u Users) updateHistory(ctx context.Context, o observation) (isNewLoss bool, err error) {
	note := func(h *history, _ foci.Version) (table.Action, error) {
		found := h.noteLosses(o)
		changed := h.noteHeld(o)
		return putIf(found || changed), nil
	}
	ordinary := u
	ordinary.Session = peer.With(u.Session, peer.Options{Ordinary: true})
	err = ordinary.historyTable().Update(ctx, o.id.Owner(), func(h *history, v foci.Version) (table.Action, error) {
		isNewLoss = h.isNewLoss(o)
		if isNewLoss {
			return table.Keep, nil
		}
		return note(h, v)
	})
	if isNewLoss {
		err = u.historyTable().Update(ctx, o.id.Owner(), note)
	}
	return isNewLoss, err
}

// ErrLossNotStored is the cause of a refused login or token. Its kind is NotReady.
var ErrLossNotStored = errors.New("the person has lost a role, and the cluster cannot remove that role from the person's earlier keys and sessions")

// noteLostRoles removes the roles that a person has lost from the person's earlier keys, logins and sessions. After a
// failure, the server keeps trying in the background. Those retries are lost if the server restarts. If the failed
// write was for a lost role, the login therefore fails too, and the person must log in again. Other logins succeed
// despite a failed write, because they must work on full disks.
func (b *Directory) noteLostRoles(ctx context.Context, o observation) error {
	if !o.person.Login && len(o.person.Lacks) == 0 {
		return nil
	}
	// The person must not be able to keep a role by canceling the request.
	lost, err := b.users.storeObservation(context.WithoutCancel(ctx), o)
	if err == nil {
		return nil
	}
	b.unstored.add(o)
	b.Log.Warn("cannot store a person's roles, so the person's keys and sessions may keep a lost role until a retry succeeds",
		"provider", o.id.Provider, "subject", o.id.Subject, "err", err)
	if !lost {
		return nil
	}
	return foci.Errorf(foci.NotReady, "%w; try again later, or ask an administrator to run foci doctor", ErrLossNotStored)
}

func putIf(changed bool) table.Action {
	if changed {
		return table.Put
	}
	return table.Keep
}

// lostRoles returns the roles of a person's identity that later claims have shown to be lost.
func (r resolver) lostRoles(ctx context.Context, id Identity) (lost []string, err error) {
	h, err := load(ctx, r, r.records.histories, id.Owner(), r.reader.readHistory)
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
	return table.New[history](u.Session, reserved.Bucket, reserved.People+personPrefix+provider+".").Clear(ctx)
}
