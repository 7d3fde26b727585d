package access

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

func TestVisiblePatterns(t *testing.T) {
	has := func(text string) *rights.Rights {
		r, err := rights.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return &r
	}
	allow := func(action, field, resource string) iam.Attachments {
		p, _, err := iam.ParseIdentityPolicy([]byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:` +
			action + `","` + field + `":"arn:aws:s3:::` + resource + `"}]}`))
		if err != nil {
			t.Fatal(err)
		}
		return iam.Attachments{{Policy: p}}
	}
	for i, tc := range []struct {
		client       account.Client
		prefix, want string
	}{
		{account.Client{}, "", ""},
		{account.Client{Rights: *has("*=w")}, "an", "an*"},
		{account.Client{Rights: *has("ann=r,bob=w")}, "", "ann bob"},
		{account.Client{Rights: *has("ann=r,bob=w")}, "bob", "bob"},
		{account.Client{Rights: *has("*=rw"), Limit: has("ann=r")}, "", "ann"},
		{account.Client{Rights: *has("*=rw"), KeyPolicies: allow("*", "Resource", "bob/a*")}, "", "bob"},
		{account.Client{Rights: *has("bob=r"), Policies: allow("*", "Resource", "${aws:username}-?/*")}, "", "ann-* bob"},
		{account.Client{Policies: allow("*", "NotResource", "bob/*")}, "", "*"},
		{account.Client{Policies: allow("ListAllMyBuckets", "Resource", "*")}, "", "*"},
	} {
		tc.client.Identity.User = "ann"
		got := slices.Compact(slices.Sorted(slices.Values(VisiblePatterns(&tc.client, tc.prefix))))
		if strings.Join(got, " ") != tc.want {
			t.Errorf("case %d: got %q, want %q", i, got, tc.want)
		}
		for _, bucket := range []string{"ann", "ann-1", "bob", "bobby"} {
			if strings.HasPrefix(bucket, tc.prefix) && Visible(&tc.client, bucket) && len(included([]string{bucket}, got)) == 0 {
				t.Errorf("case %d: %q omits the visible bucket %s", i, got, bucket)
			}
		}
	}
}

func TestMayCreateAll(t *testing.T) {
	policy := func(effect, field, resource string) iam.Attachments {
		p, _, err := iam.ParseIdentityPolicy([]byte(`{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Action":"s3:*","` +
			field + `":"arn:aws:s3:::` + resource + `"}]}`))
		if err != nil {
			t.Fatal(err)
		}
		return iam.Attachments{{Policy: p}}
	}
	tenant := policy("Allow", "Resource", "acme-*")
	for i, tc := range []struct {
		client account.Client
		want   bool
	}{
		{account.Client{Policies: tenant}, true},
		{account.Client{Rights: rights.Data()}, true},
		{account.Client{Policies: policy("Allow", "Resource", "${aws:username}-*")}, true},
		{account.Client{Policies: policy("Allow", "NotResource", "other-*")}, true},
		{account.Client{Policies: slices.Concat(tenant, policy("Deny", "Resource", "acme-logs/*"))}, true},
		{account.Client{}, false},
		{account.Client{Policies: policy("Allow", "Resource", "acme-corp-*")}, false},
		{account.Client{Policies: policy("Allow", "Resource", "acme-a?")}, false},
		{account.Client{Policies: policy("Allow", "Resource", "acme-*/*")}, false},
		{account.Client{Policies: policy("Allow", "NotResource", "acme-corp")}, false},
		{account.Client{Policies: slices.Concat(tenant, policy("Deny", "Resource", "acme-corp-*"))}, false},
		{account.Client{Policies: tenant, KeyPolicies: policy("Allow", "Resource", "acme-logs*")}, false},
		{account.Client{Policies: tenant, Limit: new(rights.Rights)}, false},
	} {
		tc.client.Identity.User = "acme"
		if got := MayCreateAll(&tc.client, "acme-"); got != tc.want {
			t.Errorf("case %d: got %t", i, got)
		}
	}
}
