package s3

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

func TestDenyOutlastsItsRole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, provider := newDoor(t), testprovider.Start(t)
		const bucket, role = "ended-role", "arn:aws:iam::000000000000:role/ended-brief"
		ctx, roles, directory := t.Context(), account.Roles{Session: d.s.s}, d.s.cfg.Clients
		d.bucket(bucket)
		d.addRole("ended-staff", bucket+"=w")
		d.check(roles.Add(ctx, account.Role{Name: "ended-brief", MaxDuration: account.MinDuration}))
		d.register(provider, "ended", testprovider.Group("a", "ended-staff"), testprovider.Group("a", "ended-brief"))
		d.putPolicy(bucket,
			statementFor(role, denying("s3:PutObject", "ARN/denied")),
			statementFor(role, allowing("s3:GetObject", "ARN/*")),
			strings.Replace(statementFor(role, denying("s3:PutObject", "ARN/exempt")), "Principal", "NotPrincipal", 1))
		token := provider.Token(testprovider.Claims{"groups": "a"})

		login, _, err := directory.WebIdentity(ctx, token, time.Now())
		d.check(err)
		addKey := func(name string) holder {
			c, err := directory.Resolve(ctx, login.Identity, time.Now())
			d.check(err)
			pair, err := account.Users{Session: d.s.s}.AddOwnKey(ctx, c, account.KeySpec{Name: name}, account.NewSecret())
			d.check(err)
			return d.with(pair)
		}
		want := func(h holder, exempt int) {
			t.Helper()
			d.want(h.do("PUT", "/ended-role/free", "x"), 200, "")
			d.want(h.do("PUT", "/ended-role/denied", "x"), 403, "explicit deny")
			d.want(h.do("PUT", "/ended-role/exempt", "x"), exempt, "")
			d.want(h.do("GET", "/ended-role/free", ""), exempt, "")
		}
		key := addKey("early")
		want(key, 200)

		bubble.Sleep(account.MinDuration + time.Second)
		for _, h := range []holder{key, key.assume(), key.assume(roleARN("ended-staff")).assume(), addKey("late")} {
			want(h, 403)
		}
		session := d.granted(d.webIdentity(token))
		want(session, 200)
		d.check(roles.Remove(ctx, "ended-brief"))
		expireCaches()
		want(session, 403)
		want(session.assume(), 403)
	})
}
