package s3

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestGrantsOfARemovedUserAreFound(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		u, ctx := d.users(), t.Context()
		add := func() error { return u.Add(ctx, "leaver", rights.Rights{}, account.NewSecret()) }
		wantLeft := func(want string) {
			t.Helper()
			if left, err := u.LeftoverGrants(ctx, "leaver"); err != nil || strings.Join(left, ", ") != want {
				t.Errorf("the grants are %q, %v; want %q", left, err, want)
			}
		}
		d.want(d.do("PUT", "/reuse-acl", "", "X-Amz-Grant-Read: id=leaver"), 200, "")
		d.bucket("reuse-policy")
		const statement = `{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::1:user/leaver"},"Action":"s3:*","Resource":"ARN/*"}`
		d.putPolicy("reuse-policy", statement)
		wantLeft("") // grants may precede the first user of a name
		d.check(add())
		d.check(u.Remove(ctx, "leaver"))
		wantLeft("the policy of bucket reuse-policy, the acl of bucket reuse-acl")
		d.check(add())
		d.check(u.Remove(ctx, "leaver"))
		d.want(d.do("PUT", "/reuse-acl?acl", "", "X-Amz-Acl: private"), 200, "")
		d.putPolicy("reuse-policy", strings.Replace(statement, "Allow", "Deny", 1))
		wantLeft("")
	})
}

func TestNewUserDoesNotTakeOverRules(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t), t.Context()
		d.bucket("reuse-rules")
		d.addStream("reuse-rules", nil, []string{"reuse-rules"})
		rule := queue("reuse-rules", "")
		d.want(d.addUser("namesake", "*=rw").putNotifications("reuse-rules", rule), 200, "")
		u := account.Users{Session: d.s.s}
		d.check(u.Remove(ctx, "namesake"))
		d.want(d.another().addUser("namesake", "*=rw").putNotifications("reuse-rules", rule), 200, "")
		if _, err := u.PresentOwner(ctx, &d.ruleJobs("reuse-rules")[0].Owner); foci.KindOf(err) != foci.Denied {
			t.Errorf("the rule's owner has access again: %v", err)
		}
	})
}
