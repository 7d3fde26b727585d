package s3

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

const identityDeny = "explicit deny in an identity-based policy"

func (d *door) addPolicy(name, bucket string, statements ...string) {
	d.t.Helper()
	_, err := account.Policies{Session: d.s.s}.Add(d.t.Context(), name, []byte(policyOf(bucket, statements...)))
	d.check(err)
}

// addPolicyUser adds a user with a policy of the same name.
func (d *door) addPolicyUser(name, rights, bucket string, statements ...string) holder {
	d.t.Helper()
	d.addPolicy(name, bucket, statements...)
	user := d.addUser(name, rights)
	d.check(account.Users{Session: d.s.s}.Change(d.t.Context(), name, func(a *account.Access) { a.Policies = []string{name} }))
	return user
}

func (d *door) addNarrowedKey(user, policy string) holder {
	d.t.Helper()
	pair, err := account.Users{Session: d.s.s}.AddKey(d.t.Context(), user, account.KeySpec{Name: policy, Policies: []string{policy}}, account.NewSecret())
	d.check(err)
	return d.with(pair)
}

func TestIdentityPoliciesKnowAllHandlers(t *testing.T) {
	t.Parallel()
	actions := []string{"s3:BypassGovernanceRetention"}
	for call, h := range handlers {
		actions = append(actions, iam.Action(call, false), iam.Action(call, true))
		if got := access.RightFor(call); got != h.right {
			t.Errorf("%s needs the right %s, but the authorizer checks %s", call, h.right, got)
		}
	}
	if missing := slices.DeleteFunc(actions, iam.IsSupported); len(missing) > 0 {
		t.Errorf("iam.SupportedActions lacks %v", missing)
	}
}

func TestPrivateFolders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		for _, bucket := range []string{"folders", "folders-team-a", "folders-other"} {
			d.bucket(bucket)
		}
		d.want(d.do("PUT", "/folders/bob/a", "x"), 200, "")
		ann := d.addPolicyUser("folders-ann", "", "folders", allowing("s3:*", "ARN/${aws:username}/*"), allowing("s3:*", "ARN-team-*"),
			`{"Effect":"Allow","Action":"s3:ListBucket","Resource":"ARN","Condition":{"StringLike":{"s3:prefix":"${aws:username}/*"}}}`)
		for _, h := range []holder{ann, ann.assume(), d.addKey("folders-ann", "app", "*=rw"), d.addNarrowedKey("folders-ann", "write-data")} {
			d.want(h.do("PUT", "/folders/folders-ann/a", "x"), 200, "")
			d.want(h.do("GET", "/folders?prefix=folders-ann/", ""), 200, "folders-ann/a")
			d.want(h.do("GET", "/folders/folders-ann/none", ""), 404, "")
			d.expect(403, "", map[string]answer{
				"get": h.do("GET", "/folders/bob/a", ""), "absence": h.do("GET", "/folders/bob/none", ""), "list": h.do("GET", "/folders", ""),
				"copy": h.do("PUT", "/folders/folders-ann/b", "", "X-Amz-Copy-Source: folders/bob/a"), "create": h.do("PUT", "/folders-new", ""),
			})
			d.want(h.do("POST", "/folders?delete", deleteBody("bob/a", "")), 200, "AccessDenied")
			if got := d.want(h.do("GET", "/", ""), 200, "<Name>folders-team-a<").body; strings.Count(got, "<Name>") != 2 {
				t.Errorf("the buckets are %s", got)
			}
		}
		d.want(ann.do("PUT", "/folders-team-b", "", publicRead), 200, "")
		d.want(ann.do("DELETE", "/folders-team-b?policy", ""), 204, "")
		d.want(d.addNarrowedKey("folders-ann", "backup").do("DELETE", "/folders/folders-ann/a", ""), 403, "no policy of the access key")
	})
}

