package importer

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

func policyOf(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

// rule returns a statement about the keys below a folder of the bucket "old".
func rule(effect, principal, action, folder string, more ...string) string {
	text := fmt.Sprintf(`"Effect":%q,%s,"Action":%s,"Resource":"arn:aws:s3:::old/%s*"`, effect, principal, action, folder)
	return "{" + strings.Join(append(more, text), ",") + "}"
}

const (
	everybody = `"Principal":"*"`
	get       = `"s3:GetObject"`
	anna      = `"arn:aws:iam::` + ownAccount + `:user/anna"`
	stranger  = `"arn:aws:iam::210987654321:user/bob"`
	inVPC     = `"Condition":{"StringNotEquals":{"aws:SourceVpce":"vpce-1"}}`
	restricts = "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"
)

func aws(element string, names ...string) string {
	return fmt.Sprintf(`%q:{"AWS":[%s]}`, element, strings.Join(names, ","))
}

func (m *imitation) catalog() *catalog.Catalog { return catalog.New(m.session, time.Now) }

// decides checks the decisions of the bucket's policy in Foci. A request has the form "USER ACTION KEY", and the user "-" is anonymous.
func (m *imitation) decides(want iam.Decision, requests ...string) {
	m.t.Helper()
	text, err := m.catalog().Read(m.t.Context(), "old", catalog.Policy)
	must(m.t, err)
	var policy *iam.Policy
	if text != nil {
		policy, err = iam.ParsePolicy("old", text)
		must(m.t, err)
	}
	for _, request := range requests {
		f := strings.Fields(request)
		got := policy.Decide(&iam.Request{
			Principal: strings.Trim(f[0], "-"), Action: "s3:" + f[1], Resource: strings.TrimSuffix("old/"+f[2], "/."),
			Value: func(key string) (string, bool) {
				value, ok := map[string]string{"aws:securetransport": "true", "aws:sourceip": "192.0.2.1"}[key]
				return value, ok
			},
		})
		if got != want {
			m.t.Errorf("%s: the decision is %d, want %d; the policy is %s", request, got, want, text)
		}
	}
}

func TestAccountBlocksPublicAccess(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		m.set("policy", policyOf(
			rule("Allow", everybody, get, "www/"), rule("Allow", aws("Principal", anna), get, ""), rule("Deny", everybody, get, "secret/"),
			rule("Allow", everybody, get, "office/", `"Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`),
		))
		m.run(0)
		m.decides(iam.Allowed, "- GetObject www/a", "- GetObject office/a")

		m.set("publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>")
		for _, response := range []string{restricts, refusal} {
			m.set(controlHost, response)
			m.run(0, "public access block")
			m.decides(iam.NoMatch, "- GetObject www/a", "- GetObject office/a")
			m.decides(iam.Allowed, "anna GetObject a")
			m.decides(iam.Denied, "anna GetObject secret/a")
			block, err := m.catalog().PublicAccessBlock(m.t.Context(), "old")
			if block != (iam.PublicAccessBlock{BlockPublicAcls: true, RestrictPublicBuckets: true}) {
				m.t.Errorf("after the response %s, the block is %+v (%v)", response, block, err)
			}
		}
	})
}

func TestUnknownAccountBlock(t *testing.T) {
	for name, c := range map[string]struct{ host, call, response string }{
		"refused":       {awsHost, controlHost, refusal},
		"other 404":     {awsHost, controlHost, "404 <Error><Code>NoSuchKey</Code></Error>"},
		"no account":    {awsHost, stsHost, refusal},
		"other account": {awsHost, stsHost, "<R><GetCallerIdentityResult><Account>210987654321</Account></GetCallerIdentityResult></R>"},
		"proxy":         {host: otherHost},
	} {
		t.Run(name, func(t *testing.T) {
			imitate(t, c.host, func(m *imitation) {
				m.server = "AmazonS3"
				m.set(c.call, c.response)
				m.set("policy", policyOf(rule("Allow", everybody, get, "")))
				m.run(0, "account's public access block")
				m.decides(iam.NoMatch, "- GetObject a")
			})
		})
	}
}

func TestGrantsToOtherAccounts(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		m.set("policy", policyOf(
			rule("Allow", aws("Principal", anna, stranger), get, ""),
			rule("Allow", aws("Principal", `"arn:aws:iam::210987654321:role/anna"`), get, ""),
			rule("Deny", aws("NotPrincipal", anna, stranger), `"s3:PutObject"`, ""),
			rule("Deny", aws("Principal", `"arn:aws:iam::210987654321:root"`), get, ""),
		))
		m.run(0, "210987654321:user/bob")
		m.decides(iam.Allowed, "anna GetObject a")
		m.decides(iam.NoMatch, "bob GetObject a", "role/anna GetObject a", "anna PutObject a")
		m.decides(iam.Denied, "bob PutObject a")

		m.ignoresOwner = true
		m.run(0)
		m.decides(iam.Denied, "bob PutObject a", "anna PutObject a", "bob GetObject a")
	})
}

