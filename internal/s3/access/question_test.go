package access

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// FuzzQuestion checks that a question is either refused as invalid, or keeps its claim.
func FuzzQuestion(f *testing.F) {
	f.Add("s3:GetObject", "arn:aws:s3:::photos/a", "10.0.0.7", "team=a")
	f.Add("ListObjectsV2", "photos/2024/", "", "a=b=c")
	f.Fuzz(func(t *testing.T, action, resource, address, pair string) {
		u := Question{Roles: []string{"staff"}, Claims: []string{pair}, Action: action, Resource: resource, Address: address, Tags: []string{pair}}
		s, _, err := u.Parse()
		name, value, _ := strings.Cut(pair, "=")
		if err != nil && foci.KindOf(err) != foci.Invalid || err == nil && s.Claims[name] != value {
			t.Errorf("%+v gives the claims %q and the error %v", u, s.Claims, err)
		}
	})
}
