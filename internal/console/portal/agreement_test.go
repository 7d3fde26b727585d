package portal

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

func setRapidChecks() {
	checks := testmain.Size("12", "1000")
	if testmain.Race {
		checks = "30" // The race step uses -short, with which rapid runs only a fifth of the checks.
	}
	if err := flag.Set("rapid.checks", checks); err != nil {
		panic(err)
	}
}

// attempt is one action of one person on one object of the bucket "agreed".
type attempt struct {
	*browser
	site    *site
	gateway string
	pair    account.Pair

	key, folder, version string
}

// s3 sends a request to the gateway, and reports whether the gateway has allowed it.
func (a *attempt) s3(method, path, body string, header ...string) (allowed bool, text string) {
	r := must(http.NewRequestWithContext(a.t.Context(), method, a.gateway+path, strings.NewReader(body)))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	sigv4.Sign(r, a.pair.AccessKey, a.pair.SecretKey, "", time.Now())
	r.Close = true
	resp := must(bubble.Transport(a.t).RoundTrip(r))
	defer resp.Body.Close()
	text = string(must(io.ReadAll(resp.Body)))
	if resp.StatusCode >= 300 && resp.StatusCode != http.StatusForbidden && !strings.Contains(text, "NoSuchKey") {
		a.t.Fatalf("%s %s: status %d: %s", method, path, resp.StatusCode, text)
	}
	return resp.StatusCode != http.StatusForbidden, text
}

func (a *attempt) onObject(method, query, body string, header ...string) bool {
	allowed, _ := a.s3(method, "/agreed/"+a.key+query, body, header...)
	return allowed
}

func (a *attempt) finds(path, text string) bool {
	_, body := a.s3("GET", path, "")
	return strings.Contains(body, text)
}

// allowed reports whether the console has responded with the given status. The only other acceptable status is 403.
func (a *attempt) allowed(r response, status int) bool {
	if r.Status != status {
		r.want(http.StatusForbidden)
	}
	return r.Status == status
}

func (a *attempt) page(name string) string { return "/buckets/" + name + "?bucket=agreed&key=" + a.key }

func (a *attempt) submit(path string, pairs ...string) bool {
	return a.allowed(a.post(path, append(pairs, "confirmed", "yes")...), http.StatusSeeOther)
}

func (a *attempt) shows(path, text string) bool { return strings.Contains(a.get(path).Body, text) }

// action is the same work through S3 and through the console. Each function reports whether the work was allowed.
type action struct {
	name        string
	s3, console func(*attempt) bool
}

