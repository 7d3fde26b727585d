package s3

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

const (
	siteIndex     = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"
	siteDocuments = siteIndex + "<ErrorDocument><Key>error.html</Key></ErrorDocument>"
	allowListing  = `{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"ARN"}`
)

func websiteXML(content string) string {
	return "<WebsiteConfiguration>" + content + "</WebsiteConfiguration>"
}

// testSite is a bucket with a website. Its client does not follow redirects.
type testSite struct {
	*door
	name string
}

// newTestSite creates a private bucket with a website. Each object's content is "page " and its key.
func newTestSite(t *testing.T, bucket, config string, keys ...string) testSite {
	t.Helper()
	s := testSite{newDoor(t, func(c *Config) { c.WebsiteDomain = "sites.test" }), bucket}
	s.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s.bucket(bucket)
	s.configure(config)
	for _, key := range keys {
		s.upload(key)
	}
	return s
}

func (s testSite) configure(config string) {
	s.t.Helper()
	s.want(s.do("PUT", "/"+s.name+"?website", websiteXML(config)), 200, "")
}

func (s testSite) upload(key string, headers ...string) answer {
	s.t.Helper()
	path := url.URL{Path: "/" + s.name + "/" + key}
	return s.want(s.do("PUT", path.EscapedPath(), "page "+key, headers...), 200, "")
}

func (s testSite) visit(method, target string, headers ...string) answer {
	s.t.Helper()
	r := s.request(method, target, "", headers...)
	r.Host = s.name + ".sites.test:9000"
	return s.send(r)
}

func (s testSite) wantRedirect(target string, status int, location string) {
	s.t.Helper()
	for _, method := range []string{"GET", "HEAD"} {
		if a := s.visit(method, target); a.status != status || a.header.Get("Location") != location {
			s.t.Errorf("%s %s: %d to %q, want %d to %q", method, target, a.status, a.header.Get("Location"), status, location)
		}
	}
}

func TestWebsiteDocuments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site.with.dots", siteIndex, "index.html", "docs/index.html", "error.html")
		s.putPolicy(s.name, allowPublicRead, allowListing)
		etag := s.want(s.visit("GET", "/"), 200, "page index.html").header.Get("ETag")
		s.want(s.visit("GET", "/docs/?a=%zz;b"), 200, "page docs/index.html")
		s.want(s.visit("HEAD", "/docs/"), 200, "")
		s.wantRedirect("/docs?a=b", 302, "/docs/?a=b")
		s.want(s.visit("GET", "/", "If-None-Match: "+etag), 304, "")
		s.want(s.visit("GET", "/", "If-Match: other"), 412, "PreconditionFailed")
		s.want(s.visit("GET", "/", "Range: bytes=99-"), 416, "InvalidRange")
		if a := s.visit("GET", "/", "Range: bytes=5-9"); a.status != 206 || a.body != "index" {
			t.Errorf("a range: %d %q", a.status, a.body)
		}
		s.want(s.visit("GET", "/%3Cscript%3E"), 404, "<li>Key: &lt;script&gt;</li>")
		s.want(s.visit("GET", "/%00"), 400, "InvalidURI")
		s.want(s.visit("GET", "/"+strings.Repeat("k", foci.MaxKeyLen)), 404, "NoSuchKey")

		s.configure(siteDocuments)
		s.want(s.visit("GET", "/missing", "Range: bytes=0-1", "If-None-Match: *"), 404, "page error.html")
		s.want(s.visit("HEAD", "/missing/"), 404, "")

		const cors = "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>"
		s.want(s.do("PUT", "/"+s.name+"?cors", cors), 200, "")
		for _, method := range []string{"OPTIONS", "GET"} {
			a := s.want(s.visit(method, "/", "Origin: https://a.example", "Access-Control-Request-Method: GET"), 200, "")
			if a.header.Get("Access-Control-Allow-Origin") != "*" {
				t.Errorf("%s has no CORS headers: %v", method, a.header)
			}
		}
	})
}

func TestWebsiteShowsOnlyPublicObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site-private", siteDocuments, "index.html", "error.html", "secret/index.html", "open/index.html")
		s.upload("moved", "X-Amz-Website-Redirect-Location: /hidden-target")
		hidden := func(targets ...string) {
			t.Helper()
			for _, target := range targets {
				a := s.want(s.visit("GET", target), 403, "<li>Code: AccessDenied</li>")
				if a.header.Get("Location")+a.header.Get("ETag") != "" {
					t.Errorf("%s reveals %v", target, a.header)
				}
			}
		}
		hidden("/", "/secret", "/secret/", "/moved", "/missing", "/open")
		signed := s.request("GET", "/index.html", "")
		signed.Host = s.name + ".sites.test"
		sigv4.Sign(signed, s.pair.AccessKey, s.pair.SecretKey, "UNSIGNED-PAYLOAD", time.Now())
		s.want(s.send(signed), 403, "<li>Code: AccessDenied</li>")

		s.putPolicy(s.name, strings.Replace(allowPublicRead, "ARN/*", "ARN/open/*", 1))
		hidden("/", "/secret", "/moved", "/missing")
		s.wantRedirect("/open", 302, "/open/")
		s.want(s.visit("GET", "/open/", "Authorization: nonsense"), 200, "page open/index.html")
		const block = "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"
		s.want(s.do("PUT", "/"+s.name+"?publicAccessBlock", block), 200, "")
		hidden("/open", "/open/")
		s.want(s.do("DELETE", "/"+s.name+"?publicAccessBlock", ""), 204, "")

		s.putPolicy(s.name, `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*","Condition":{"StringEquals":{"aws:Referer":"friend"}}}`)
		hidden("/")
		s.want(s.visit("GET", "/", "Referer: friend"), 200, "page index.html")

		s.want(s.do("DELETE", "/"+s.name+"?policy", ""), 204, "")
		const acls = "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>"
		s.want(s.do("PUT", "/"+s.name+"?ownershipControls", acls), 200, "")
		s.upload("error.html", "X-Amz-Acl: public-read")
		s.want(s.visit("GET", "/secret"), 403, "page error.html")
	})
}

func TestWebsiteReportsMissingPagesWithoutListing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const rule = "<RoutingRules><RoutingRule><Condition><KeyPrefixEquals>app/</KeyPrefixEquals><HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals>" +
			"</Condition><Redirect><ReplaceKeyWith>app.html</ReplaceKeyWith></Redirect></RoutingRule></RoutingRules>"
		s := newTestSite(t, "site-missing", siteIndex+rule, "error.html", "private/a")
		s.putPolicy(s.name, allowPublicRead, `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"ARN/private/*"}`)
		s.want(s.visit("GET", "/typo"), 404, "NoSuchKey")
		s.want(s.visit("HEAD", "/folder/"), 404, "")
		s.wantRedirect("/app/orders", 301, "/app.html")
		s.want(s.unsigned("/site-missing/typo"), 403, "AccessDenied")
		s.want(s.visit("GET", "/private/a"), 403, "")
		s.want(s.visit("GET", "/private/missing"), 403, "")

		s.want(s.do("PUT", "/site-missing?versioning", versioningXML("Enabled")), 200, "")
		s.want(s.do("DELETE", "/site-missing/deleted", ""), 204, "")
		if a := s.want(s.visit("GET", "/deleted"), 404, ""); a.header.Get("X-Amz-Delete-Marker")+a.header.Get("X-Amz-Version-Id") != "" {
			t.Errorf("the response reveals a deleted page: %v", a.header)
		}
		s.configure(siteDocuments)
		s.want(s.visit("GET", "/typo"), 404, "page error.html")

		// If tags make pages private, 404 for a missing page would reveal which private pages exist.
		s.putPolicy(s.name, allowPublicRead,
			`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/draft":"yes"}}}`)
		s.upload("draft", "X-Amz-Tagging: draft=yes")
		s.want(s.visit("GET", "/draft"), 403, "page error.html")
		s.want(s.visit("GET", "/typo"), 403, "page error.html")
	})
}

