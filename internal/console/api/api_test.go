package api

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMalformedRequests(t *testing.T) {
	r := newRig(t, nil)
	for _, c := range []struct {
		method, path, body string
		status             int
		field              string
	}{
		{"GET", "nothing", "", 404, ""},
		{"DELETE", "users/a/../b", "", 404, ""},
		{"PUT", "users/ann", "{}", 405, ""},
		{"GET", "users?limit=0", "", 400, "limit"},
		{"GET", "users?limit=1&limit=2", "", 400, "limit"},
		{"GET", "users?after=%ff", "", 400, "after"},
		{"GET", "users/ann?dry_run=true", "", 400, "dry_run"},
		{"DELETE", "users/ann?dryrun=true", "", 400, "dryrun"},
		{"DELETE", "users/ann?dry_run", "", 400, "dry_run"},
		{"DELETE", "users/ann", `{"version":"1"}`, 400, ""},
		{"POST", "users", "", 400, ""},
		{"POST", "users", "name: hidden", 400, ""},
		{"POST", "users", `{"name":"a"} {}`, 400, ""},
		{"POST", "users", `["a"]`, 400, ""},
		{"POST", "users", "{\"name\":\"gr\xf6\xdfe\"}", 400, ""},
		{"POST", "users", strings.Repeat(" ", maxBody+1), 413, ""},
		{"POST", "users", "\ufeff{}", 400, "name"},
		{"POST", "users", `{"name":"a","name":"b"}`, 400, "name"},
		{"POST", "users", `{"name":"a","version":"1"}`, 400, "version"},
		{"POST", "users", `{"name":"a","secret":" "}`, 400, "secret"},
		{"PATCH", "users/ann", `{"name":"bob"}`, 400, "name"},
		{"PATCH", "users/ann", `{"version":null}`, 400, "version"},
		{"PATCH", "users/ann", `{"Rights":"hidden"}`, 400, "Rights"},
		{"PATCH", "users/ann", `{"rights":null}`, 400, "rights"},
		{"PATCH", "users/ann", `{"disabled":"true"}`, 400, "disabled"},
		{"PATCH", "buckets/docs", `{"quota":{"objects":-1}}`, 400, "quota.objects"},
		{"PATCH", "buckets/docs", `{"lifecycle":[{},{"expire_days":1.5}]}`, 400, "lifecycle[1].expire_days"},
		{"POST", "users/ann/keys", `{"name":"a b"}`, 400, "name"},
		{"POST", "users/ann/keys", `{"name":"a","rights":"admin"}`, 400, "rights"},
		{"POST", "users/ann/keys", `{"name":"a","rights":""}`, 400, "rights"},
		{"POST", "users/ann/keys", `{"name":"a","expires":"2001-01-01T00:00:00Z"}`, 400, "expires"},
		{"POST", "users/ann/keys", `{"name":"a","secret":"hidden"}`, 400, "secret"},
		{"POST", "users/ann/keys", `{"name":"a","policy":"b"}`, 400, "policy"},
	} {
		got := r.do(c.method, c.path, c.body).want(c.status)
		if field, _ := dig(got.body, "error", "field").(string); field != c.field || strings.Contains(got.text, "hidden") {
			t.Errorf("%s: want the field %q, and no value: %s", got.request, c.field, got.text)
		}
	}
}

func TestReadOnlyCallerChangesNothing(t *testing.T) {
	r := newRig(t, nil)
	r.caller.ReadOnly = true
	for _, route := range Routes() {
		if route.Method == "GET" {
			continue
		}
		r.audit = nil
		r.do(route.Method, concretePath(route)+"?dry_run=true", "").want(403)
		if len(r.audit) != 1 || !strings.HasPrefix(r.audit[0], "refused") {
			t.Errorf("%s %s: the audit log has %q", route.Method, route.Path, r.audit)
		}
	}
	r.get("openapi.json")
}

