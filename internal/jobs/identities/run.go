package identities

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// Options describe one run.
type Options struct {
	// Source names the MinIO server. It must be the same in every run.
	Source string
	// Pair is the key pair with which the export was read. The digests of the imported secrets are keyed with this
	// pair's secret. Unkeyed digests would let a reader of a backup guess weak secrets.
	Pair account.Pair
	// Buckets lists the buckets of the source.
	Buckets []string
	// AccountDetails returns the decrypted response of MinIO's call info-service-account. It must not be nil.
	AccountDetails func(ctx context.Context, accessKey string) ([]byte, error)
	// DryRun reports what a run would do, and changes nothing.
	DryRun bool
	// Report receives the findings. It must not be nil.
	Report func(Finding)
}

// run is the state of [Run].
type run struct {
	*Options
	export  *Export
	session *client.Session
	users   account.Users

	// earlierUsers and earlierKeys hold the identities that earlier runs have created.
	earlierUsers []*account.User
	earlierKeys  []account.Key
	// keyCounts has the number of each user's named keys, including the keys that were created in Foci.
	keyCounts map[string]int

	// These maps are filled in this order, by the names at the source.
	policies map[string]*policy
	groups   map[string]*group
	owners   map[string]*owner

	// stored has the identities that were reported as copied or updated.
	stored map[string]bool

	guards  guards
	holders []*holder // holders has the enabled key pairs.
}

