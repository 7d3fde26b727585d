package access

import (
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/request"
)

func TestTLSVersionKey(t *testing.T) {
	for want, state := range map[string]*tls.ConnectionState{"": nil, "1.2": {Version: tls.VersionTLS12}, "1.3": {Version: tls.VersionTLS13}} {
		r := &http.Request{TLS: state, RemoteAddr: "127.0.0.1:1"}
		c := NewChecker(&request.Request{HTTP: r, Sent: r}, nil, nil)
		if err := c.req.FindOrigin(nil, nil); err != nil {
			t.Fatal(err)
		}
		if got := c.extendedValue(new(access), "s3:tlsversion"); got != want {
			t.Errorf("the version is %q, want %q", got, want)
		}
	}
}

// The owner of a share link can be a node, whose name has a slash like the name of a role.
func TestUserNameKey(t *testing.T) {
	inRole := account.Identity{User: "ann", Roles: []account.RoleGrant{{Name: "a"}}}
	for want, client := range map[string]*account.Client{"ann": {Name: "ann"}, "node/1": {Name: "node/1"}, "": {Name: "role/a", Identity: inRole}} {
		c := NewChecker(&request.Request{Client: client}, nil, nil)
		if got, ok := c.value(new(access), "aws:username"); got != want || ok != (want != "") {
			t.Errorf("aws:username of %s is %q, %t; want %q", client.Name, got, ok, want)
		}
	}
}