func TestEveryDenyIsKept(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		m.set("policy", policyOf(
			rule("Allow", aws("Principal", anna), `"s3:*"`, ""),
			rule("Allow", `"Principal":{"Service":"cloudfront.amazonaws.com"}`, get, ""),
			rule("Allow", aws("Principal", `"bob"`), get, "${aws:userid}/"),
			rule("Deny", everybody, get, "vpc/", inVPC),
			rule("Deny", everybody, get, "id/", `"Condition":{"StringEquals":{"aws:UserId":"AIDAEXAMPLE"}}`),
			rule("Deny", everybody, get, "home/${aws:userid}/"),
			rule("Deny", everybody, `["s3:DeleteObject","s3:ReplicateDelete"]`, ""),
			rule("Deny", everybody, `"s3:ReplicateObject"`, ""),
			rule("Deny", everybody, get, "", `"Condition":{"Bool":{"aws:SecureTransport":"false","aws:PrincipalIsAWSService":"false"}}`),
			rule("Deny", aws("Principal", `"arn:aws:iam::`+ownAccount+`:root"`), get, "account/"),
			rule("Deny", `"Principal":{"Service":"logging.s3.amazonaws.com"}`, get, ""),
			`{"Effect":"Deny","Principal":"*","Action":"s3:Put*","Resource":"arn:aws:s3:::old"}`,
		))
		m.run(0, "access old: the policy's statement 4")
		m.decides(iam.Denied, "anna GetObject vpc/a", "anna GetObject id/a", "anna GetObject home/x/a", "anna DeleteObject a",
			"anna GetObject account/a", "anna PutBucketCORS .")
		m.decides(iam.Allowed, "anna GetObject a", "anna PutObject a")
	})
}

// MinIO applies a bucket policy only to anonymous requests, so a wider Deny would lock out its users.
func TestDeniesOfMinIO(t *testing.T) {
	imitate(t, otherHost, func(m *imitation) {
		m.server, m.options.Bucket = "MinIO", "old"
		open := []string{rule("Allow", everybody, `"s3:*"`, ""), rule("Deny", everybody, get, "secret/")}
		m.set("policy", policyOf(open...))
		m.run(0)
		m.decides(iam.Denied, "- GetObject secret/a", "- GetObjectVersion secret/a")

		m.set("policy", policyOf(append(open, rule("Deny", everybody, get, "", `"Condition":{"StringEquals":{"aws:principaltype":"Anonymous"}}`))...))
		m.run(0)
		m.decides(iam.NoMatch, "- GetObject a", "anna GetObject a")
		m.decides(iam.Denied, "anna GetObject secret/a")
	})
}

func TestPolicyOfABucketInUse(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		ctx := m.t.Context()
		_, err := m.session.RegisterBucket(ctx, "old")
		must(m.t, err)
		_, err = m.session.Put(ctx, foci.Name{Bucket: "old", Key: "private"}, strings.NewReader(""), 0, client.PutOptions{})
		must(m.t, err)
		must(m.t, m.catalog().Store(ctx, "old", catalog.Policy, []byte(policyOf(rule("Allow", aws("Principal", `"carl"`), get, "")))))
		m.set("policy", policyOf(rule("Allow", everybody, get, ""), rule("Deny", everybody, get, "secret/")))
		m.run(0, "before the import")
		m.decides(iam.NoMatch, "- GetObject private")
		m.decides(iam.Allowed, "carl GetObject private")
		m.decides(iam.Denied, "carl GetObject secret/a")
	})
}

func TestPolicyChangedInBothStores(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		www, old, own := rule("Allow", everybody, get, "www/"), rule("Deny", everybody, get, "old/"), rule("Allow", everybody, get, "own/")
		m.set("policy", policyOf(www, old))
		m.run(0)
		must(m.t, m.catalog().Store(m.t.Context(), "old", catalog.Policy, []byte(policyOf(own, www))))
		m.run(0, "kept old")
		m.decides(iam.Allowed, "- GetObject www/a")

		m.set("policy", policyOf(old, rule("Deny", everybody, get, "new/"), rule("Allow", everybody, get, "more/")))
		for range 2 {
			m.run(0, "kept old")
			m.decides(iam.NoMatch, "- GetObject www/a", "- GetObject old/a", "- GetObject more/a")
			m.decides(iam.Allowed, "- GetObject own/a")
			m.decides(iam.Denied, "- GetObject new/a")
		}
	})
}