var agreedActions = []action{
	{
		"download", func(a *attempt) bool { return a.onObject("GET", "", "") },
		func(a *attempt) bool { return a.allowed(a.get(a.page("download")), http.StatusOK) },
	},
	{
		"preview", func(a *attempt) bool { return a.onObject("GET", "", "") },
		func(a *attempt) bool { return a.shows(a.page("object"), "the-content") },
	},
	{
		"archive", func(a *attempt) bool { return a.onObject("GET", "", "") },
		func(a *attempt) bool {
			return a.allowed(a.post("/buckets/archive?bucket=agreed", "key", a.key), http.StatusOK)
		},
	},
	{
		"download a version", func(a *attempt) bool { return a.onObject("GET", "?versionId="+a.version, "") },
		func(a *attempt) bool {
			return a.allowed(a.get(a.page("download")+"&version="+a.version), http.StatusOK)
		},
	},
	{
		"learn of absence", func(a *attempt) bool { return a.onObject("GET", "-missing", "") },
		func(a *attempt) bool { return a.allowed(a.get(a.page("download")+"-missing"), http.StatusNotFound) },
	},
	{
		"list", func(a *attempt) bool { return a.finds("/agreed?list-type=2&delimiter=/&prefix="+a.folder, "<Key>") },
		func(a *attempt) bool {
			return a.shows("/buckets/browse?bucket=agreed&prefix="+a.folder, `id="objects"`)
		},
	},
	{
		"search", func(a *attempt) bool { return a.finds("/agreed?list-type=2&delimiter=/&prefix="+a.key, "<Key>") },
		func(a *attempt) bool { return a.shows("/buckets/browse?bucket=agreed&prefix="+a.key, `id="objects"`) },
	},
	{
		"list versions", func(a *attempt) bool { return a.finds("/agreed?versions&delimiter=/&prefix="+a.folder, "<Key>") },
		func(a *attempt) bool {
			return a.shows("/buckets/browse?bucket=agreed&deleted=1&prefix="+a.folder, `id="objects"`)
		},
	},
	{
		"list buckets", func(a *attempt) bool { return a.finds("/", "<Name>agreed<") },
		func(a *attempt) bool { return a.shows("/buckets", "bucket=agreed") },
	},
	{
		"count", func(a *attempt) bool { return a.finds("/", "<Name>agreed<") && a.finds("/agreed?list-type=2", "<Key>") },
		func(a *attempt) bool {
			_, row, found := strings.Cut(a.get("/buckets").Body, "bucket=agreed")
			row, _, _ = strings.Cut(row, "</tr>")
			return found && !strings.Contains(row, `<td class="num muted">`) || found && a.shows("/buckets", "are not available")
		},
	},
	{
		"upload", func(a *attempt) bool { return a.onObject("PUT", "", "new") },
		func(a *attempt) bool {
			return strings.Contains(a.do("POST", "/buckets/upload?bucket=agreed&replace=1&name="+a.key, strings.NewReader("new"), "X-CSRF-Token", a.csrf).Body, `"stored"`)
		},
	},
	{
		"delete", func(a *attempt) bool { return a.onObject("DELETE", "", "") },
		func(a *attempt) bool { return a.submit(a.page("delete")) },
	},
	{
		"delete a selection", func(a *attempt) bool { return a.onObject("DELETE", "", "") },
		func(a *attempt) bool { return a.submit("/buckets/delete-selection?bucket=agreed", "key", a.key) },
	},
	{
		"delete a version", func(a *attempt) bool { return a.onObject("DELETE", "?versionId="+a.version, "") },
		func(a *attempt) bool { return a.submit(a.page("delete-version") + "&version=" + a.version) },
	},
	{
		"restore", func(a *attempt) bool {
			return a.onObject("PUT", "", "", "X-Amz-Copy-Source", "agreed/"+a.key+"?versionId="+a.version)
		},
		func(a *attempt) bool { return a.submit(a.page("restore") + "&version=" + a.version) },
	},
	{
		"read tags", func(a *attempt) bool {
			return a.onObject("GET", "", "") && a.finds("/agreed/"+a.key+"?tagging", "purple")
		},
		func(a *attempt) bool { return a.shows(a.page("object"), "purple") },
	},
	{"tag", func(a *attempt) bool {
		return a.onObject("PUT", "?tagging", "<Tagging><TagSet><Tag><Key>color</Key><Value>red</Value></Tag></TagSet></Tagging>")
	}, func(a *attempt) bool { return a.submit(a.page("tags"), "tag-name", "color", "tag-value", "red") }},
	{
		"place a hold", func(a *attempt) bool {
			return a.onObject("PUT", "?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>")
		},
		func(a *attempt) bool { return a.submit(a.page("hold"), "hold", "on") },
	},
	{
		"lift a hold", func(a *attempt) bool {
			return a.onObject("PUT", "?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
		},
		func(a *attempt) bool { return a.submit(a.page("hold"), "hold", "off") },
	},
	{
		"read the versioning", func(a *attempt) bool { return a.finds("/agreed?versioning", "Enabled") },
		func(a *attempt) bool { return a.shows("/buckets/settings?bucket=agreed", `value="enabled" checked`) },
	},
}

// drawPolicy returns an identity policy, or a bucket policy if there are principals.
func drawPolicy(t *rapid.T, principals ...any) []byte {
	const arn = "arn:aws:s3:::agreed"
	pick := func(label string, from ...any) any { return rapid.SampledFrom(from).Draw(t, label) }
	var statements []map[string]any
	for range rapid.IntRange(1, 4).Draw(t, "statements") {
		s := map[string]any{"Effect": pick("effect", "Allow", "Allow", "Deny")}
		if len(principals) > 0 {
			s["Principal"] = pick("principal", principals...)
		}
		s["Action"] = pick("action", "s3:*", "s3:Get*", "s3:List*", "s3:Put*", "s3:Delete*", "s3:GetObject*", "s3:*Tagging", "s3:*Object", "s3:*Version")
		s["Resource"] = []any{arn, pick("objects", arn+"/*", arn+"/ann/*", arn+"/${aws:username}/*", arn+"/*/a")}
		condition := pick("condition", "", "", "", `{"StringLike":{"s3:prefix":"${aws:username}/*"}}`, `{"StringEquals":{"s3:delimiter":"/"}}`,
			`{"StringEquals":{"s3:ExistingObjectTag/color":"purple"}}`, `{"StringEquals":{"s3:RequestObjectTag/color":"red"}}`,
			`{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}`, `{"Bool":{"aws:SecureTransport":"true"}}`, `{"StringEquals":{"s3:object-lock-legal-hold":"OFF"}}`)
		if condition != "" {
			s["Condition"] = json.RawMessage(condition.(string))
		}
		statements = append(statements, s)
	}
	return must(json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements}))
}

