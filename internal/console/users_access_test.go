package console

import (
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/testing/bubble"
)

const homePolicy = `{"Version": "2012-10-17", "Statement": [
{"Sid": "Own", "Effect": "Allow", "Action": ["s3:GetObject", "admin:*"], "Resource": "arn:aws:s3:::home/${aws:username}/*"},
{"Sid": "Locked", "Effect": "Deny", "Action": "s3:GetObject*", "Resource": "arn:aws:s3:::home/*/locked"}]}`

// formOf returns a form with the given pairs of name and value.
func formOf(pairs ...string) url.Values {
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	return form
}

func (r response) formVersion(t testing.TB) string {
	t.Helper()
	return r.submatch(t, `name="version" value="([^"]+)"`)
}

func (r response) unescaped() response {
	r.Body = html.UnescapeString(r.Body)
	return r
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestAccessPages runs its steps in order, because the later steps use the policy home.
func TestAccessPages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		f := c.console(t, "*=rw,admin")
		// Each step uses the policies, users and roles of the steps before it.
		testIdentityPolicies(t, f)
		testUserRestrictions(t, f)
		testExplain(t, f)
		testRoles(t, f)
		testProviders(t, f)
		testBucketPolicy(t, c, f)
		testUserGroups(t, f)
	})
}

func testBucketPolicy(t *testing.T, c *testCluster, f *fixture) {
	noError(t, f.client.CreateBucket(t.Context(), "site", client.BucketOptions{}))
	const page, text = "/buckets/policy?bucket=site", `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/*"}}`
	form := formOf("version", versionUnread, "text", text)
	c.console(t, "*=rw").post(t, page, form).want(t, http.StatusForbidden, "needs the admin right")
	f.get(t, page).want(t, http.StatusOK, "The bucket has no policy")
	f.post(t, page, form).want(t, http.StatusSeeOther)
	f.get(t, "/buckets/public?bucket=site").want(t, http.StatusOK, `data-status="public"`)
	f.get(t, "/users/explain?user=ann&operation=GetObject&resource=site/a").want(t, http.StatusOK, "Allowed", "the policy of bucket site", "<mark>")
	f.get(t, page).wantNot(t, "Warning:")
	denial := strings.Replace(text, "Allow", "Deny", 1)
	f.post(t, page, formOf("version", versionUnread, "text", denial)).want(t, http.StatusSeeOther)
	f.get(t, page).want(t, http.StatusOK, "line 1, column 14", "add s3:GetObjectVersion")
	f.post(t, "/buckets/policy?bucket=absent", form).want(t, http.StatusNotFound)
	f.post(t, "/buckets/policy?bucket="+reserved.Bucket, form).want(t, http.StatusBadRequest)
}

func testIdentityPolicies(t *testing.T, f *fixture) {
	const page = "/users/policy?name=home"
	misspelled := strings.Replace(homePolicy, `"Sid": "Locked"`, `"Sidd": "</textarea>"`, 1)
	refused := f.post(t, "/users/policies/new", formOf("name", "home", "text", strings.ReplaceAll(misspelled, "\n", "\r\n")))
	refused.wantNot(t, `"</textarea>`)
	refused.unescaped().want(t, http.StatusBadRequest, "line 3, column 2", `<mark>"Sidd"`, misspelled, `value="home"`)

	first := strings.Replace(homePolicy, "Own", "First", 1)
	f.post(t, "/users/policies/new", formOf("name", "home", "text", first)).want(t, http.StatusSeeOther)
	f.post(t, "/users/policies/new", formOf("name", "home", "text", homePolicy)).want(t, http.StatusConflict, "already exists")
	f.get(t, "/users/policies").want(t, http.StatusOK, `data-policy="home"`, "1 warning", `data-policy="read-only"`)
	shown := f.get(t, page)
	shown.want(t, http.StatusOK, "line 2, column", "is not supported")
	stale := shown.formVersion(t)

	theirs := strings.Replace(homePolicy, "Own", "Theirs", 1)
	f.post(t, page, formOf("version", stale, "text", theirs)).want(t, http.StatusSeeOther)
	f.confirm(t, "/users/policy/remove?name=home", formOf("version", stale)).want(t, http.StatusConflict)
	if got := f.post(t, page, formOf("version", stale, "text", "{")).formVersion(t); got != stale {
		t.Error("a syntax error gave the form the version of a change that the user has not seen")
	}
	conflict := f.post(t, page, formOf("version", stale, "text", homePolicy))
	conflict.unescaped().want(t, http.StatusConflict, "someone else", homePolicy, "Theirs")
	f.post(t, page, formOf("version", conflict.formVersion(t), "text", homePolicy)).want(t, http.StatusSeeOther)
	f.get(t, page).unescaped().want(t, http.StatusOK, homePolicy)

	f.get(t, "/users/policy?name=backup").wantNot(t, "<textarea", "Remove policy")
	f.get(t, "/users/policies/new?copy=backup").want(t, http.StatusOK, "s3:PutObjectRetention")
	f.post(t, "/users/policies/new", formOf("name", "spare", "text", examplePolicy)).want(t, http.StatusSeeOther)
	remove := formOf("version", f.get(t, "/users/policy?name=spare").formVersion(t))
	f.post(t, "/users/policy/remove?name=spare", remove).want(t, http.StatusOK, "Remove the policy spare?")
	f.confirm(t, "/users/policy/remove?name=spare", remove).want(t, http.StatusSeeOther)
	f.get(t, "/users/policy?name=spare").want(t, http.StatusNotFound)
}

