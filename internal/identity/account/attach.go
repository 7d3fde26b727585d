package account

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// A client gets its identity policies in two steps. Each record on which the client depends adds the names of its
// policies, and [resolver.loadPolicies] then adds their statements. A policy without statements denies everything.

func attachments(holder string, names []string, denyOnly bool) (all iam.Attachments) {
	for _, name := range names {
		all = append(all, iam.Attached{Name: name, Holder: holder, DenyOnly: denyOnly})
	}
	return all
}

// attachUser adds the policies of a user and of the user's user groups. A user who has assumed a role keeps only the
// Deny statements of those policies.
func (r resolver) attachUser(ctx context.Context, c *Client, user *User) error {
	inRole := len(c.Identity.Roles) > 0
	c.Policies = append(c.Policies, attachments("user "+user.Name, user.Policies, inRole)...)
	groups, err := r.userGroups(ctx, user.Groups)
	if err != nil {
		return err
	}
	for _, g := range groups {
		c.Policies = append(c.Policies, g.attachments(inRole)...)
	}
	return nil
}

// notChosen is the placeholder in RoleGrant.Proof for a role that a person holds but did not choose for the session.
const notChosen = "-"

// chooseRole returns the roles of a person's session in the named role, or nil if the person lacks that role. The other
// roles stay in the session without their proofs, so that a person cannot escape the Deny statements of those roles by
// choosing another role.
func (c *Client) chooseRole(name string) []RoleGrant {
	if !slices.ContainsFunc(c.Identity.Roles, func(g RoleGrant) bool { return g.Name == name }) {
		return nil
	}
	roles := c.FullIdentity().Roles
	for i := range roles {
		if roles[i].Name != name {
			roles[i].Proof = notChosen
		}
	}
	return roles
}

// addInactiveRole records a role that grants nothing, because it has ended or was not chosen. The role argument is nil
// if the role was removed.
func (c *Client) addInactiveRole(g RoleGrant, role *Role) {
	if g.Proof != notChosen {
		g.Proof, c.EndedRoles = "", append(c.EndedRoles, g.Name)
	}
	c.inactiveRoles = append(c.inactiveRoles, g)
	if role != nil {
		c.Policies = append(c.Policies, attachments("role "+g.Name, role.Policies, true)...)
	}
	if role == nil || role.Created.After(time.Unix(c.Identity.Since, 0)) { // The record of the granted role is gone.
		c.formerPolicies = append(c.formerPolicies, attachments("role "+g.Name, strings.Fields(g.Policies), true)...)
	}
}

// claimsFrom filters a login's claims, and keeps the claims that the provider still names as variables.
func claimsFrom(p *openid.Provider, login map[string]string) (claims map[string]string) {
	for _, name := range p.PolicyClaims {
		name = strings.ToLower(name)
		if value, ok := login[name]; ok {
			if claims == nil {
				claims = map[string]string{}
			}
			claims[name] = value
		}
	}
	return claims
}

// loadPolicies adds the statements to the client's policies. A client with a Deny loses the admin right. With that
// right, the client could detach the policy, or read the data with the console's native client.
func (r resolver) loadPolicies(ctx context.Context, c *Client) error {
	for _, all := range [...]iam.Attachments{c.Policies, c.KeyPolicies} {
		for i := range all {
			p, err := r.policy(ctx, all[i].Name)
			if err != nil {
				return err
			}
			all[i].Policy = p.compiled
		}
	}
	for _, former := range c.formerPolicies {
		p, err := r.policy(ctx, former.Name)
		if err != nil {
			return err
		}
		if p.exists {
			former.Policy = p.compiled
			c.Policies = append(c.Policies, former)
		}
	}
	if c.Policies.HasDeny() {
		c.Rights = c.Rights.Intersect(rights.Data())
	}
	return nil
}

// cachedPolicy is the result of looking up a policy.
type cachedPolicy struct {
	exists   bool
	compiled *iam.Policy // compiled is nil if the policy is missing or damaged.
}

// policy looks up a policy by name. It always uses the cache, because many clients share a policy.
func (r resolver) policy(ctx context.Context, name string) (cachedPolicy, error) {
	return r.records.policies.Find(ctx, name, r.now, func(ctx context.Context) (cachedPolicy, error) {
		p, err := Policies{r.reader.Session}.Get(ctx, name)
		switch kind := foci.KindOf(err); {
		case err == nil:
			return cachedPolicy{true, p.Compile()}, nil
		case kind == foci.NotFound, kind == foci.Invalid:
			return cachedPolicy{}, nil
		}
		return cachedPolicy{}, err
	})
}

// Warnings returns what an administrator should know about a user or role with the given rights and policies. The user
// argument is the user's name, or "" for a role.
func (s Policies) Warnings(ctx context.Context, user, rightsText string, names []string) (warnings []string, err error) {
	has, err := rights.Parse(rightsText)
	if err != nil {
		return nil, err
	}
	c := &Client{Policies: attachments("", names, false)}
	if err := (Users{Session: s.Session}).lister().loadPolicies(ctx, c); err != nil {
		return nil, err
	}
	if has.Allows(rights.Admin, "") && c.Policies.HasDeny() {
		warnings = append(warnings, "a policy has a Deny, so the admin right has no effect while that policy is attached")
	}
	if c.Policies.HasAllow() && exceeds(has, user, c.Policies) {
		warnings = append(warnings, fmt.Sprintf("the rights %q are wider than the policies, and still apply until you make the rights empty", rightsText))
	}
	return warnings, nil
}

// exceeds reports whether the given rights allow something that the policies do not allow.
func exceeds(has rights.Rights, user string, policies iam.Attachments) bool {
	r := &iam.Request{Value: func(key string) (string, bool) {
		return user, user != "" && (key == "aws:username" || key == iam.UserID)
	}}
	for op, actions := range map[rights.Op][]string{
		rights.Read:  {"s3:ListBucket", "s3:GetObject"},
		rights.Write: {"s3:PutObject", "s3:DeleteObject", "s3:PutBucketPolicy"},
	} {
		for _, bucket := range append(has.Named(), "*") { // Only a pattern for all buckets matches the name "*".
			lacks := func(action string) bool { return !policies.AllowsAll(r, iam.InBucket(action, bucket)) }
			if has.Allows(op, bucket) && slices.ContainsFunc(actions, lacks) {
				return true
			}
		}
	}
	return false
}