// agreedPeople sets up the bucket, and logs in users and keys with different rights.
func agreedPeople(t *testing.T, s *site) (all []*attempt) {
	ctx, policies := t.Context(), account.Policies{Session: s.admin}
	gateway := must(s3.Serve(s3.Config{
		Network: s.Network, Listen: "127.0.0.1:0", Session: s.admin, Ready: func() bool { return true }, Denied: func(rights.Principal) error { return nil },
		Clients: account.NewDirectory(auth.FixedKeys(clusterKey), s.users),
	}))
	t.Cleanup(func() { gateway.Close() })
	s.versioned(t, "agreed")
	check(t, s.admin.Client().SetBucket(ctx, "agreed", client.BucketSettings{ObjectLock: &client.BucketLock{}}))
	ownership := new(s3xml.Ownership)
	ownership.Rule.ObjectOwnership = s3xml.Preferred
	check(t, catalog.New(s.admin, time.Now).StoreXML(ctx, "agreed", catalog.Ownership, ownership))
	for _, name := range []string{"of-user", "of-key"} {
		must(policies.Add(ctx, name, []byte(privateFolders)))
	}
	var pairs []account.Pair
	for _, user := range [][2]string{{"ann", ""}, {"bob", "agreed=r"}, {"cy", "agreed=w"}, {"di", "*=rw"}} {
		check(t, s.users.Create(ctx, user[0], account.Access{Rights: must(rights.Parse(user[1])), Policies: []string{"of-user"}}, secretOf(user[0])))
		pairs = append(pairs, account.Pair{AccessKey: user[0], SecretKey: secretOf(user[0])})
	}
	pairs = append(pairs,
		must(s.users.AddKey(ctx, "di", account.KeySpec{Name: "narrow", Policies: []string{"of-key"}}, account.NewSecret())),
		must(s.users.AddKey(ctx, "ann", account.KeySpec{Name: "reads", Limit: new(must(rights.Parse("*=r")))}, account.NewSecret())))
	p := s.start(t, 0, func(c *Config) { c.Lifetime = 12 * time.Hour })
	for _, pair := range pairs {
		b := s.browser(t).direct(p, "http://localhost").loginWith(pair.AccessKey, pair.SecretKey)
		all = append(all, &attempt{browser: b, site: s, gateway: "http://" + gateway.Addr().String(), pair: pair})
	}
	return all
}

// TestConsoleAgreesWithS3 tries random actions under random policies and ACLs, through a real gateway and a real portal.
func TestConsoleAgreesWithS3(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1, nil)
		ctx, people, buckets := t.Context(), agreedPeople(t, s), catalog.New(s.admin, time.Now)
		outcomes := map[bool]int{}
		// Rapid would ask a *testing.T for its deadline, which panics in a bubble.
		rapid.Check(struct{ testing.TB }{t}, func(rt *rapid.T) {
			texts := [][]byte{drawPolicy(rt), drawPolicy(rt), drawPolicy(rt, "*", map[string]string{"AWS": "ann"}, map[string]string{"AWS": "bob"})}
			must(account.Policies{Session: s.admin}.Set(ctx, "of-user", texts[0]))
			must(account.Policies{Session: s.admin}.Set(ctx, "of-key", texts[1]))
			check(t, buckets.Store(ctx, "agreed", catalog.Policy, texts[2]))
			s.expireCaches()
			for _, act := range rapid.Permutation(agreedActions).Draw(rt, "actions")[:10] {
				a := people[rapid.IntRange(0, len(people)-1).Draw(rt, "person")]
				a.key = rapid.SampledFrom([]string{"ann/a", "bob/a", "ann/b", "top"}).Draw(rt, "key")
				a.folder = a.key[:strings.LastIndex(a.key, "/")+1]
				attributes := objmeta.Attributes{
					Tags: rapid.SampledFrom([]string{"color=purple", ""}).Draw(rt, "tags"),
					ACL:  rapid.SampledFrom([]string{"", iam.Private, url.Values{iam.Read: {"ann"}}.Encode()}).Draw(rt, "acl"),
				}
				var allowed []bool
				for _, try := range []func(*attempt) bool{act.s3, act.console} {
					put := must(s.admin.Put(ctx, foci.Name{Bucket: "agreed", Key: a.key}, strings.NewReader("the-content"), 11, client.PutOptions{Meta: attributes.Encode}))
					a.version = string(put.VersionID)
					if act.name == "lift a hold" {
						check(t, s.admin.SetLegalHold(ctx, foci.Name{Bucket: "agreed", Key: a.key}, put.VersionID, true))
					}
					allowed = append(allowed, try(a))
				}
				if outcomes[allowed[0]]++; len(slices.Compact(slices.Clone(allowed))) > 1 {
					rt.Fatalf("%s of %s by %s: S3 and the console allow %v under %s", act.name, a.key, a.pair.AccessKey, allowed, fmt.Sprintf("%s", texts))
				}
			}
		})
		if t.Logf("allowed and denied: %v", outcomes); len(outcomes) < 2 {
			t.Error("all actions had the same outcome")
		}
	})
}
