package identities

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci/internal/s3/account"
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
		if isSettled(lookup) && !k.Status.isEnabled() {
			r.reportStillEnabledKey(access)
		}
		o, err := r.ownerOf(ctx, &k)
		switch {
		case err != nil, o.isSettled:
		case lookup != nil:
			r.reportLoss(Kept, identity, []string{access}, "the key %s", settledText(lookup))
		default:
			err = r.importKey(ctx, access, &k, o, have)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reportStillEnabledKey handles a key that MinIO has disabled, but that the import may not change. It reports the key
// if the key is still enabled in Foci.
func (r *run) reportStillEnabledKey(access string) {
	for _, k := range r.earlierKeys {
		if k.AccessKey == access && !k.Disabled {
			r.reportf(Access, "service account "+access, "the key is disabled in MinIO, but not in Foci; run foci access-key disable %s %s", k.User, k.Name)
		}
	}
}

func (r *run) importKey(ctx context.Context, access string, k *serviceAccount, o *owner, have account.Import) error {
	identity := "service account " + access
	spec := account.KeySpec{Name: r.keyName(access, k), AccessKey: access, Expires: k.expires()}
	h := &holder{accessKey: access, policies: o.policies, isRestricted: !k.inherits() || !spec.Expires.IsZero()}
	problem := o.problem
	if !k.inherits() {
		h.inline = translate(k.SessionPolicy, true, o.policies)
		p, err := r.addPolicy(ctx, "the policy of "+identity, r.alias("inline", "key "+access), h.inline)
		if err != nil {
			return err
		}
		if p.name == "" { // Without its policy, the key would have all access of its owner.
			r.reportLoss(Kept, identity, []string{access}, "the key is not imported, because its policy was removed in Foci")
			return nil
		}
		var own grant
		own.add(p)
		spec.Policies, problem = own.names(), cmp.Or(problem, own.problem)
		if o.name != k.Parent && p.usesName() {
			problem = cmp.Or(problem, "its policy uses the name of its parent user, who has another name in Foci")
		}
		r.reportPolicy(p, []*holder{h})
	}
	spec.Disabled = !k.Status.isEnabled() || problem != ""
	if k.Status.isEnabled() && problem != "" {
		r.reportLoss(Access, identity, []string{access}, "the key arrives disabled, because %s; check its access, and run foci access-key enable %s %s", problem, o.name, spec.Name)
	}
	if !spec.Disabled && !o.isDisabled {
		r.holders = append(r.holders, h)
	}
	want := r.provenance(k.SecretKey, spec.Policies, spec.Expires.Unix(), spec.Disabled)
	return r.store(identity, have, want, func() error {
		return r.users.ImportKey(ctx, o.name, spec, secretFor(have, want, k.SecretKey), want)
	})
}

// keyName returns the name of the named key for a service account. MinIO's names are optional, and need not be unique.
func (r *run) keyName(access string, k *serviceAccount) string {
	for _, earlier := range r.earlierKeys {
		if earlier.AccessKey == access {
			return earlier.Name
		}
	}
	return r.alias("key "+access, cmp.Or(k.Name, access))
}
