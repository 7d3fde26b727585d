package s3

import (
	"testing"

	"github.com/foci-store/foci/internal/s3/delivery"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestRulesOfAnAdministratorsSecretAreFound(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).quiet()
		const bucket = "watched"
		d.bucket(bucket)
		d.addStream(bucket, nil, []string{bucket})
		robbed, other, rule := d.addUser("robbed", "admin,*=rw"), d.addUser("other", "admin,*=rw"), queue(bucket, "")
		d.want(robbed.putNotifications(bucket, rule), 200, "")
		d.want(other.putNotifications(bucket, rule), 200, "") // Clients put back all rules whenever they add one.
		for user, want := range map[string]int{"robbed": 1, "other": 0} {
			if all, err := delivery.OfUser(t.Context(), d.s.s, user); err != nil || len(all) != want {
				t.Errorf("user %s has the deliveries %v, want %d: %v", user, all, want, err)
			}
		}
	})
}
