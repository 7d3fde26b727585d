package auth

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/protocol/rights"
)

func TestDelegatedCredentialsFollowTheirIssuer(t *testing.T) {
	now, old, fresh := time.Now(), testKey(1), testKey(2)
	issuer, other := newHolder(t, nodeA, &now, old), newHolder(t, foci.NodeID{9}, &now, old)
	deny := filepath.Join(t.TempDir(), "deny")
	if err := WithCertificates(issuer.c, nil).Deny(files.OS(), deny); err != nil {
		t.Fatal(err)
	}
	creds := must(issuer.c.Delegate("alice", must(rights.Parse("photos=r"))))
	if n := creds.Certificates().Name(); n.Principal() != "client/alice" || n.Rights.String() != "photos=r" || creds.Keys() != nil || creds.Certificates().Issues() {
		t.Fatalf("the credentials are those of %v with rights %q, or can sign", n, n.Rights)
	}
	for _, key := range []Key{old, fresh} {
		issuer.put(key)
		other.put(key)
		now = now.Add(2 * ReloadInterval)
		if dialled, accepted := meet(t, creds.Certificates(), other.c); dialled != nil || accepted != nil {
			t.Fatalf("key %d: %v; %v", key[0], dialled, accepted)
		}
	}
	if err := os.WriteFile(deny, []byte("name "+string(other.c.Name().Principal())), 0o600); err != nil {
		t.Fatal(err)
	}
	now = now.Add(ReloadInterval)
	if dialled, _ := meet(t, creds.Certificates(), other.c); foci.KindOf(dialled) != foci.Denied {
		t.Errorf("dialing a denied node: %v, want Denied", dialled)
	}
	if _, err := creds.Certificates().Delegate("bob", rights.Full()); foci.KindOf(err) != foci.Denied {
		t.Errorf("delegating without an issuing key: %v, want Denied", err)
	}
}
