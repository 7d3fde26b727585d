package backup

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// A restriction that is lost to damage must not widen access, not even after the confirmation:
//
//   - A lost bucket policy is replaced by a policy that denies everything.
//   - A lost public access block is replaced by one that blocks all public access.
//   - A lost user counts as removed, because the lost record overrode the key pairs that are derived from the user's
//     name.
//   - An OpenID provider is left out if it grants a lost role, because that role's policies could have limited a
//     person's other roles. The same applies if a person's record of withdrawn roles is lost.
//
// A lost identity policy denies everything by itself, and a lost ownership setting disables all ACLs.

const fullBlock = "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls>" +
	"<BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"

// lostSettings collects the damage that may affect the reserved bucket. It is safe for concurrent use.
type lostSettings struct {
	mu    sync.Mutex
	keys  []string
	units []unit // units holds the units that have lost objects with unknown names.
}

// add notes that an object of a unit has lost its content. The name is zero if it is unknown.
func (l *lostSettings) add(u unit, n foci.Name) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case n.Bucket == reserved.Bucket:
		l.keys = append(l.keys, n.Key)
	case n.Bucket == "" && !slices.Contains(l.units, u):
		l.units = append(l.units, u)
	}
}

// omitsSetting reports whether the original cluster may have lost a record of the reserved bucket before the backup.
func (r *restoring) omitsSetting(key string) bool {
	sel := Selection{Bucket: reserved.Bucket, Key: key}
	return slices.ContainsFunc(r.m.Omissions, sel.describesLoss)
}

// mayHaveLost reports whether a record of the reserved bucket is missing, and damage can be the reason.
func (r *restoring) mayHaveLost(ctx context.Context, key string) (bool, error) {
	isNamed := slices.Contains(r.lost.keys, key) || r.omitsSetting(key)
	token := foci.ObjectID(reserved.Name("", key)).Prefix()
	if !isNamed && !slices.ContainsFunc(r.lost.units, func(u unit) bool { return u.first <= token && token <= u.last }) {
		return false, nil
	}
	state, err := r.done.s.StatChange(ctx, reserved.Bucket, client.Change{Key: key})
	if err != nil || state.Exists || !isNamed && !state.Newest.IsZero() { // An intact tombstone shows that nothing is lost.
		return false, err
	}
	_, version, err := held.Read(ctx, r.done.s, reserved.Name(held.Prefix, key))
	return version.IsZero(), err
}

// replaceLostRestrictions runs after all units are loaded.
func (r *restoring) replaceLostRestrictions(ctx context.Context) error {
	for _, o := range r.m.Omissions {
		if n := o.Lost(); n.Bucket == reserved.Bucket && n.Key != "" {
			r.lost.keys = append(r.lost.keys, n.Key)
		}
	}
	if len(r.lost.keys)+len(r.lost.units)+len(r.m.Omissions) == 0 {
		return nil
	}
	buckets := slices.Collect(maps.Keys(r.m.Exports))
	for b, err := range r.done.s.Buckets(ctx) {
		if err != nil {
			return err
		}
		buckets = append(buckets, b.Name)
	}
	for _, key := range r.lost.keys { // Include buckets that are lost entirely, because they may later be restored from another backup.
		if prefix, bucket, _ := strings.Cut(key, "/"); prefix+"/" == reserved.Policy || prefix+"/" == reserved.PublicAccessBlock {
			buckets = append(buckets, bucket)
		}
	}
	for _, bucket := range buckets {
		for _, prefix := range []string{reserved.Policy, reserved.PublicAccessBlock} {
			isLost, err := r.mayHaveLost(ctx, prefix+bucket)
			if err == nil && isLost {
				err = r.replaceLost(ctx, r.done.s, prefix, bucket)
			}
			if err != nil {
				return err
			}
		}
	}
	for _, key := range r.lost.keys {
		if name, ok := strings.CutPrefix(key, reserved.Users); ok {
			if err := (account.Users{Session: r.done.s}).MarkRemoved(ctx, name); err != nil {
				return err
			}
		}
	}
	return r.dropWidenedProviders(ctx)
}

// replaceLost stores the strictest form of a bucket's lost policy or public access block. It ignores other settings.
func (c *cluster) replaceLost(ctx context.Context, s *client.Session, prefix, bucket string) error {
	var strictest held.Record
	switch prefix {
	case reserved.Policy:
		strictest = policyRecord(iam.DenyAll(bucket, "PolicyLostInBackup"))
		c.warn("the policy of bucket %s may be lost, so the bucket denies all S3 requests: store its policy again, "+
			"or delete the policy if the bucket had none, in the console or with an administrator's S3 client", bucket)
	case reserved.PublicAccessBlock:
		strictest.Data = []byte(fullBlock)
		c.warn("the public access block of bucket %s may be lost, so the bucket blocks all public access: set the block again", bucket)
	default:
		return nil
	}
	return held.Create(ctx, s, reserved.Name(prefix, bucket), strictest)
}

func policyRecord(text []byte) held.Record {
	return held.Record{Data: text, Meta: []byte(iam.Author{}.Meta(iam.Dialect))}
}

func (r *restoring) dropWidenedProviders(ctx context.Context) error {
	items, err := held.List(ctx, r.done.s)
	if err != nil {
		return err
	}
	for _, it := range items {
		if it.Kind != held.Provider {
			continue
		}
		n := held.Name(it.Kind, it.Name)
		isWidened, err := r.isWidened(ctx, n)
		if err == nil && isWidened {
			r.warn("OpenID provider %s is not restored, because the record of a role or person may be lost, and the provider could allow more access without that record: add the provider again", it.Name)
			_, err = r.done.s.Remove(ctx, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isWidened reports whether a held provider may depend on a lost restriction.
func (r *restoring) isWidened(ctx context.Context, n foci.Name) (bool, error) {
	content, _, err := held.Read(ctx, r.done.s, n)
	if err != nil || slices.ContainsFunc(r.lost.keys, func(key string) bool { return strings.HasPrefix(key, reserved.People) }) {
		return true, err
	}
	var p openid.Provider
	_ = json.Unmarshal(content.Data, &p) // A malformed provider accepts no login.
	for _, rule := range p.Rules {
		if isLost, err := r.mayHaveLost(ctx, reserved.Roles+rule.Role); isLost || err != nil {
			return true, err
		}
	}
	return false, nil
}