func testUserRestrictions(t *testing.T, f *fixture) {
	want := func(name, state string) {
		t.Helper()
		u, err := account.Users{Session: f.session}.Find(t.Context(), name)
		noError(t, err)
		if got := fmt.Sprintf("%q %v disabled=%v", u.Rights, u.Policies, u.Disabled); got != state {
			t.Fatalf("user %s is %s, want %s", name, got, state)
		}
	}
	blank := f.get(t, "/users/new")
	blank.want(t, http.StatusOK, `<option value="">No access</option>`, `value="home"`)
	blank.wantNot(t, "selected>Read and write")
	takeSecret(t, f, f.post(t, "/users/new", formOf("name", "guest", "all", "")), "has no rights yet")
	want("guest", `"" [] disabled=false`)
	takeSecret(t, f, f.post(t, "/users/new", formOf("name", "wide", "all", "rw")))
	want("wide", `"*=rw" [] disabled=false`)
	takeSecret(t, f, f.post(t, "/users/new", formOf("name", "ann", "policy", "home")), "S3 endpoint", "Never")
	want("ann", `"" [home] disabled=false`)
	f.confirm(t, "/users/policy/remove?name=home", formOf("version", f.get(t, "/users/policy?name=home").formVersion(t))).want(t, http.StatusConflict, "user ann")

	stale := userFields(t, f, "ann")
	f.post(t, "/users/disable", stale).want(t, http.StatusOK, "Disable the user ann?")
	f.confirm(t, "/users/disable", stale).want(t, http.StatusSeeOther)
	f.post(t, "/users/attach", stale).want(t, http.StatusConflict)
	f.post(t, "/users/rights", userFields(t, f, "ann", "all", "r")).want(t, http.StatusSeeOther)
	takeSecret(t, f, f.confirm(t, "/users/rotate", userFields(t, f, "ann")))
	want("ann", `"*=r" [home] disabled=true`)
	f.get(t, "/users/user?name=ann").want(t, http.StatusOK, "are wider than the policies", `value="home" checked`, "Enable user")
	f.post(t, "/users/attach", userFields(t, f, "ann", "policy", "absent")).want(t, http.StatusNotFound, "no such policy")
	f.post(t, "/users/attach", userFields(t, f, "ann", "policy", "home", "policy", "backup")).want(t, http.StatusSeeOther)
	want("ann", `"*=r" [backup home] disabled=true`)
	f.confirm(t, "/users/enable", userFields(t, f, "ann")).want(t, http.StatusSeeOther)
	want("ann", `"*=r" [backup home] disabled=false`)
	f.post(t, "/users/rights", userFields(t, f, "ann")).want(t, http.StatusSeeOther)
	f.post(t, "/users/attach", userFields(t, f, "ann", "policy", "home")).want(t, http.StatusSeeOther)

	// A missing policy denies everything, so the form must keep that policy selected.
	f.post(t, "/users/policies/new", formOf("name", "lost", "text", examplePolicy)).want(t, http.StatusSeeOther)
	f.post(t, "/users/attach", userFields(t, f, "wide", "policy", "lost")).want(t, http.StatusSeeOther)
	_, err := f.session.Remove(t.Context(), reserved.Name(reserved.IdentityPolicies, "lost"))
	noError(t, err)
	f.get(t, "/users/user?name=wide").want(t, http.StatusOK, `value="lost" checked`, "Missing")
}