// TestNoRouteAcceptsSecretReferences runs without a cluster, so it also shows that references are refused before planning.
func TestNoRouteAcceptsSecretReferences(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("hidden-in-a-file"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("FOCI_TEST_SECRET", "hidden-in-a-variable")
	references := []string{`{"file":` + string(must(json.Marshal(file))) + `}`, `{"env":"FOCI_TEST_SECRET"}`, `{"keep_if_missing":true}`, `{}`}
	r := newRig(t, nil)
	for _, route := range Routes() {
		if route.request == nil {
			continue
		}
		for _, field := range []string{"secret", "client_secret", "bearer_token", "ca", "jwks", "repository", "document", "policy"} {
			for _, reference := range references {
				body := fmt.Sprintf(`{"name":"some-name",%q:%s}`, field, reference)
				if got := r.do(route.Method, concretePath(route), body).want(400, `"field":"`+field+`"`); strings.Contains(got.text, "hidden") {
					t.Errorf("%s: %s", got.request, got.text)
				}
			}
		}
	}
	for _, name := range []string{`"file"`, `"env"`, `"keep_if_missing"`} {
		if strings.Contains(r.get("openapi.json").text, name) {
			t.Errorf("the OpenAPI document has a field %s", name)
		}
	}
}

func TestSettingsNameNoLocalPaths(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, dial(t, startCluster(t, 1), 0))
		dir := t.TempDir()
		path, url := string(must(json.Marshal(dir))), string(must(json.Marshal("file://"+dir)))
		const provider = `{"name":"corp","issuer":"https://127.0.0.1/corp","client_id":"foci",`
		for _, value := range []string{`"relative/path"`, url} { // The machine itself checks an absolute path.
			r.do("POST", "backups", `{"name":"local","repository":`+value+`}`).want(400, `"field":"repository"`)
		}
		for _, value := range []string{path, url} {
			r.do("POST", "destinations", `{"name":"local","kind":"s3","address":`+value+`}`).want(400)
			r.do("POST", "destinations", `{"name":"local","kind":"s3","address":"https://127.0.0.1","ca":`+value+`}`).want(400)
			for _, field := range []string{"ca", "jwks", "internal_url"} {
				r.do("POST", "providers", provider+`"`+field+`":`+value+`}`).want(400)
			}
		}
	})
}

func TestSecretsAndConsent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, dial(t, startCluster(t, 1), 0))
		ann := r.create("users", "\ufeff"+`{"name":"ann"}`)
		key := r.create("users/ann/keys", `{"name":"app"}`)
		bob := r.create("users", `{"name":"bob","secret":"hidden-secret-1"}`)
		if ann.field("secret") == "" || key.field("secret") == "" || bob.field("secret") != "" {
			t.Fatalf("want only the generated secrets: %s%s%s", ann.text, key.text, bob.text)
		}
		// Creating bob must not drop the digest of ann's secret, so sending the same secret again changes nothing.
		r.do("PATCH", "users/ann", `{"secret":"`+ann.field("secret")+`"}`).want(200, ann.field("version"))
		risky := r.do("PATCH", "users/ann", `{"secret":"hidden-secret-2"}`).want(409, `"risks_not_accepted"`, "stop working")
		r.get("users/ann").want(200, ann.field("version"))
		r.do("PATCH", "users/ann?accept_risks=true", `{"secret":"hidden-secret-2"}`).want(200)
		r.do("PATCH", "users/ann", `{}`, ann.header.Get("ETag")).want(412)
		r.do("PATCH", "users/ann", `{}`, "").want(412)
		r.do("PATCH", "users/ann", `{}`, "*").want(200)
		r.do("PATCH", "users/ann", `{"secret":"none"}`).want(400, `"field":"secret"`)
		r.do("PATCH", "users/ann", `{"policies":["missing"]}`).want(400, `"field":"policies"`)
		r.do("POST", "users/ann/keys", `{"name":"other","policies":["missing"]}`).want(400, `"field":"policies"`)
		r.do("POST", "users/ann/keys", `{"name":"app"}`).want(409)
		r.do("POST", "users/nobody/keys", `{"name":"app"}`).want(404)
		r.do("DELETE", "users/ann/keys/app", "", "other").want(412)
		seen := risky.text + r.get("users").text + r.get("users/ann/keys").text + r.get("users/ann/keys/app").text + strings.Join(r.audit, "\n")
		for _, secret := range []string{"hidden", ann.field("secret"), key.field("secret")} {
			if strings.Contains(seen, secret) {
				t.Errorf("the secret %s appears again: %s", secret, seen)
			}
		}
	})
}

// names reads every page of a list, and returns the given field of each item.
func (r *rig) names(path, field string) (all []string) {
	for after := ""; ; {
		page := r.get(path + "?limit=2&after=" + after)
		for _, item := range items(page.body["items"]) {
			all = append(all, fmt.Sprint(dig(item, field)))
		}
		if after = page.field("next"); after == "" {
			return all
		}
	}
}

