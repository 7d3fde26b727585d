package access

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/reserved"
)

// The letters are those of TestRightsOfRequests.
func TestUsersOfABucketMayOnlyReadItsPolicy(t *testing.T) {
	for _, c := range []struct{ rights, key, want string }{
		{"photos=r", "policy/photos", "vqhn"},
		{"photos=w", "policy/photos", "vqhn"},
		{"photos=rw", "policy/photos2", ""},
		{"*=rw", "user/photos", ""},
		{"*=rw", "witness/policy/photos", ""},
		{"", "policy/", ""},
	} {
		got := ""
		for _, r := range requests {
			if Check(requester(t, c.rights), r.about(reserved.Name("", c.key))) == nil {
				got += r.letter
			}
		}
		if got != c.want {
			t.Errorf("%q may send %q for %s, want %q", c.rights, got, c.key, c.want)
		}
	}
}
