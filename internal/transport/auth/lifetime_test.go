package auth

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// A configured lifetime applies to the node's own certificate and to the certificates that the node renews.
func TestShortLifetime(t *testing.T) {
	const lifetime = time.Hour
	node := must(WithKey(testKey(1)).WithLifetime(lifetime).For("home", nodeA, foci.RoleData)).Certificates()
	client := loadClient(t, clientFile(t, testKey(1), "web", "*=rw"))
	now := time.Now()
	client.now, node.now = func() time.Time { return now }, func() time.Time { return now }
	q := must(client.NewRenewal())
	if err := client.Adopt(q, must(node.Renew(shownBy(client), &q.Request))); err != nil {
		t.Fatal(err)
	}
	if node.Lifetime() != lifetime || client.Lifetime() != lifetime {
		t.Fatalf("the lifetimes are %v for the node and %v for the client, want %v", node.Lifetime(), client.Lifetime(), lifetime)
	}
	issued, first := now, node.current()
	for _, step := range []struct {
		age                    time.Duration
		isDue, isLate, isValid bool
	}{
		{39 * time.Minute, false, false, true},
		{41 * time.Minute, true, false, true},
		{119 * time.Minute, true, true, true},
		{121 * time.Minute, true, true, false},
	} {
		now = issued.Add(step.age)
		isRenewed, isLate, err := node.current() != first, expiresSoon(client.current().own.Leaf, now), node.Valid(shownBy(client))
		if client.Due() != step.isDue || isRenewed != step.isDue || isLate != step.isLate || (err == nil) != step.isValid {
			t.Errorf("%+v: due: %t, node renewed: %t, late: %t, validation: %v", step, client.Due(), isRenewed, isLate, err)
		}
	}
}
