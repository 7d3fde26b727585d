package declare

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// publicBlock has the fields of [iam.PublicAccessBlock].
type publicBlock struct {
	BlockPublicAcls       bool `yaml:"block_public_acls"`
	IgnorePublicAcls      bool `yaml:"ignore_public_acls"`
	BlockPublicPolicy     bool `yaml:"block_public_policy"`
	RestrictPublicBuckets bool `yaml:"restrict_public_buckets"`
}

// grant has the fields of [iam.Grant].
type grant struct {
	Grantee    string `yaml:"grantee"`
	Permission string `yaml:"permission"`
}

func aclOf(grants []grant) (acl iam.ACL) {
	for _, g := range grants {
		acl = append(acl, iam.Grant(g))
	}
	return acl
}

// readAccess reads the settings on which access decisions depend.
func (c *cluster) readAccess(ctx context.Context, name string, b *bucket) error {
	settings := c.catalog()
	text, errText := settings.Read(ctx, name, catalog.Policy)
	block, errBlock := settings.PublicAccessBlock(ctx, name)
	ownership, errOwnership := settings.Ownership(ctx, name)
	acl, errACL := settings.StoredACL(ctx, name)
	inherited, errInherited := settings.InheritedACL(ctx, name)
	publishers, errPublishers := settings.Publishers(ctx, name)
	if err := cmp.Or(errText, errBlock, errOwnership, errACL, errInherited, errPublishers); err != nil {
		return err
	}
	b.Publishers = publishers
	b.Policy, b.PublicAccessBlock, b.Ownership = storedPolicy(text), publicBlock(block), cmp.Or(ownership, none)
	b.hasOldACL = len(inherited) > 0
	if b.hasOldACL {
		c.note("the ACL of bucket %s comes from an earlier release, and also grants the reading of objects; in another cluster it would allow only listing", name)
	}
	for _, g := range acl {
		b.ACL = append(b.ACL, grant(g))
	}
	if b.Policy == "" {
		return nil
	}
	policy, err := settings.Policy(ctx, name)
	if policy.HasLimited() {
		c.note("the policy of bucket %s has statements from users who may not weaken the bucket; review them, because another cluster would take them for an administrator's", name)
	}
	b.degradedPolicy = policy.Degraded()
	if b.degradedPolicy {
		c.note("the policy of bucket %s has elements that are not in force; another cluster would refuse or activate them", name)
	}
	return err
}

func (b *bucketChange) planPolicy(ctx context.Context) error {
	old, next := b.old.Policy, b.next.Policy
	if old == next {
		return nil
	}
	// The statements take their ranks from the policy before the plan, because the meet may lack some of them.
	former, err := catalog.New(b.p.session, time.Now).Policy(ctx, b.name)
	if err != nil {
		return err
	}
	if next == "" {
		if !slices.Contains(b.reset, "policy") { // A reset is a risk only if the policy has a Deny statement.
			b.risk("the setting policy is removed")
		}
	} else {
		parsed, err := iam.CheckBucketPolicy(b.name, []byte(next))
		if problem, ok := errors.AsType[iam.Problem](err); ok {
			return b.p.failInDocument(b.entry, "policy", problem)
		}
		if err != nil {
			return b.fail("policy", err)
		}
		b.p.review(b.entry, "policy", iam.BucketPolicyWarnings(b.name, []byte(next)))
		if err := b.checkPublic("policy", parsed.AddsPublicTo(former), b.next.PublicAccessBlock.BlockPublicPolicy, "block_public_policy"); err != nil {
			return err
		}
	}
	meet := closedBucket(b.name)
	if old != meet && !b.old.degradedPolicy {
		meet = meetOfDocuments(old, next, "", meet, iam.MaxPolicy)
	}
	if meet != "" {
		b.records = append(b.records, catalog.Policy.NewRecord(b.name, iam.TrimPolicy([]byte(meet))))
	}
	changeAccess(b.p, b.entry, "bucket policy", old, meet, next, func(ctx context.Context, s *client.Session, _, to document) error {
		if to == "" {
			return catalog.New(s, time.Now).Remove(ctx, b.name, catalog.Policy)
		}
		return catalog.New(s, time.Now).StorePolicy(ctx, b.name, iam.TrimPolicy([]byte(to)), former)
	})
	return nil
}

// checkPublic checks a new policy or ACL against a flag of the public access block. In S3, a bucket can get the flag
// after it has become public, so a declaration may have both the flag and a public setting.
func (b *bucketChange) checkPublic(setting string, public, blocked bool, flag string) error {
	switch {
	case !public:
	case !blocked:
		b.warn("the setting %s grants access to everybody", setting)
	case child(child(b.node, "public_access_block"), flag) == nil:
		return b.refuse(setting, "the setting grants access to everybody, and the bucket has %s: name the users, or change public_access_block", flag)
	default:
		b.risk("the setting %s grants access to everybody, although the bucket has %s", setting, flag)
	}
	return nil
}

