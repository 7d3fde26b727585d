package s3

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

const (
	heirBucket = "heirs"
	heirUser   = "heirs-ann"
	heirRole   = "heirs-role"
	heirKey    = "heirs-key"
)

// probe is one access that the generated test decides.
type probe struct{ call, key, version string }

// probes lists every supported call, for each object and version that the call can address.
func probes() (all []probe) {
	for _, op := range s3op.All {
		switch _, supported := handlers[op.Name]; {
		case !supported || op.Name == "DeleteObjects": // DeleteObjects decides each key as DeleteObject does.
		case op.Level == s3op.Object || op.Name == "PostObject":
			all = append(all, probe{op.Name, "a", ""}, probe{op.Name, "a", "null"}, probe{op.Name, "b", ""})
		default:
			all = append(all, probe{call: op.Name})
		}
	}
	return all
}

// modelStatement is a statement that the test can evaluate without package iam.
type modelStatement struct {
	deny, notAction  bool
	action, resource string
}

var modelStatements = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) modelStatement {
	return modelStatement{
		deny: rapid.IntRange(0, 3).Draw(t, "effect") == 3, notAction: rapid.IntRange(0, 5).Draw(t, "negated") == 5,
		action:   rapid.SampledFrom([]string{"s3:*", "s3:Get*", "s3:Put*", "s3:*Object", "s3:*Version", "s3:*Acl", "s3:Delete*"}).Draw(t, "action"),
		resource: heirBucket + rapid.SampledFrom([]string{"*", "/*", "/a", "/b"}).Draw(t, "resource"),
	}
}), 1, 3)

func (s modelStatement) json() map[string]any {
	out := map[string]any{"Effect": "Allow", "Action": s.action, "Resource": "arn:aws:s3:::" + s.resource}
	if s.deny {
		out["Effect"] = "Deny"
	}
	if s.notAction {
		out["NotAction"] = s.action
		delete(out, "Action")
	}
	return out
}

func (s modelStatement) matches(p probe) bool {
	action, _ := path.Match(s.action, iam.Action(p.call, p.version != ""))
	resource, _ := path.Match(strings.ReplaceAll(s.resource, "/", "_"), strings.TrimSuffix(heirBucket+"_"+p.key, "_"))
	return action != s.notAction && resource && p.call != "ListBuckets"
}

func modelAllows(policy []modelStatement, p probe) bool {
	has := func(deny bool, p probe) bool {
		return slices.ContainsFunc(policy, func(s modelStatement) bool { return s.deny == deny && s.matches(p) })
	}
	if p.call == "GetObjectAttributes" && !modelAllows(policy, probe{"GetObject", p.key, p.version}) {
		return false
	}
	return policy == nil || has(false, p) && !has(true, p)
}

func policyJSON(statements []map[string]any) string {
	text, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements}) // The values are strings and maps.
	return string(text)
}

// heir is a credential together with its parent and its own restriction.
type heir struct {
	holder
	parent string
	policy []modelStatement
	limit  *rights.Rights
}

// family is the state of the generated test.
type family struct {
	*door
	user  holder
	keys  map[string]holder // keys maps rights to a named key with those rights.
	token string            // token is a web identity token for the role.
}

var (
	keyRights  = []string{"heirs=rw", "heirs=r", "heirs=w", "*=r", "*=rw", "other=rw"}
	drawRights = rapid.SampledFrom(append([]string{""}, keyRights...))
)

// drawPolicy returns either no policy, or the named identity policy with new statements.
func (f *family) drawPolicy(t *rapid.T, name string) []string {
	if rapid.Bool().Draw(t, "without the policy "+name) {
		return nil
	}
	f.setPolicy(name, modelStatements.Draw(t, "policy "+name))
	return []string{name}
}

func (f *family) setPolicy(name string, policy []modelStatement) {
	var statements []map[string]any
	for _, s := range policy {
		statements = append(statements, s.json())
	}
	_, err := account.Policies{Session: f.s.s}.Set(f.t.Context(), name, []byte(policyJSON(statements)))
	f.check(err)
}