func TestRevokedGrantEndsAfterAnEdit(t *testing.T) { testRevokedGrant(t, false) }

// Release 0.9.0 has recorded only a hash of the source's policy.
func TestRevokedGrantEndsAfterAnUpgrade(t *testing.T) { testRevokedGrant(t, true) }

func testRevokedGrant(t *testing.T, isFrom090 bool) {
	imitate(t, awsHost, func(m *imitation) {
		ctx := m.t.Context()
		www, docs := rule("Allow", everybody, get, "www/"), rule("Allow", everybody, get, "docs/a/")
		m.set("policy", policyOf(www, docs))
		m.run(0)
		if isFrom090 {
			r := &run{session: m.session}
			must(m.t, r.historyTable().Update(ctx, "old", func(all *histories, _ foci.Version) (table.Action, error) {
				for _, h := range *all {
					h.Settings = map[string]string{policySetting: h.Settings[policySetting]}
				}
				return table.Put, nil
			}))
		}
		edited, own := rule("Allow", everybody, `["s3:GetObject","s3:GetObjectTagging"]`, "www/"), rule("Allow", aws("Principal", `"carl"`), get, "")
		must(m.t, m.catalog().Store(ctx, "old", catalog.Policy, []byte(policyOf(edited, docs, own))))

		// The source revokes one grant, and widens the other.
		m.set("policy", policyOf(rule("Allow", everybody, get, "docs/")))
		m.run(0, "GetObjectTagging")
		m.decides(iam.NoMatch, "- GetObject www/a")
		m.decides(iam.Allowed, "- GetObject docs/a/b")
		m.decides(iam.Allowed, "carl GetObject www/a")

		m.set("policy", "404 <Error><Code>NoSuchBucketPolicy</Code></Error>")
		m.run(0)
		m.decides(iam.NoMatch, "- GetObject docs/a/b")

		// A grant that is put back in Foci stays.
		must(m.t, m.catalog().Store(ctx, "old", catalog.Policy, []byte(policyOf(edited))))
		m.run(0)
		m.decides(iam.Allowed, "- GetObject www/a")
	})
}

func TestUnreadablePolicyOfAWS(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		m.set("policy", refusal)
		m.run(1, "failed old: cannot read the policy")
	})
}

// A converted policy is valid, reports its public grants, and denies a request that the original denies.
func FuzzConvertPolicy(f *testing.F) {
	f.Add(policyOf(rule("Allow", everybody, get, ""), rule("Deny", everybody, get, "", inVPC)))
	f.Add(policyOf(rule("Allow", aws("Principal", anna, stranger), get, ""), rule("Deny", aws("NotPrincipal", stranger), `"s3:Get*"`, "")))
	f.Fuzz(func(t *testing.T, text string) {
		var isReported bool
		rules := policyRules{from: "old", to: "old", ownerOf: func(string) owner { return unknownOwner }}
		out, err := convertPolicy([]byte(text), rules, func(kind Kind, _ string, _ ...any) { isReported = isReported || kind == Public })
		if err != nil {
			return
		}
		var converted *iam.Policy
		if out != nil {
			if converted, err = iam.ParsePolicy("old", out); err != nil || converted.Public() && !isReported {
				t.Fatalf("the policy %s is invalid, or public without a report (%v)", out, err)
			}
		}
		r := &iam.Request{
			Principal: "bob", Action: "s3:GetObject", Resource: "old/a",
			Value: func(string) (string, bool) { return "", false }, Values: func(string) ([]string, bool) { return nil, false },
		}
		if original, err := iam.ParsePolicy("old", []byte(text)); err == nil && original.Decide(r) == iam.Denied && converted.Decide(r) != iam.Denied {
			t.Errorf("%s became %s, which lacks a Deny", text, out)
		}
		if merged, _, err := mergePolicies("old", out, out, out); err != nil || string(merged) != string(out) {
			t.Errorf("a merge with itself changes %s to %s (%v)", out, merged, err)
		}
	})
}

func TestStatementsFromFociAreLimited(t *testing.T) {
	imitate(t, awsHost, func(m *imitation) {
		m.server = "Foci"
		m.set("policy", policyOf(rule("Allow", everybody, `"s3:*"`, "")))
		m.run(0)
		policy, err := m.catalog().Policy(t.Context(), "old")
		must(t, err)
		if !policy.HasLimited() {
			t.Error("the imported statement has an administrator's rank")
		}
	})
}
