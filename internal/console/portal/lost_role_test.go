package portal

import (
	"net/http"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

func TestLostRoleEndsWithItsLoginBelowLevel4(t *testing.T) {
	t.Parallel()
	s, p := newSite(t, 1, feature.Recovery, nil), testprovider.Start(t)
	for _, name := range []string{"design", "sales"} {
		check(t, account.Roles{Session: s.admin}.Add(t.Context(), account.Role{Name: name, Rights: name + "-files=rw", MaxDuration: 30 * 24 * time.Hour}))
		s.put(t, name+"-files", "a", "a")
	}
	p.Register(t, s.admin, "corp", testprovider.Group("design", "design"), testprovider.Group("sales", "sales"))
	s.expireCaches()
	earlier := s.browser(t).loginAt(p, "corp", "ann", "design", "sales")
	s.browser(t).loginAt(p, "corp", "ann", "design")
	s.expireCaches()

	created := earlier.post("/keys", "name", "laptop").want(http.StatusOK)
	access, secret := created.find(`id="access-key">([^<]+)`), created.find(`id="secret-key"[^>]*>([^<]+)`)
	s.browser(t).loginWith(access, secret)
	long := earlier.post("/keys", "name", "long", "expires", "20d")
	link := earlier.post("/buckets/share?bucket=sales-files&key=a", "expires", "12h", "endpoint", "https://s3.example")
	form := earlier.get("/keys")

	s.ahead.Add(int64(time.Hour))
	earlier.wantNoSession()
	s.browser(t).tryLogin(access, secret).want(http.StatusUnauthorized)
	long.want(http.StatusBadRequest, "cannot outlive this login").wantNot("foci upgrade finalize")
	form.want(http.StatusOK, "This login ends at")
	if seconds := link.find(`X-Amz-Expires=(\d+)`); must(time.ParseDuration(seconds+"s")) > time.Hour {
		t.Errorf("the link lasts %s seconds, which is longer than its login", seconds)
	}
}
