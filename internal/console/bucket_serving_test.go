package console

import (
	"html"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestBucketServingSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const (
			page    = "/buckets/settings?bucket=site"
			escaped = "&#34;&gt;&lt;script&gt;"
			policy  = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/*"}}`
			block   = "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"
		)
		c := newCluster(t, 1)
		admin := c.console(t, "*=rw,admin")
		ctx, s := t.Context(), admin.session
		settings := catalog.New(s, time.Now)
		succeed := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		succeed(admin.client.CreateBucket(ctx, "site", client.BucketOptions{}))
		succeed(admin.client.CreateBucket(ctx, "logs", client.BucketOptions{}))
		unset := []string{`data-status="private"`, "No website", "No access log", "<dd>No limit</dd>", "No CORS rules"}
		admin.await(t, page, unset...).want(t, http.StatusOK, "foci apply", "foci bucket logging", "foci limit set bucket site")

		cors := "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod>" +
			"<AllowedOrigin>origin" + html.EscapeString(bucketMarkup) + "</AllowedOrigin><MaxAgeSeconds>90</MaxAgeSeconds></CORSRule></CORSConfiguration>"
		succeed(settings.Store(ctx, "site", catalog.CORS, []byte(cors)))
		succeed(settings.Store(ctx, "site", catalog.Policy, []byte(policy)))
		succeed(bucketadmin.SetWebsite(ctx, s, "site", &s3xml.Website{IndexSuffix: "start.html", ErrorKey: "error" + bucketMarkup}))
		succeed(account.Users{Session: s}.Add(ctx, "scribe", rights.Data(), "the-secret-of-scribe"))
		succeed(accesslog.Set(ctx, s, "site", accesslog.Setting{TargetBucket: "logs", TargetPrefix: "visits/"}, "scribe"))
		succeed(throttle.Store{Session: s}.Set(ctx, throttle.Subject{Kind: throttle.Bucket, Name: "site"}, throttle.Limit{Requests: 2500, Bytes: 5 << 20}))
		set := []string{
			`data-status="public"`, "website serves", "start.html", "error" + escaped, "logs/visits/",
			"2,500 per second", "5 MiB per second", "origin" + escaped, ">PUT<", "90 seconds",
		}
		shown := admin.await(t, page, set...)
		shown.wantNot(t, bucketMarkup)
		shown.wantNot(t, unset...)

		hidden := c.console(t, "*=r").get(t, page)
		hidden.want(t, http.StatusOK, `data-status="unknown"`, "You may not read this setting")
		hidden.wantNot(t, set...)
		hidden.wantNot(t, unset...)

		succeed(settings.Store(ctx, "site", catalog.PublicAccessBlock, []byte(block)))
		succeed(bucketadmin.SetWebsite(ctx, s, "site", &s3xml.Website{RedirectAll: &s3xml.RedirectHost{HostName: "new.example", Protocol: "https"}}))
		admin.await(t, page, `data-status="private"`, `https://<bdi class="name">new.example<`)

		// A damaged record makes its own setting unknown, and leaves the rest of the page intact.
		for _, d := range []*catalog.Document{catalog.CORS, catalog.PublicAccessBlock} {
			_, err := s.Put(ctx, reserved.Name(d.Prefix, "site"), strings.NewReader("<"), 1, client.PutOptions{})
			succeed(err)
		}
		admin.await(t, page, `data-status="unknown"`, "The setting cannot be read", "logs/visits/").wantNot(t, unset...)
	})
}
