package importer

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

const sourceRules = `<LifecycleConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
<Rule><ID>a&amp;b</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>1</Days></Expiration>
  <Transition><Days>30</Days><StorageClass>GLACIER</StorageClass></Transition></Rule>
<Rule><Status>Disabled</Status><Filter/><Expiration><Days>2</Days></Expiration></Rule>
<Rule><ID>unknown</ID><Status>Enabled</Status><Filter><Owner>anna</Owner></Filter><Expiration><Days>3</Days></Expiration></Rule>
<ExpiryUpdatedAt>2025-01-01T00:00:00Z</ExpiryUpdatedAt></LifecycleConfiguration>`

func TestConvertLifecycle(t *testing.T) {
	for _, keepStatus := range []bool{false, true} {
		text, omitted, err := convertLifecycle([]byte(sourceRules), keepStatus)
		if err != nil {
			t.Fatal(err)
		}
		rules, err := s3xml.ReadLifecycle(bytes.NewReader(text))
		if err != nil || len(rules) != 2 || rules[0].Enabled != keepStatus || rules[1].Enabled || rules[0].ID != "a&b" || rules[0].Filter.Prefix != "logs/" {
			t.Errorf("got %+v, %v", rules, err)
		}
		if len(omitted) != 2 || !strings.Contains(omitted[0], "transitions") || !strings.Contains(omitted[1], "<Owner>") {
			t.Errorf("the omitted parts are %q", omitted)
		}
	}
}

func FuzzConvertLifecycle(f *testing.F) {
	f.Add([]byte(sourceRules))
	f.Fuzz(func(t *testing.T, text []byte) {
		out, _, _ := convertLifecycle(text, false)
		rules, _ := s3xml.ReadStoredLifecycle(bytes.NewReader(out))
		for _, r := range rules {
			if r.Enabled {
				t.Errorf("rule %q is enabled", r.ID)
			}
		}
	})
}

const (
	allowAll  = `{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],"Resource":"arn:aws:s3:::old/public/*"}`
	allowAnna = `{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::123456789012:user/anna"},"Action":"s3:ListBucket","Resource":"arn:aws:s3:::old"}`
	allowCDN  = `{"Effect":"Allow","Principal":{"Service":"cloudfront.amazonaws.com"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::old/*"}`
	denyOther = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::old/*","Condition":{"StringNotEquals":{"aws:Unknown":"x"}}}`
)

func policyOf(statements ...string) []byte {
	return []byte(`{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`)
}

func TestConvertPolicy(t *testing.T) {
	p, err := convertPolicy(policyOf(allowAll, allowCDN, allowAnna), "old", "new")
	if err != nil || len(p.omitted) != 1 || len(p.named) != 1 || len(p.public) != 1 || p.public[0] != "statement 1 allows s3:GetObject on arn:aws:s3:::new/public/* to everybody" {
		t.Fatalf("got %q, %v", p, err)
	}
	if _, err := iam.ParsePolicy("new", p.text); err != nil || bytes.Contains(p.text, []byte("cloudfront")) {
		t.Errorf("the policy is %s: %v", p.text, err)
	}
	if p, err := convertPolicy(policyOf(allowAll, denyOther), "old", "old"); err == nil || p.text != nil {
		t.Errorf("a policy lost its Deny statement: %s", p.text)
	}
}

// Foci supports aws:userid, but its values are not those of the source.
func TestPolicyWithUserIDs(t *testing.T) {
	const deny = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::old/*","Condition":{"StringEquals":{"aws:UserId":"AIDAEXAMPLE"}}}`
	const allow = `{"Effect":"Allow","Principal":{"AWS":"anna"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::old/${aws:userid}/*"}`
	if p, err := convertPolicy(policyOf(allowAnna, deny), "old", "old"); err == nil || p.text != nil {
		t.Errorf("a Deny that matches nobody was copied: %s", p.text)
	}
	if p, err := convertPolicy(policyOf(allowAnna, allow), "old", "old"); err != nil || len(p.omitted) != 1 || !bytes.Equal(p.text, policyOf(allowAnna)) {
		t.Errorf("got %q, %v", p, err)
	}
}

func FuzzConvertPolicy(f *testing.F) {
	f.Add(policyOf(allowAll, allowCDN, denyOther))
	f.Add(policyOf(allowAll, allowCDN))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, _ := convertPolicy(text, "old", "new")
		if parsed, err := iam.ParsePolicy("new", p.text); err == nil && parsed.Public() && len(p.public) == 0 {
			t.Errorf("the public policy %s is not reported", p.text)
		}
	})
}