func testExplain(t *testing.T, f *fixture) {
	explain := func(pairs ...string) response {
		return f.get(t, "/users/explain?"+formOf(append(pairs, "operation", "s3:GetObject")...).Encode()).unescaped()
	}
	explain("user", "ann", "resource", "home/ann/a").want(t, http.StatusOK, "Allowed", `statement 1 ("Own", line 2) of policy home`, `<mark>{"Sid": "Own"`)
	explain("user", "ann", "resource", "home/ann/locked").want(t, http.StatusOK, "Denied", `<mark>{"Sid": "Locked"`)
	explain("user", "ann", "resource", "home/bob/a", "recursive", "on").want(t, http.StatusOK, "Denied", "no right, policy or ACL")
	explain("user", "nobody", "resource", "home/a").want(t, http.StatusNotFound, `value="nobody"`)
	explain("user", "ann", "resource", "home").want(t, http.StatusBadRequest, "applies to an object")
	explain("user", "ann", "resource", "home/a", "source-ip", "x").want(t, http.StatusBadRequest, "want an IP address")
	explain("user", "ann", "resource", "home/a", "tags", "x").want(t, http.StatusBadRequest, "NAME=VALUE")
}

func testRoles(t *testing.T, f *fixture) {
	const page = "/users/role?name=staff"
	fields := func(pairs ...string) url.Values {
		return formOf(append(pairs, "name", "staff", "bucket", "sales", "access", "r", "policy", "home", "users", "ann, wide")...)
	}
	for _, bad := range []string{"", "0s", "1m", "soon"} {
		f.post(t, "/users/roles/new", fields("max-duration", bad)).want(t, http.StatusBadRequest, `value="sales"`, `value="home" checked`)
	}
	f.post(t, "/users/roles/new", fields("max-duration", "90m", "max-key-duration", "30d")).want(t, http.StatusSeeOther)
	f.get(t, "/users/roles").want(t, http.StatusOK, `data-role="staff"`, "90m", "30d", "ann, wide")
	stale := f.get(t, page).formVersion(t)
	f.post(t, page, fields("version", stale, "max-duration", "1h")).want(t, http.StatusSeeOther)
	conflict := f.post(t, page, fields("version", stale, "max-duration", "2h"))
	conflict.want(t, http.StatusConflict, "someone else", `value="2h"`, stale)
	f.confirm(t, "/users/role/remove?name=staff", formOf("version", stale)).want(t, http.StatusConflict)
	role, err := account.Roles{Session: f.session}.Get(t.Context(), "staff")
	noError(t, err)
	if role.Rights != "sales=r" || role.MaxDuration != time.Hour || role.MaxKeyDuration != 0 || !slices.Equal(role.Policies, []string{"home"}) || len(role.Users) != 2 {
		t.Errorf("the role is %+v", role)
	}

	f.post(t, "/users/roles/new", formOf("name", "spare", "max-duration", "1h")).want(t, http.StatusSeeOther)
	f.confirm(t, "/users/role/remove?name=spare", formOf("version", f.get(t, "/users/role?name=spare").formVersion(t))).want(t, http.StatusSeeOther)
	f.get(t, "/users/role?name=spare").want(t, http.StatusNotFound)
}

func testProviders(t *testing.T, f *fixture) {
	const page, secret = "/users/provider?name=corp", "the-client-secret"
	stored := func() *openid.Provider {
		p, err := openid.Store{Session: f.session}.Get(t.Context(), "corp")
		noError(t, err)
		return p
	}
	refused := f.post(t, "/users/providers/new", formOf("name", "corp", "issuer", "login.example", "client-id", "foci", "client-secret", secret))
	refused.want(t, http.StatusBadRequest, `value="login.example"`, "Enter them again")
	refused.wantNot(t, secret)
	f.post(t, "/users/providers/new", formOf("name", "corp", "issuer", "https://login.example", "client-id", "foci", "client-secret", secret)).want(t, http.StatusSeeOther)
	stale := f.get(t, page).formVersion(t)

	f.post(t, "/users/provider/map?name=corp", formOf("role", "staff", "conditions", "a=*b")).want(t, http.StatusBadRequest, "a=*b</textarea>", `value="foci"`)
	f.post(t, "/users/provider/map?name=corp", formOf("role", "absent", "conditions", "a=b")).want(t, http.StatusNotFound)
	f.post(t, "/users/provider/map?name=corp", formOf("role", "staff", "conditions", "groups=a b\r\nemail=*@example.com\r\n")).want(t, http.StatusSeeOther)
	f.post(t, "/users/provider/block?name=corp", formOf("subject", "mallory")).want(t, http.StatusSeeOther)
	f.get(t, "/users/role?name=staff").want(t, http.StatusOK, "groups=a b")
	f.post(t, page, formOf("version", stale, "client-id", "other")).want(t, http.StatusConflict, "someone else", `value="other"`)

	shown := f.get(t, page)
	shown.wantNot(t, secret)
	f.post(t, page, formOf("version", shown.formVersion(t), "client-id", "foci", "policy-claims", "sub oid", "audiences", "one\r\ntwo")).want(t, http.StatusSeeOther)
	p := stored()
	if has, _ := p.HasSecrets(); !has || len(p.Rules) != 1 || len(p.Rules[0].Claims) != 2 || len(p.Blocked) != 1 || len(p.PolicyClaims) != 2 || len(p.Audiences) != 2 {
		t.Fatalf("the provider is %+v", p)
	}

	rule := formOf("rule", p.Rules[0].ID)
	f.confirm(t, "/users/provider/unmap?name=corp", rule).want(t, http.StatusSeeOther)
	f.confirm(t, "/users/provider/unmap?name=corp", rule).want(t, http.StatusConflict)
	f.confirm(t, "/users/provider/unblock?name=corp", formOf("blocked", "mallory")).want(t, http.StatusSeeOther)
	f.post(t, page, formOf("version", f.get(t, page).formVersion(t), "client-id", "foci", "remove-client-secret", "on")).want(t, http.StatusSeeOther)
	p = stored()
	if has, _ := p.HasSecrets(); has || len(p.Rules)+len(p.Blocked) > 0 {
		t.Fatalf("the provider is %+v", p)
	}
	f.get(t, "/users/providers").want(t, http.StatusOK, "No rules")
	f.confirm(t, "/users/provider/remove?name=corp", formOf("version", f.get(t, page).formVersion(t), "typed", "corp")).want(t, http.StatusSeeOther)
	f.get(t, "/users/providers").want(t, http.StatusOK, "No providers yet")
}