// planACL plans the ACL, the ownership that enables it, and the public access block.
func (b *bucketChange) planACL(context.Context) error {
	old, next := &b.old, &b.next
	if err := b.checkACL(); err != nil {
		return err
	}
	x, y := old.PublicAccessBlock, next.PublicAccessBlock
	block := publicBlock{
		x.BlockPublicAcls || y.BlockPublicAcls, x.IgnorePublicAcls || y.IgnorePublicAcls,
		x.BlockPublicPolicy || y.BlockPublicPolicy, x.RestrictPublicBuckets || y.RestrictPublicBuckets,
	}
	if block != y {
		b.risk("a flag of the public access block is removed")
	}
	if y != (publicBlock{}) {
		text, err := b.marshal(catalog.PublicAccessBlock, &s3xml.PublicAccessBlock{PublicAccessBlock: iam.PublicAccessBlock(y)})
		if err != nil {
			return err
		}
		b.records = append(b.records, catalog.PublicAccessBlock.NewRecord(b.name, text))
	}
	changeAccess(b.p, b.entry, "public access block", x, block, y, func(ctx context.Context, s *client.Session, _, to publicBlock) error {
		return catalog.New(s, time.Now).StoreXML(ctx, b.name, catalog.PublicAccessBlock, &s3xml.PublicAccessBlock{PublicAccessBlock: iam.PublicAccessBlock(to)})
	})
	if old.hasOldACL && !equal(old.ACL, next.ACL) && len(aclOf(next.ACL).Inherited()) > 0 {
		b.risk("the changed ACL allows only listing, and stops granting the reading of objects")
	}
	changeAccess(b.p, b.entry, "ACL", old.ACL, common(old.ACL, next.ACL), next.ACL, func(ctx context.Context, s *client.Session, _, to []grant) error {
		return catalog.New(s, time.Now).StoreACL(ctx, b.name, aclOf(to))
	})
	ownership := old.Ownership
	if next.Ownership == s3xml.Enforced {
		ownership = s3xml.Enforced
	}
	changeAccess(b.p, b.entry, "ownership", old.Ownership, ownership, next.Ownership, func(ctx context.Context, s *client.Session, _, to string) error {
		if to == none {
			return catalog.New(s, time.Now).Store(ctx, b.name, catalog.Ownership, nil)
		}
		setting := new(s3xml.Ownership)
		setting.Rule.ObjectOwnership = to
		return catalog.New(s, time.Now).StoreXML(ctx, b.name, catalog.Ownership, setting)
	})
	return nil
}

// planPublishers plans who may make the bucket's data public.
func (b *bucketChange) planPublishers(context.Context) error {
	old, next := b.old.Publishers, b.next.Publishers
	if old == next {
		return nil
	}
	if _, err := catalog.Publishing.Parse(b.name, []byte(next)); err != nil {
		return b.fail("publishers", err)
	}
	meet := next
	if next == reserved.WritersPublish {
		meet = old
	}
	if meet == reserved.AdminsPublish && next != meet {
		b.risk("users with the write right can make the bucket's data public")
	}
	changeAccess(b.p, b.entry, "publishers", old, meet, next, func(ctx context.Context, s *client.Session, _, to string) error {
		return catalog.New(s, time.Now).Store(ctx, b.name, catalog.Publishing, []byte(to))
	})
	return nil
}

func (b *bucketChange) checkACL() error {
	next, acl := &b.next, aclOf(b.next.ACL)
	switch o := next.Ownership; {
	case o == b.old.Ownership && equal(b.old.ACL, next.ACL):
		return nil
	case o != s3xml.Enforced && o != s3xml.Preferred && o != s3xml.Writer && o != none:
		return b.refuse("ownership", "want %s", strings.Join([]string{s3xml.Enforced, s3xml.Preferred, s3xml.Writer, none}, ", "))
	case o == s3xml.Enforced && len(acl) > 0:
		return b.refuse("acl", "the ownership %s disables ACLs: write acl: [], or ownership: %s", s3xml.Enforced, s3xml.Preferred)
	}
	for _, g := range acl {
		if !iam.ValidPermission(g.Permission) || g.Grantee == "" || g.Grantee == iam.OwnerID {
			return b.refuse("acl", "a grant needs a grantee other than the owner, and the permission READ, WRITE, READ_ACP, WRITE_ACP or FULL_CONTROL")
		}
	}
	if _, err := b.marshal(catalog.ACL, s3xml.NewACL(s3xml.ClusterOwner, acl)); err != nil {
		return b.fail("acl", err)
	}
	return b.checkPublic("acl", acl.AddsPublicTo(aclOf(b.old.ACL)), next.PublicAccessBlock.BlockPublicAcls, "block_public_acls")
}