// drawGrants gives the user and the role new rights and policies, and the bucket a new policy and new ACLs.
func (f *family) drawGrants(t *rapid.T) {
	r, err := rights.Parse(drawRights.Draw(t, "user's rights"))
	f.check(err)
	ctx, ofRole := f.t.Context(), drawRights.Draw(t, "role's rights")
	forUser, forRole := f.drawPolicy(t, heirUser), f.drawPolicy(t, heirRole)
	f.check(account.Users{Session: f.s.s}.Change(ctx, heirUser, func(a *account.Access) { a.Rights, a.Policies = r, forUser }))
	f.check(account.Roles{Session: f.s.s}.Update(ctx, heirRole, func(r *account.Role) error { r.Rights, r.Policies = ofRole, forRole; return nil }))
	var statements []map[string]any
	for _, s := range modelStatements.Draw(t, "bucket policy") {
		out, element := s.json(), "Principal"
		if s.deny && rapid.Bool().Draw(t, "NotPrincipal") {
			element = "NotPrincipal"
		}
		out[element] = rapid.SampledFrom([]string{heirUser, "arn:aws:iam::1:role/" + heirRole, "*", "other"}).Draw(t, "principal")
		if key := rapid.SampledFrom([]string{"", "", "aws:username", "aws:userid"}).Draw(t, "key"); key != "" {
			out["Condition"] = map[string]any{rapid.SampledFrom([]string{"StringEquals", "StringNotEquals"}).Draw(t, "operator"): map[string]string{key: heirUser}}
		}
		statements = append(statements, out)
	}
	f.check(f.s.catalog.Store(ctx, heirBucket, catalog.Policy, []byte(policyJSON(statements))))
	f.check(f.s.catalog.StoreACL(ctx, heirBucket, iam.ACL{{
		Grantee:    rapid.SampledFrom([]string{"other", heirUser, iam.RolePrefix + heirRole, iam.AllUsers}).Draw(t, "grantee"),
		Permission: rapid.SampledFrom([]string{iam.Read, iam.Write, iam.FullControl}).Draw(t, "permission"),
	}}))
	expireCaches()
}

// drawHeirs picks a named key, and issues sessions of every kind.
func (f *family) drawHeirs(t *rapid.T) map[string]heir {
	text := rapid.SampledFrom(keyRights).Draw(t, "key's rights")
	limit, err := rights.Parse(text)
	f.check(err)
	all := map[string]heir{"user": {holder: f.user}, "key": {holder: f.keys[text], parent: "user", limit: &limit}}
	ofKey, everything := modelStatements.Draw(t, "key's policy"), rights.Data()
	f.setPolicy(heirKey, ofKey)
	expireCaches()
	all["narrowed key"] = heir{holder: f.keys[heirKey], parent: "user", policy: ofKey, limit: &everything}
	all["role"], all["person"] = heir{holder: f.user.assume(roleARN(heirRole))}, heir{holder: f.granted(f.webIdentity(f.token))}
	for _, parent := range []string{"user", "key", "narrowed key", "role", "person", "session of user", "session of key"} {
		h := heir{parent: parent}
		var parameters []string
		if rapid.IntRange(0, 4).Draw(t, "without a policy") < 4 {
			h.policy = modelStatements.Draw(t, "policy for "+parent)
			var statements []map[string]any
			for _, s := range h.policy {
				statements = append(statements, s.json())
			}
			parameters = []string{"Policy=" + policyJSON(statements)}
		}
		h.holder = all[parent].assume(parameters...)
		all["session of "+parent] = h
	}
	return all
}