func TestWebsiteHostServesNothingElse(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site-only", siteIndex)
		s.putPolicy(s.name, `{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["ARN","ARN/*"]}`)
		s.want(s.do("PUT", "/site-only?versioning", versioningXML("Enabled")), 200, "")
		old := s.want(s.do("PUT", "/site-only/index.html", "old"), 200, "").header.Get("X-Amz-Version-Id")
		s.upload("index.html")
		for _, query := range []string{"versionId=" + old, "list-type=2", "acl", "partNumber=9", "Action=GetCallerIdentity&Version=2011-06-15"} {
			s.want(s.visit("GET", "/?"+query), 200, "page index.html")
		}
		for _, method := range []string{"PUT", "POST", "DELETE"} {
			s.want(s.visit(method, "/index.html"), 405, "MethodNotAllowed")
		}
		for host, want := range map[string]string{
			"Site-Only.SITES.test.:80": "<li>Key: site-only/index.html</li>",
			"sites.test":               "NoSuchWebsiteConfiguration",
			"foci.s3.sites.test":       "NoSuchWebsiteConfiguration",
			"site-absent.sites.test":   "NoSuchWebsiteConfiguration",
			"site-only.s3.test":        "<Code>NoSuchKey</Code>",
		} {
			r := s.request("GET", "/site-only/index.html", "")
			r.Host = host
			s.want(s.send(r), 404, want)
		}
		s.want(s.do("DELETE", "/site-only/index.html", ""), 204, "")
		s.want(s.visit("GET", "/"), 404, "NoSuchKey")
	})
}

func TestWebsiteWithItsOwnHost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site-own", siteIndex, "index.html")
		s.putPolicy(s.name, allowPublicRead)
		d := s.another(func(c *Config) { c.WebsiteHosts = map[string]string{"www.example.org": s.name} })
		visit := func(method, host string) answer {
			r := d.request(method, "/", "")
			r.Host = host
			return d.send(r)
		}
		d.want(visit("GET", "www.example.org"), 200, "page index.html")
		d.want(visit("GET", "WWW.example.org.:9000"), 200, "page index.html")
		d.want(visit("POST", "www.example.org"), 405, "<li>Code: MethodNotAllowed</li>")
		for _, host := range []string{"example.org", "site-own.www.example.org", s.name} {
			d.want(visit("GET", host), 403, "<Code>AccessDenied</Code>")
		}
	})
}

func TestWebsiteRedirects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site-redirects", siteIndex, "/other.example/index.html", `\other.example/index.html`, "a\r\nb: c/index.html", "app/kept")
		s.putPolicy(s.name, allowPublicRead, allowListing)
		s.upload("moved/index.html", "X-Amz-Website-Redirect-Location: https://example.org/new")
		s.check(bucketadmin.SetWebsite(t.Context(), s.s.s, s.name, &s3xml.Website{IndexSuffix: "index.html", Rules: []s3xml.RoutingRule{
			{KeyPrefix: "app/", ErrorCode: 404, ReplacePrefix: new("#!/"), RedirectCode: 302},
			{KeyPrefix: "old/", ReplacePrefix: new("")},
			{KeyPrefix: "old/shadowed", ReplaceKey: new("never")},
			{KeyPrefix: "gone", ReplaceKey: new("a b.html"), RedirectHost: s3xml.RedirectHost{HostName: "example.org"}, RedirectCode: 307},
			{KeyPrefix: "secure", RedirectHost: s3xml.RedirectHost{Protocol: "https"}},
		}}))
		s.s.catalog.ForgetBucket(s.name)
		s.wantRedirect("/moved/", 301, "https://example.org/new")
		s.want(s.unsigned("/site-redirects/moved/index.html"), 200, "page moved")
		s.wantRedirect("/app/a%23b?c", 302, "/#!/a%23b")
		s.want(s.visit("GET", "/app/kept"), 200, "page app/kept")
		s.wantRedirect("/old/shadowed?a=b", 301, "/shadowed?a=b")
		s.wantRedirect("/gone/x", 307, "http://example.org/a%20b.html")
		s.wantRedirect("/secure/x", 301, "https://site-redirects.sites.test/secure/x")

		// A path cannot choose another host or add a header.
		s.wantRedirect("//other.example", 302, "/%2Fother.example/")
		s.want(s.visit("GET", "/%2Fother.example/"), 200, "page /other.example/index.html")
		s.wantRedirect("/%5Cother.example", 302, "/%5Cother.example/")
		s.wantRedirect("/a%0D%0Ab:%20c", 302, "/a%0D%0Ab%3A%20c/")
		s.wantRedirect("/old//other.example", 301, "/%2Fother.example")
		s.wantRedirect("/old/%09/other.example", 301, "/%09/other.example")

		s.want(s.do("DELETE", "/"+s.name+"?policy", ""), 204, "")
		s.configure("<RedirectAllRequestsTo><HostName>example.org</HostName><Protocol>https</Protocol></RedirectAllRequestsTo>")
		s.wantRedirect("/", 301, "https://example.org/")
		s.wantRedirect("/@a/b%2Fc?d", 301, "https://example.org/@a/b%2Fc?d")
		s.putPolicy(s.name, strings.Replace(allowPublicRead, "Allow", "Deny", 1))
		s.wantRedirect("/", 403, "")
	})
}

