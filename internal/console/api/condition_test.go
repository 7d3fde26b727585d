package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/declare"
)

// Another client changes a setting between the last check of a request's condition and the request's write.
func TestConditionalChangeKeepsConcurrentChangeOfAccess(t *testing.T) {
	t.Parallel()
	r := newRig(t, dial(t, startCluster(t, 1), 0))
	identityPolicy := func(prefix string) string { return strings.Replace(readDocs, "docs/", "docs/"+prefix, 1) }
	bucketPolicy := func(prefix string) string {
		return strings.Replace(identityPolicy(prefix), `\"Action`, `\"Principal\":\"*\",\"Action`, 1)
	}
	r.create("users", `{"name":"ann","rights":"docs=rw"}`)
	r.create("roles", `{"name":"staff","rights":"docs=rw","users":["ann"]}`)
	r.create("policies", `{"name":"read","document":`+readDocs+`}`)
	r.create("buckets", `{"name":"docs"}`)
	for _, c := range []struct{ path, setting, concurrent, requested string }{
		{"users/ann", "rights", `"docs=r"`, `"docs=rw,logs=r"`},
		{"roles/staff", "rights", `"docs=r"`, `"docs=rw,logs=r"`},
		{"policies/read", "document", identityPolicy("a"), identityPolicy("b")},
		{"buckets/docs", "policy", bucketPolicy("a"), bucketPolicy("b")},
		{"buckets/docs", "policy", bucketPolicy("c"), `""`},
		{"buckets/docs", "ownership", `"ObjectWriter"`, `"BucketOwnerPreferred"`},
		{"buckets/docs", "acl", `[{"grantee":"ann","permission":"READ"}]`, `[{"grantee":"ann","permission":"WRITE"}]`},
		{"buckets/docs", "public_access_block", `{"block_public_acls":true}`, `{"block_public_policy":true}`},
	} {
		body := func(value string) string { return `{"` + c.setting + `":` + value + `}` }
		var version string
		err := r.changeIf(c.path, body(c.requested), func(context.Context) error {
			version = r.do("PATCH", c.path+"?accept_risks=true", body(c.concurrent)).want(200).field("version")
			return nil
		})
		if err == nil || statusOf(err) != http.StatusConflict {
			t.Errorf("%s: overwriting a concurrent change of %s returned %v", c.path, c.setting, err)
			continue
		}
		// The concurrent change is intact, so its version meets the condition.
		r.do("PATCH", c.path+"?accept_risks=true", body(c.requested), version).want(200)
	}
}

// changeIf applies a conditional change without the API's lock.
func (r *rig) changeIf(path, body string, condition func(context.Context) error) error {
	var settings map[string]any
	if err := json.Unmarshal([]byte(body), &settings); err != nil {
		return err
	}
	section, name, _ := strings.Cut(path, "/")
	all := declare.Collections()
	k := all[slices.IndexFunc(all, func(k declare.Collection) bool { return k.Section == section })]
	request := must(k.NewRequest(declare.Change, name, settings))
	request.Condition = condition
	o := declare.Options{AcceptRisks: true, Timeout: patience, Notify: func(string) {}}
	return must(request.Plan(r.t.Context(), r.caller.Client, "test", o)).Apply(r.t.Context())
}

func TestNoConditionOfAChangeIsIgnored(t *testing.T) {
	t.Parallel()
	r := newRig(t, dial(t, startCluster(t, 1), 0))
	send := func(method, path, body, header string, want int) {
		t.Helper()
		request, w := httptest.NewRequestWithContext(t.Context(), method, Prefix+path, strings.NewReader(body)), httptest.NewRecorder()
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
		if Serve(w, request, r.caller); w.Code != want {
			t.Errorf("%s with %s: got %d, want %d: %s", method, header, w.Code, want, w.Body)
		}
	}
	send("POST", "users", `{"name":"ann","rights":"docs=r"}`, "If-None-Match: *", 201)
	send("PATCH", "users/ann", `{"disabled":true}`, "If-None-Match: *", 400)
	send("DELETE", "users/ann", "", "If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT", 400)
	if !slices.Contains(r.audit, "user.create ann [rights] <nil>") {
		t.Errorf("the audit log lacks the field's name: %q", r.audit)
	}
	r.caller.ReadOnly = true
	send("HEAD", "users/ann", "", "Accept: */*", 200)
}
