package access

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/iam"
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