func TestIdentityPolicyCannotBeEvaded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, path = "evaded", "/evaded"
		d.openBucket(bucket, "evaded-ann")
		version := d.putVersion(path + "/out/a")
		d.want(d.do("PUT", path+"/in/source", "x"), 200, "")
		ann := d.addPolicyUser("evaded-ann", "*=rw,admin", bucket, denying("s3:*", "ARN/out/*"))
		d.addRole("evaded-role", "*=rw", "evaded-ann")
		settings := func(h holder) map[string]answer {
			all := map[string]answer{"DELETE policy": h.do("DELETE", path+"?policy", "")}
			for _, setting := range []string{"policy", "acl", "lifecycle", "publicAccessBlock", "ownershipControls"} {
				all[setting] = h.do("PUT", path+"?"+setting, "")
			}
			return all
		}
		for _, h := range []holder{ann, ann.assume(roleARN("evaded-role"))} {
			d.expect(403, identityDeny, settings(h))
			d.expect(403, identityDeny, map[string]answer{"get": h.do("GET", version, ""), "put": h.do("PUT", path+"/out/b", "x")})
			d.want(h.do("PUT", path+"/in/a", "x"), 200, "")
		}
		bob := d.addPolicyUser("evaded-bob", "", bucket, allowing("s3:*", "ARN/in/*"), allowing("s3:Put* s3:DeleteBucket*", "ARN"), allowing("s3:PutObjectAcl", "ARN/*"))
		refused := settings(bob)
		refused["logging"] = bob.do("PUT", path+"?logging", "")
		refused["object ACL"] = bob.do("PUT", path+"/out/a?acl", "", publicRead)
		d.expect(403, "also needs", refused)
		d.want(bob.do("PUT", path+"/in/a?acl", "", publicRead), 200, "")
		d.want(bob.do("PUT", path+"?tagging", oneTag), 204, "")

		cat := d.addPolicyUser("evaded-cat", "*=rw", bucket, denying("s3:*BucketPolicy s3:PutBucketTagging", "ARN*"))
		d.want(cat.do("DELETE", path+"?policy", ""), 403, identityDeny)
		d.want(cat.do("PUT", "/evaded-new", "<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>"), 403, identityDeny)
	})
}

func TestUnreadablePolicyDeniesEverything(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("unreadable")
		ann := d.addPolicyUser("unreadable", "*=rw", "unreadable", denying("s3:DeleteObject", "ARN/*"))
		d.want(ann.do("PUT", "/unreadable/a", "x"), 200, "")
		d.plant(reserved.IdentityPolicies+"unreadable", "{")
		expireCaches()
		d.want(ann.do("GET", "/unreadable/a", ""), 403, "missing or damaged")
		_, err := d.s.s.Remove(t.Context(), reserved.Name(reserved.IdentityPolicies, "unreadable"))
		d.check(err)
		expireCaches()
		d.want(ann.do("GET", "/unreadable/a", ""), 403, "missing or damaged")
	})
}

func TestClaimsAndRolesInIdentityPolicies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, provider := newDoor(t), testprovider.Start(t)
		ctx, roles := t.Context(), account.Roles{Session: d.s.s}
		d.bucket("claimed")
		d.addPolicy("claimed-home", "claimed", allowing("s3:*", "ARN/${jwt:Folder}/*"))
		d.addPolicy("claimed-kept", "claimed", denying("s3:DeleteObject", "ARN/*"))
		for _, name := range []string{"claimed-home", "claimed-kept"} {
			d.check(roles.Add(ctx, account.Role{Name: name, Policies: []string{name}}))
		}
		d.register(provider, "claimed", testprovider.Group("a", "claimed-home"), testprovider.Group("a", "claimed-kept"))
		login := func(folder any, parameters ...string) holder {
			return d.granted(d.webIdentity(provider.Token(testprovider.Claims{"groups": "a", "Folder": folder}), parameters...))
		}
		nameClaims := func(names ...string) {
			d.check(openid.Store{Session: d.s.s}.Update(ctx, "claimed", openid.Secrets{}, func(p *openid.Provider) error { p.PolicyClaims = names; return nil }))
			expireCaches()
		}
		d.want(login("ann").do("PUT", "/claimed/ann/x/a", "x"), 403, "")
		nameClaims("Folder")
		for _, folder := range []any{"bob", "ann/x", "*", []string{"ann", "bob"}} {
			d.want(login(folder).do("PUT", "/claimed/ann/x/a", "x"), 403, "")
		}
		both, chosen := login("ann"), login("ann", roleARN("claimed-home"))
		d.check(roles.Remove(ctx, "claimed-kept"))
		expireCaches()
		for _, h := range []holder{both, both.assume(), chosen, chosen.assume()} {
			d.want(h.do("PUT", "/claimed/ann/x/a", "x"), 200, "")
			d.want(h.do("DELETE", "/claimed/ann/x/a", ""), 403, identityDeny)
		}
		nameClaims()
		d.want(both.do("PUT", "/claimed/ann/x/a", "x"), 403, "")
	})
}

// A public bucket does not publish a private object, although the gateway learns that only when it reads the object.
func TestAuthorizerLooksUpTheObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/looked-up", "", publicRead), 200, "")
		d.want(d.do("PUT", "/looked-up/public", "x", publicRead), 200, "")
		d.want(d.do("PUT", "/looked-up/private", "x", "X-Amz-Acl: private"), 200, "")
		for key, want := range map[string]access.Source{"public": access.ByACL, "private": access.ByDefault} {
			q := access.Query{Operation: "GetObject", Bucket: "looked-up", Key: key}
			e, err := access.Authorizer{Catalog: d.s.catalog, Now: time.Now}.Explain(t.Context(), new(account.Client), q)
			if err != nil || e.Source != want || e.Allowed != (key == "public") {
				t.Errorf("%s: %+v, %v", key, e, err)
			}
		}
	})
}