// allowed authenticates a client and decides each probe, as the gateway does before it calls a handler.
func (f *family) allowed(h holder, probes []probe) map[probe]bool {
	sent, all := new(http.Request).WithContext(f.t.Context()), map[probe]bool{}
	first := f.s.newCall(request.Request{HTTP: sent})
	f.check(first.find(&sigv4.Claim{AccessKey: h.pair.AccessKey, Token: h.token}))
	for _, p := range probes {
		c := f.s.newCall(request.Request{
			HTTP: sent, Op: &s3op.Operation{Name: p.call}, Client: first.req.Client, Bucket: heirBucket, Key: p.key, Query: url.Values{"versionId": {p.version}},
		})
		if p.call == "ListBuckets" {
			c.req.Bucket = ""
		}
		err := c.access.Authorize(handlers[p.call].right)
		if all[p] = err == nil; err != nil && s3err.Of(err).Status >= http.StatusInternalServerError {
			f.t.Fatal(err)
		}
		q := access.Query{Operation: p.call, Bucket: c.req.Bucket, Key: p.key, Version: p.version}
		e, err := access.Authorizer{Catalog: f.s.catalog, Now: f.s.cfg.Now}.Explain(f.t.Context(), first.req.Client, q)
		// The gateway has not yet confirmed a read that the bucket's ACL allows.
		unconfirmed := all[p] && e.Source == access.ByDefault && strings.HasSuffix(p.call, "Object")
		if err != nil || e.Allowed != all[p] && !unconfirmed {
			f.t.Fatalf("%+v is allowed: %t, but the explanation is %+v, %v", p, all[p], e, err)
		}
	}
	return all
}

// compare checks each heir against its parent. Set exact if no parent's rights have changed since the sessions
// were issued. A session must then have every right of its parent that its policy allows.
func (f *family) compare(t *rapid.T, heirs map[string]heir, exact bool) {
	allowed, sample := map[string]map[probe]bool{}, rapid.Permutation(probes()).Draw(t, "probes")[:16]
	for name, h := range heirs {
		allowed[name] = f.allowed(h.holder, sample)
	}
	for _, name := range slices.Sorted(maps.Keys(heirs)) {
		h := heirs[name]
		for _, p := range sample {
			inScope := modelAllows(h.policy, p) && (h.limit == nil || p.call == "ListBuckets" || h.limit.Allows(handlers[p.call].right, heirBucket))
			got, atMost := allowed[name][p], allowed[h.parent][p] && inScope
			if h.parent != "" && got != atMost && (got || exact && h.limit == nil) {
				t.Fatalf("%s: %+v is allowed: %t; for its parent: %t; by its own restriction: %t", name, p, got, allowed[h.parent][p], inScope)
			}
		}
	}
}

func TestSessionNeverExceedsItsParent(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, provider := new(family), testprovider.Start(t)
		f.door = newDoor(t)
		f.want(f.do("PUT", "/"+heirBucket, "", "X-Amz-Object-Ownership: BucketOwnerPreferred"), 200, "")
		f.want(f.do("PUT", "/heirs/a", "x"), 200, "")
		f.want(f.do("PUT", "/heirs/b", "x", fmt.Sprintf("X-Amz-Grant-Full-Control: id=%s,id=role/%s", heirUser, heirRole)), 200, "")
		f.user = f.addUser(heirUser, "")
		f.keys = map[string]holder{}
		for i, text := range keyRights {
			f.keys[text] = f.addKey(heirUser, fmt.Sprint("app", i), text)
		}
		for _, name := range []string{heirUser, heirRole, heirKey} {
			f.addPolicy(name, heirBucket, allowing("s3:*", "ARN"))
		}
		f.keys[heirKey] = f.addNarrowedKey(heirUser, heirKey)
		f.addRole(heirRole, "", heirUser)
		f.register(provider, "heirs", testprovider.Group("staff", heirRole))
		f.token = provider.Token(testprovider.Claims{"groups": []string{"staff"}, "exp": time.Now().AddDate(1, 0, 0).Unix()})
		checkInBubble(t, func(t *rapid.T) {
			f.drawGrants(t)
			heirs := f.drawHeirs(t)
			f.compare(t, heirs, true)
			if rapid.IntRange(0, 3).Draw(t, "change the grants") == 3 {
				f.drawGrants(t)
				f.compare(t, heirs, false)
			}
		})
	})
}
