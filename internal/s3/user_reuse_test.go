package s3

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
)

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