func TestPagesAndBuckets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, dial(t, startCluster(t, 1), 0))
		want := []string{"aaa", "bbb", "ccc", "ddd", "first"}
		for _, name := range want {
			r.create("users", `{"name":"`+name+`"}`)
			r.create("users/aaa/keys", `{"name":"`+name+`"}`)
			r.create("roles", `{"name":"`+name+`"}`)
			r.create("policies", `{"name":"`+name+`","document":`+readDocs+`}`)
			if name != "first" {
				r.create("buckets", `{"name":"`+name+`"}`)
			}
		}
		r.create("users", `{"name":"abc"}`)
		r.do("DELETE", "users/abc", "").want(204) // The record of a removed user stays, and must not shorten a page.
		for path, field := range map[string]string{"users": "name", "users/aaa/keys": "name", "roles": "name", "policies": "name", "buckets": "name", "usage": "bucket"} {
			if got := r.names(path, field); !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", path, got, want)
			}
		}
		r.get("buckets/first/usage").want(200, `"objects":1,"bytes":3`)
		r.do("DELETE", "buckets/first?accept_risks=true", "").want(409)
		for _, path := range []string{"buckets/a*", "buckets/foci.s3", "buckets/foci.s3/usage", "buckets/nothing/usage", "users/a%2Fb", "policies/a%20b", "policies/read-only"} {
			r.do("GET", path, "").want(404)
		}
		r.do("POST", "buckets", `{"name":"foci.s3"}`).want(400)
	})
}

func TestConcurrentConditionalChanges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startCluster(t, 3)
		rigs := []*rig{newRig(t, dial(t, cluster, 0)), newRig(t, dial(t, cluster, 2))}
		rigs[0].create("users", `{"name":"ann"}`)
		rigs[0].create("buckets", `{"name":"docs"}`)
		changes := [][2]string{
			{"buckets/docs", `{"quota":{"objects":%d}}`}, // The layout holds a quota.
			{"buckets/docs", `{"tags":{"round":"%d"}}`},
			{"users/ann", `{"secret":"secret-number-%d"}`},
		}
		for round := range testmain.Size(1, 20) * len(changes) {
			path, body := changes[round%len(changes)][0], changes[round%len(changes)][1]
			version := rigs[round%2].get(path).field("version")
			var got [2]*reply
			var both sync.WaitGroup
			for i, r := range rigs {
				both.Go(func() { got[i] = r.do("PATCH", path+"?accept_risks=true", fmt.Sprintf(body, 2*round+i+1), version) })
			}
			both.Wait()
			winner := slices.IndexFunc(got[:], func(r *reply) bool { return r.status == 200 })
			if winner < 0 || got[1-winner].status != 412 {
				t.Fatalf("%s: want one success and one 412:\n%s%s", path, got[0].text, got[1].text)
			}
			rigs[1-winner].get(path).want(200, got[winner].field("version"))
		}
	})
}

// FuzzBody checks that a body is either refused as invalid, or parsed to the same value that encoding/json returns.
func FuzzBody(f *testing.F) {
	for _, s := range samples("http://127.0.0.1") {
		f.Add("{" + s.settings + "}")
	}
	f.Add("\ufeff" + `{"a":[[],{},null,1e3],"secret":{"env":"A"}}`)
	f.Fuzz(func(t *testing.T, body string) {
		check := func(err error) {
			if err != nil && foci.KindOf(err) != foci.Invalid {
				t.Fatalf("the error is not a refusal of the input: %v", err)
			}
		}
		got, err := parseObject([]byte(body))
		if check(err); err != nil {
			return
		}
		var want map[string]any
		d := json.NewDecoder(strings.NewReader(strings.TrimPrefix(body, "\ufeff")))
		d.UseNumber()
		if err := d.Decode(&want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, want %v: %v", got, want, err)
		}
		for _, k := range declare.Collections() {
			_, err := k.NewRequest(declare.Create, "name", got)
			check(err)
		}
	})
}

func TestResponsesHaveNoWebhookPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, server := newRig(t, dial(t, startCluster(t, 1), 0)), emptyStore(t)
		body := `{"name":"chat","kind":"webhook","address":"` + server + `/hidden?token=hidden","secret":"a-signing-key-of-a-test"}`
		seen := r.preview("POST", "destinations", body).text + r.create("destinations", body).text
		r.create("alerts", `{"name":"chat"}`)
		seen += r.do("PATCH", "destinations/chat", `{"address":"`+server+`/...","allow_users":["ann"]}`).want(200, `"`+server+`/..."`).text
		seen += r.preview("PATCH", "destinations/chat", `{"address":"`+server+`/hidden2","secret":"a-signing-key-of-a-test"}`).want(200, "declared URL").text
		for _, path := range []string{"destinations", "alerts", "status", "findings"} {
			seen += r.get(path).text
		}
		if strings.Contains(seen, "hidden") {
			t.Errorf("a response has the URL's path or query: %s", seen)
		}
	})
}

func TestRemovedNameIsARisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, dial(t, startCluster(t, 1), 0))
		for _, section := range []string{"users", "roles"} {
			r.create(section, `{"name":"ann"}`)
			r.do("DELETE", section+"/ann", "").want(204)
			r.do("POST", section, `{"name":"ann"}`).want(409, "risks_not_accepted", "belonged to a removed")
			r.do("GET", section+"/ann", "").want(404)
			r.create(section+"?accept_risks=true", `{"name":"ann"}`)
		}
	})
}
