package portal

import (
	"net/http"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func testServingSettings(t *testing.T, s *site) {
	const cors = "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://app.example</AllowedOrigin></CORSRule></CORSConfiguration>"
	ctx, settings := t.Context(), catalog.New(s.admin, time.Now)
	s.versioned(t, "served")
	s.versioned(t, "served-logs")
	s.addUser(t, "log-owner", "*=rw")
	check(t, settings.Store(ctx, "served", catalog.CORS, []byte(cors)))
	check(t, settings.Store(ctx, "served", catalog.Policy, []byte(readPolicy("served", "*"))))
	check(t, bucketadmin.SetWebsite(ctx, s.admin, "served", &s3xml.Website{IndexSuffix: "start.html"}))
	check(t, accesslog.Set(ctx, s.admin, "served", accesslog.Setting{TargetBucket: "served-logs"}, "log-owner"))
	check(t, throttle.Store{Session: s.admin}.Set(ctx, throttle.Subject{Kind: throttle.Bucket, Name: "served"}, throttle.Limit{Requests: 777}))

	s.addUser(t, "sam", "*=rw,admin")
	s.addUser(t, "sara", "served=r")
	s.addUser(t, "seth", "served=w")
	s.addUserWithPolicy(t, "sol", `{"Statement":{"Effect":"Allow","Action":["s3:ListBucket","s3:GetBucketCORS"],"Resource":"arn:aws:s3:::served"}}`)
	s.expireCaches()
	const public, unknown, origin, index, target, limit = `data-status="public"`, `data-status="unknown"`, "app.example", "start.html", "served-logs/", "777 per second"
	for user, want := range map[string]struct{ shown, hidden []string }{
		"sam":  {[]string{public, origin, index, target, limit}, []string{"You may not read this setting"}},
		"sara": {[]string{public, origin, index, target}, []string{limit, "log-owner", "foci apply"}},
		"seth": {[]string{unknown}, []string{origin, index, target, limit, "website serves"}},
		"sol":  {[]string{unknown, origin}, []string{index, target, limit, "website serves"}},
	} {
		b := s.browser(t).login(user)
		var page response
		testwait.Until(t, patience, "the settings for "+user, func() error { // A slow read appears as unknown.
			page = b.get("/buckets/settings?bucket=served")
			return page.contains(want.shown)
		})
		page.wantNot(want.hidden...).wantNot("Not public", "No website", "No access log", "No CORS rules")
	}
}

func testOwnPolicies(t *testing.T, s *site) {
	s.addUserWithPolicy(t, "polly", `{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::first/*"}}`)
	s.addUser(t, "rita", "first=r")
	s.browser(t).login("polly").get("/keys").want(http.StatusOK, `id="own-policies"><bdi class="name">polly<`).wantNot("<dt>Rights</dt>")
	s.browser(t).login("rita").get("/keys").want(http.StatusOK, `<dt>Rights</dt><dd class="mono">first=r<`).wantNot("own-policies")
}
