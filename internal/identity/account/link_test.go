package account

import (
	"testing"

	"github.com/foci-store/foci/internal/transport/auth"
)

func FuzzParseLink(f *testing.F) {
	owner := auth.Reference{Principal: "client/alice", Serial: "\x01\x02", Authority: auth.AuthorityID{3}}
	if got, err := parseLink(linkAccessKey(owner)); got != owner || err != nil {
		f.Fatalf("%+v became %+v, %v", owner, got, err)
	}
	for _, access := range []string{linkAccessKey(owner), linkAccessKey(auth.Reference{}), linkAccessKey(owner) + "AA", linkPrefix, "alice"} {
		f.Add(access)
	}
	f.Fuzz(func(t *testing.T, access string) {
		if owner, err := parseLink(access); err == nil && linkAccessKey(owner) != access {
			t.Errorf("%q is a second spelling of %+v", access, owner)
		}
		if _, _, err := parse(access); err == nil && IsLink(access) {
			t.Errorf("%q is also the access key of a key pair", access)
		}
	})
}
