package catalog

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// This file keeps the rank of each statement when a policy is replaced; see [iam.Policy.Rank].

// StorePolicy stores a policy for an administrator, who has derived its text from the former policy. Use it instead of
// [Catalog.Store] if the former policy may differ from the stored policy.
func (c *Catalog) StorePolicy(ctx context.Context, bucket string, text []byte, former *iam.Policy) error {
	return c.store(ctx, bucket, Policy, text, rankedByAdmin(bucket, text, former).Meta(Policy.dialect), client.PutOptions{})
}

// StoreUnreviewedPolicy is like [Catalog.StoreIf] for a policy whose authors are unknown. Its new statements are limited.
func (c *Catalog) StoreUnreviewedPolicy(ctx context.Context, bucket string, text []byte, was foci.Version) error {
	stored, err := c.readProtection(ctx, bucket, Policy)
	if err != nil {
		return err
	}
	former, _ := stored.value.(*iam.Policy)
	ranks, _ := iam.LoadPolicy(bucket, text, iam.Dialect).Rank(former, false)
	return c.store(ctx, bucket, Policy, text, iam.Author{Ranks: ranks}.Meta(Policy.dialect), client.PutOptions{IfAbsent: was.IsZero(), IfVersion: was})
}

func rankedByAdmin(bucket string, text []byte, former *iam.Policy) (a iam.Author) {
	a.Ranks, _ = iam.LoadPolicy(bucket, text, iam.Dialect).Rank(former, true)
	return a
}

// adminAuthor returns the author with which an administrator's setting is stored.
func (c *Catalog) adminAuthor(ctx context.Context, bucket string, d *Document, text []byte) (iam.Author, error) {
	if d != Policy || text == nil {
		return iam.Author{}, nil
	}
	stored, err := c.readProtection(ctx, bucket, d)
	if foci.KindOf(err) == foci.Corrupt { // An administrator must be able to replace a damaged policy.
		return iam.Author{}, nil
	}
	former, _ := stored.value.(*iam.Policy)
	return rankedByAdmin(bucket, text, former), err
}

// ErrNotEditable says that a policy would change its meaning if it were stored again.
var ErrNotEditable = foci.Errorf(foci.PreconditionFailed, "the bucket's policy has elements that cannot be enforced as they are written; correct the policy first")

// CutPolicy replaces the policy that has the given version with a text that only lacks some Allow statements. Such a
// change widens no access, so no other check applies. The policy keeps its dialect, so the change also works for a
// policy that PutBucketPolicy would refuse.
func (c *Catalog) CutPolicy(ctx context.Context, bucket string, text []byte, was foci.Version) error {
	stored, info, err := c.ReadWithInfo(ctx, bucket, Policy)
	if err != nil {
		return err
	}
	if stored == nil || info.Version != was {
		return errChanged
	}
	dialect, author := iam.SplitMeta(string(info.Meta))
	former, next := iam.LoadPolicy(bucket, stored, string(info.Meta)), iam.LoadPolicy(bucket, text, dialect)
	if !next.IsWithin(former) {
		return ErrNotEditable
	}
	author.Ranks, _ = next.Rank(former, false)
	return c.store(ctx, bucket, Policy, text, author.Meta(dialect), client.PutOptions{IfVersion: was})
}

// CheckPublicPolicy fails if a policy would add public access to a bucket that blocks public policies.
func (c *Catalog) CheckPublicPolicy(ctx context.Context, bucket string, policy *iam.Policy) error {
	if !policy.Public() {
		return nil
	}
	if block, err := c.PublicAccessBlock(ctx, bucket); err != nil || !block.BlockPublicPolicy {
		return err
	}
	c.Forget(bucket, Policy) // Another gateway may just have removed a public statement.
	if present, err := c.Policy(ctx, bucket); err != nil || !policy.AddsPublicTo(present) {
		return err
	}
	return s3err.AccessDenied.With("The policy adds public access, and the bucket's public access block sets BlockPublicPolicy. Name the users in Principal, or change that setting.")
}
