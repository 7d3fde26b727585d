package identities

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/identity/account"
)

// importKeys imports the service accounts as named keys, so that each key is limited by its owner's access, as in
// MinIO.
func (r *run) importKeys(ctx context.Context) error {
	for _, access := range sortedNames(r.export.keys) {
		identity, k := "service account "+access, r.export.keys[access]
		ownerName := r.ownerName(&k)
		var have account.Import
		var lookup error
		refusal := cmp.Or(account.CheckAccessKey(access), account.CheckImportedSecret(k.SecretKey))
		if refusal == nil {
			have, lookup = r.users.ImportedKey(ctx, ownerName, access, r.Source)
		}
		switch {
		case errors.Is(lookup, account.ErrNotImported):
			refusal = errors.New("another user or key has that access key in Foci")
		case lookup != nil && !isSettled(lookup):
			return lookup
		case refusal != nil, lookup != nil, have.Source != "": // This run does not create the key, so the limit does not apply.
		case r.keyCounts[ownerName] >= account.MaxKeys:
			refusal = fmt.Errorf("a user of Foci has at most %d named keys", account.MaxKeys)
		default:
			r.keyCounts[ownerName]++
		}
		if refusal != nil { // An omitted key needs no stand-in.
			r.reportLoss(Omitted, identity, []string{access}, "the key pair: %v", refusal)
			continue
		}
		o, err := r.ownerOf(ctx, &k)
		switch {
		case err != nil, o.isRemoved:
		case errors.Is(lookup, account.ErrRemovedName):
			r.reportLoss(Kept, identity, []string{access}, "the key %s", removedText)
		case lookup != nil && r.earlierKey(access) == nil:
			r.reportLoss(Kept, identity, []string{access}, "the key is not imported, because the secret of user %s was replaced in Foci", o.name)
		default:
			err = r.importKey(ctx, access, &k, o, have, lookup)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// importKey stores a key, given the result of looking up its provenance.
func (r *run) importKey(ctx context.Context, access string, k *serviceAccount, owner *owner, have account.Import, lookup error) error {
	identity, name := "service account "+access, r.keyName(access, k)
	o := &original{secret: k.SecretKey, isDisabled: !r.isKeyEnabled(k, owner.name), risks: slices.Clone(owner.risks)}
	if err := r.findExpiry(ctx, access, k, o); err != nil {
		return err
	}
	h := &holder{accessKey: access, policies: owner.policies, isRestricted: !k.inherits() || !o.Expires.IsZero()}
	if !k.inherits() {
		h.inline = translate(k.SessionPolicy, true, owner.policies)
		p, err := r.addPolicy(ctx, "the policy of "+identity, r.alias("inline", "key "+access), h.inline)
		if err != nil {
			return err
		}
		removal := newRisk("", p.text)
		if p.name == "" { // Without its policy, the key has all access of its owner.
			removal.problem = "its policy was removed in Foci"
		}
		var own grant
		own.add(p)
		o.Policies = own.names()
		o.risks = slices.Concat(o.risks, []risk{removal}, own.risks)
		if owner.name != k.Parent && p.usesName() {
			o.risks = append(o.risks, newRisk("its policy uses the name of its parent user, who has another name in Foci", p.text))
		}
		r.reportPolicy(p, []*holder{h})
	}
	spec := account.KeySpec{Name: name, AccessKey: access, Policies: o.Policies, Expires: o.Expires, Disabled: o.arrivesDisabled()}
	o.setProvenance(r.provenance(k.SecretKey, spec.Policies, spec.Expires.Unix(), spec.Disabled))
	replace := func(secret string) error { return r.users.ImportKey(ctx, owner.name, spec, secret, o.provenance) }
	out, err := r.follow(identity, o, have, lookup, replace, r.keyAmender(ctx, owner.name, name))
	if err != nil {
		return err
	}
	if why := out.reason; why.problem != "" {
		advice := "check its access, and"
		if why.kind == Failed {
			advice = "repeat the import with the right admin:ListServiceAccounts, or check that the key may be permanent, and"
		}
		r.reportLoss(why.kind, identity, []string{access}, "the key arrives disabled, because %s; %s run foci access-key enable %s %s", why.problem, advice, owner.name, name)
	}
	if !out.isDisabled && !owner.isDisabled {
		r.holders = append(r.holders, h)
	}
	return nil
}

// findExpiry sets the expiry of a key's original. If MinIO does not reveal the expiry, it adds a risk instead.
func (r *run) findExpiry(ctx context.Context, access string, k *serviceAccount, o *original) (err error) {
	o.Expires, err = k.expiry(func() ([]byte, error) { return r.AccountDetails(ctx, access) })
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	unknown := newRisk(fmt.Sprintf("its expiry is unknown: this release of MinIO does not export it, and the call info-service-account has failed (%v)", err), "expiry")
	unknown.kind = Failed
	o.risks = slices.Insert(o.risks, 0, unknown)
	if earlier := r.earlierKey(access); earlier != nil && !earlier.Import.Changed {
		o.Expires = earlier.Expires // The key must not become permanent if somebody enables it.
	}
	return nil
}

// earlierKey returns the key that an earlier run has created, or nil.
func (r *run) earlierKey(access string) *account.Key {
	if i := slices.IndexFunc(r.earlierKeys, func(k account.Key) bool { return k.AccessKey == access }); i >= 0 {
		return &r.earlierKeys[i]
	}
	return nil
}

// keyName returns the name of the named key for a service account. MinIO's names are optional, and need not be unique.
func (r *run) keyName(access string, k *serviceAccount) string {
	if earlier := r.earlierKey(access); earlier != nil {
		return earlier.Name
	}
	return r.alias("key "+access, cmp.Or(k.Name, access))
}