func TestWebsiteConfiguration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site-config", siteDocuments)
		const path = "/site-config?website"
		s.want(s.do("PUT", path, websiteXML(siteIndex+"<Other/>")), 400, "MalformedXML")
		s.want(s.do("GET", path, ""), 200, siteDocuments)
		want := &s3xml.Website{IndexSuffix: "index.html", ErrorKey: "error.html"}
		for _, suffix := range []string{"", "a/b", "a\x01"} {
			if err := bucketadmin.CheckWebsite(&s3xml.Website{IndexSuffix: suffix}); foci.KindOf(err) != foci.Invalid {
				t.Errorf("the suffix %q: got %v", suffix, err)
			}
		}
		if err := bucketadmin.SetWebsite(t.Context(), s.s.s, "site-absent", want); foci.KindOf(err) != foci.NotFound {
			t.Errorf("a missing bucket: got %v", err)
		}
		for _, remove := range []func(){
			func() { s.want(s.do("DELETE", path, ""), 204, "") },
			func() {
				s.want(s.do("DELETE", "/site-config", ""), 204, "")
				s.bucket(s.name)
			},
			func() { // Release 0.5.0 replaces only the marker when it removes and creates the bucket.
				_, err := s.s.s.Remove(t.Context(), reserved.Name(reserved.Marker, s.name))
				s.check(err)
				s.plant(reserved.Marker+s.name, "")
			},
		} {
			s.configure(siteIndex)
			remove()
			s.want(s.do("GET", path, ""), 404, "NoSuchWebsiteConfiguration")
			s.want(s.visit("GET", "/"), 404, "NoSuchWebsiteConfiguration")
		}
	})
}

func TestLeftoverWebsiteFromAFastClockIsIgnored(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "site-skewed", siteIndex)
		marker := reserved.Name(reserved.Marker, s.name)
		removed, err := s.s.s.Remove(t.Context(), marker) // Release 0.5.0 leaves the website behind.
		s.check(err)
		old, err := s.s.s.Stat(t.Context(), reserved.Name(reserved.Website, s.name))
		s.check(err)
		s.check(s.cluster.StoreAt(t.Context(), marker, record.OpPut, removed.Next(), ""))
		text := websiteXML(siteIndex) // The record gets a later timestamp than the new marker, and still names the old marker.
		_, err = s.s.s.Put(t.Context(), reserved.Name(reserved.Website, s.name), strings.NewReader(text), int64(len(text)), client.PutOptions{Meta: client.Meta(old.Meta)})
		s.check(err)
		s.want(s.do("GET", "/site-skewed?website", ""), 404, "NoSuchWebsiteConfiguration")
	})
}