func TestErrorForUser(t *testing.T) {
	t.Parallel()
	replicas := func(err error) foci.Replicas {
		return foci.Replicas{{Group: 2, Node: foci.NodeID{1}, Name: "rack7", Err: err}}
	}
	for want, err := range map[string]error{
		"the storage is not available at the moment":           &foci.Error{Kind: foci.NoQuorum, Msg: "1 of 3 groups", Fix: "run foci node ls", Err: replicas(errors.New("down"))},
		"the storage did not confirm the change":               &foci.Error{Kind: foci.OutcomeUnknown, Err: replicas(errors.New("down"))},
		"the bucket's quota is exceeded":                       &foci.Error{Kind: foci.TooLarge, Err: replicas(foci.ErrQuotaExceeded)},
		"bucket a: there is no such bucket (list the buckets)": &foci.Error{Kind: foci.NotFound, Where: "bucket a", Msg: "there is no such bucket", Fix: "list the buckets", Command: "foci bucket ls"},
		"the name is taken (choose another name)":              &foci.Error{Kind: foci.Invalid, Msg: "the name is taken", Fix: "choose another name"},
		"wait 60 seconds":                                      foci.Errorf(foci.Busy, "wait 60 seconds"),

		"another request has changed the data first, so nothing was changed":                     &foci.Error{Kind: foci.PreconditionFailed, Err: foci.Found{Version: foci.Version{Time: 1}}},
		"the storage could not complete the request; ask an administrator if this happens again": foci.Errorf(foci.Corrupt, "backend /mnt/disk3 has a bad checksum"),
	} {
		if got := ErrorForUser(err); got != want {
			t.Errorf("the error %q is shown as %q, want %q", err, got, want)
		}
	}
}

func TestFailedPreviewHidesNodes(t *testing.T) {
	t.Parallel()
	p := rulePreview{Err: foci.Errorf(foci.NoQuorum, "node rack7 is down")}
	for _, v := range []*viewer{{}, {personal: true}} {
		if text := p.nextRun(v); strings.Contains(text, "rack7") == v.restricted() {
			t.Errorf("a viewer with restricted=%t gets %q", v.restricted(), text)
		}
	}
}

// FuzzPolicyEditor checks that the editor accepts the bucket policies that S3 accepts, and can locate every error.
func FuzzPolicyEditor(f *testing.F) {
	for _, text := range []string{"", "[]", "{\n", "\ufeff{\r\n\"é\": 1}", "{\xff", homePolicy, strings.Repeat(" ", iam.MaxIdentityPolicy+1)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, sent string) {
		e := policyEditor{Text: sentText(formOf("text", sent), "text")}
		_, e.Err = iam.CheckBucketPolicy("home", []byte(e.Text))
		_, refusal := iam.ParsePolicy("home", []byte(e.Text))
		p, located := errors.AsType[iam.Problem](e.Err)
		if located != (refusal != nil) || located && (p.Line < 1 || p.Line > strings.Count(e.Text, "\n")+1) {
			t.Fatalf("the editor reports %v, and S3 reports %v", e.Err, refusal)
		}
		if x := e.Excerpt(); x != nil && !strings.Contains(string([]rune(e.Text)), x.Before+x.At+x.After) {
			t.Errorf("the excerpt %q is not a part of the text", *x)
		}
	})
}
