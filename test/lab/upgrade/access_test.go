package upgrade

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// accessData is a role and the named keys of a user. The user has all rights, and the role
// and the keys may only read the bucket shared.
type accessData struct {
	owner   user
	roles   []byte          // roles is the release's list of the roles.
	readers map[string]user // readers holds the named keys by description.
	removed user            // removed is a named key that the release has removed.
}

func (c *cluster) assumeRole(u user, role string) (user, error) {
	form := url.Values{
		"Action": {"AssumeRole"}, "Version": {"2011-06-15"},
		"RoleArn": {"arn:aws:iam::000000000000:role/" + role}, "RoleSessionName": {"upgrade"},
	}.Encode()
	request, err := http.NewRequestWithContext(c.t.Context(), "POST", "http://"+c.s3, strings.NewReader(form))
	must(c.t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	sigv4.SignSTS(request, u.AccessKey, u.SecretKey, []byte(form), time.Now())
	r, err := roundTrip(request)
	must(c.t, err)
	if r.status != http.StatusOK {
		return user{}, fmt.Errorf("AssumeRole: %d %s", r.status, r.body)
	}
	var result struct {
		Session user `xml:"AssumeRoleResult>Credentials"`
	}
	must(c.t, xml.Unmarshal(r.body, &result))
	return result.Session, nil
}

// compare fails unless a build lists the role unchanged, and the gateway gives each session and key exactly its rights.
func (a *accessData) compare(c *cluster, binary string) {
	if got := c.run(binary, nil, "role", "ls", "--json"); !bytes.Equal(got, a.roles) {
		c.t.Errorf("the roles are %s, want %s", got, a.roles)
	}
	listed := c.run(binary, nil, "access-key", "ls", "alice", "--json")
	readers := maps.Clone(a.readers)
	testwait.Until(c.t, patience, "the gateway issues a session", func() (err error) {
		readers["a session"], err = c.assumeRole(a.owner, "readers")
		return err
	})
	for name, u := range readers {
		if u.Token == "" && !bytes.Contains(listed, []byte(u.AccessKey)) {
			c.t.Errorf("%s is not listed:\n%s", name, listed)
		}
		testwait.Until(c.t, patience, name+" may read", func() error { // The gateway caches keys and roles.
			_, err := c.succeed(c.s3, u, "GET", "/shared/object", nil)
			return err
		})
		for method, target := range map[string]string{"PUT": "/shared/object", "GET": "/private/object"} {
			if r := c.send(u, method, target, nil); r.status != http.StatusForbidden {
				c.t.Errorf("%s %s with %s: status %d, want 403", method, target, name, r.status)
			}
		}
	}
	if r := c.send(a.removed, "GET", "/shared/object", nil); r.status != http.StatusForbidden {
		c.t.Errorf("a removed key gets the status %d, want 403", r.status)
	}
}
