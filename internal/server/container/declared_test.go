package container

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// A changed digest would make an upgraded node apply an outdated declaration again.
func TestDigestEqualsThatOfEarlierReleases(t *testing.T) {
	d := Declaration{Root: &User{"root", "*=rw", "secret"}, Buckets: []Bucket{{Name: "docs", Versioning: true}}, Node: "a", Roster: &Roster{}}
	const hashed = `{"Root":{"Name":"root","Rights":"*=rw","Secret":"secret"},"Users":null,"Buckets":[{"name":"docs","versioning":true}]}`
	if got, want := d.Digest(), fmt.Sprintf("%x", sha256.Sum256([]byte(hashed))); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}