// Run imports the identities of an export with a session that has administrator rights. If it returns an error, a later
// run completes the import.
func Run(ctx context.Context, s *client.Session, e *Export, o *Options) error {
	r := &run{
		Options: o, export: e, session: s, users: account.Users{Session: s},
		policies: map[string]*policy{}, groups: map[string]*group{}, owners: map[string]*owner{}, stored: map[string]bool{},
	}
	// Each step needs the records of the steps before it. Revocations come first, so that no failure delays them.
	for _, step := range []func(context.Context) error{
		r.findEarlier, r.revoke, r.importPolicies, r.importGroups, r.prepareGuards, r.importUsers, r.importKeys,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	r.reportDifferences()
	r.reportExternal()
	return nil
}

// HasRun reports whether an earlier run has imported users from a source.
func HasRun(ctx context.Context, s *client.Session, source string) (bool, error) {
	for user, err := range (account.Users{Session: s}).All(ctx) {
		if err != nil || user.Import.Source == source {
			return err == nil, err
		}
	}
	return false, nil
}

func (r *run) reportf(kind Kind, identity, format string, args ...any) {
	r.Report(Finding{Kind: kind, Identity: identity, Message: fmt.Sprintf(format, args...)})
}

// reportLoss reports that key pairs do not work in Foci.
func (r *run) reportLoss(kind Kind, identity string, accessKeys []string, format string, args ...any) {
	r.Report(Finding{Kind: kind, Identity: identity, Message: fmt.Sprintf(format, args...), AccessKeys: accessKeys})
}

func sortedNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// findEarlier lists the users and the keys that earlier runs have created, and counts the keys of all users.
func (r *run) findEarlier(ctx context.Context) error {
	for user, err := range r.users.All(ctx) {
		if err != nil {
			return err
		}
		if user.Import.Source == r.Source {
			r.earlierUsers = append(r.earlierUsers, user)
		}
	}
	keys, err := r.users.AllKeys(ctx)
	r.keyCounts = map[string]int{}
	for _, k := range keys {
		isImported := k.Import.Source == r.Source
		if isImported && k.Revoked { // An interrupted run has left this key. It does not work, and a new creation replaces it.
			continue
		}
		r.keyCounts[k.User]++
		if isImported {
			r.earlierKeys = append(r.earlierKeys, k)
		}
	}
	return err
}

// provenance describes the origin of an identity with the given settings and secret. The secret may be empty.
func (r *run) provenance(secret string, settings ...any) account.Import {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", settings))
	m := account.Import{Source: r.Source, State: hex.EncodeToString(sum[:12])}
	if secret != "" {
		mac := hmac.New(sha256.New, []byte(r.Pair.SecretKey))
		mac.Write([]byte(secret))
		m.State += "." + hex.EncodeToString(mac.Sum(nil)[:12])
	}
	return m
}

// secretFor returns the secret to store with a new provenance, or "" if the secret is unchanged. Storing a new secret
// would end the identity's sessions.
func secretFor(have, want account.Import, secret string) string {
	_, old, _ := strings.Cut(have.State, ".")
	if old != "" && strings.HasSuffix(want.State, "."+old) {
		return ""
	}
	return secret
}

// store calls write, unless the identity is up to date or the run is a dry run, and reports the change.
func (r *run) store(identity string, have, want account.Import, write func() error) error {
	if have == want {
		return nil
	}
	if !r.DryRun {
		if err := write(); err != nil {
			return fmt.Errorf("cannot store %s: %w", identity, err)
		}
	}
	kind := Updated
	if have.Source == "" {
		kind = Copied
	}
	r.reportStored(kind, identity)
	return nil
}

// reportStored reports each identity once, although a run writes a revoked identity twice.
func (r *run) reportStored(kind Kind, identity string) {
	if !r.stored[identity] {
		r.stored[identity] = true
		r.Report(Finding{Kind: kind, Identity: identity})
	}
}

// isSettled reports whether an error says that somebody has changed or removed an identity in Foci.
func isSettled(err error) bool {
	return errors.Is(err, account.ErrChangedSinceImport) || errors.Is(err, account.ErrRemovedName)
}

const removedText = "was removed in Foci, and stays removed"

// settledText describes an error for which isSettled is true.
func settledText(err error) string {
	if errors.Is(err, account.ErrRemovedName) {
		return removedText
	}
	return "was changed in Foci, and no longer follows the source"
}

// alias returns a valid name for a policy, a user group, a user or a named key. The name is the same in every run, and
// its suffix keeps it apart from all other names.
func (r *run) alias(kind, name string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{r.Source, kind, name}))
	suffix := hex.EncodeToString(sum[:4])
	words := strings.FieldsFunc(name, func(c rune) bool { return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') })
	stem := strings.Join(words, "-")
	return strings.TrimPrefix(stem[:min(len(stem), account.MaxKeyName-len(suffix)-1)]+"-"+suffix, "-")
}

// finder looks up the provenance of a policy or a user group; see [account.Policies.Imported].
type finder func(ctx context.Context, name, source string) (account.Import, error)

// place returns the name in Foci and the provenance of a policy or a user group. If the name at the source is invalid
// or taken in Foci, place returns an alias of that name. Later runs keep that alias, even if the source's name has
// become free.
func (r *run) place(ctx context.Context, kind, name string, isValid bool, find finder) (string, account.Import, error) {
	alias := r.alias(kind, name)
	have, err := find(ctx, alias, r.Source)
	if err != nil || have.Source != "" {
		return alias, have, err
	}
	if isValid {
		if have, err := find(ctx, name, r.Source); !errors.Is(err, account.ErrNotImported) {
			return name, have, err
		}
	}
	r.reportf(Note, kind+" "+name, "the name is invalid or taken in Foci, so the %s gets the name %s", kind, alias)
	return alias, have, nil
}

// reportDifferences reports the differences in access, each with the key pairs that it affects.
func (r *run) reportDifferences() {
	for _, name := range sortedNames(r.policies) {
		p := r.policies[name]
		r.reportPolicy(p, slices.DeleteFunc(slices.Clone(r.holders), func(h *holder) bool { return !slices.Contains(h.policies, p.translation) }))
	}
	restricted := slices.DeleteFunc(slices.Clone(r.holders), func(h *holder) bool { return !h.isRestricted })
	if f, ok := restrictedKey.finding("service accounts", restricted); ok {
		r.Report(f)
	}
	if len(r.holders) > 0 {
		r.Report(Finding{
			Kind: Access, Identity: "all key pairs", Actions: []string{iam.ListAllBuckets},
			Message: "Foci lists the buckets in which a key has any access, whereas MinIO lists the buckets that the key may list or locate",
		})
	}
}

func (r *run) reportPolicy(p *policy, holders []*holder) {
	for _, d := range p.differences {
		if f, ok := d.finding(p.identity, holders); ok {
			r.Report(f)
		}
	}
}

// reportExternal reports the identities that the export mentions, but does not define.
func (r *run) reportExternal() {
	const why = "its policies: it belongs to LDAP or to an OpenID provider; give the policies to a role, and add the provider with foci provider add"
	e := r.export
	for _, name := range sortedSet(sortedNames(e.userPolicies), sortedNames(e.externalPolicies)) {
		if _, known := e.users[name]; !known {
			r.reportf(Omitted, "user "+name, why)
		}
	}
	for _, name := range sortedNames(e.groupPolicies) {
		if _, known := e.groups[name]; !known {
			r.reportf(Omitted, "user group "+name, why)
		}
	}
	if r.isRoot(r.Pair.AccessKey) {
		r.reportLoss(Note, "user "+r.Pair.AccessKey, []string{r.Pair.AccessKey},
			"MinIO's root user is not imported; if an application uses that key pair, create the user with foci user add --secret")
	}
}

// isRoot reports whether a name is known to be that of MinIO's root user. The export lacks the root user, so it is
// known only if the export was read with a key pair that the export does not list.
func (r *run) isRoot(name string) bool {
	_, isUser := r.export.users[name]
	_, isKey := r.export.keys[name]
	return name == r.Pair.AccessKey && !isUser && !isKey
}
