package s3

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestPoliciesSeeTheForwardedClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		direct := newDoor(t)
		d := direct.another(func(c *Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} })
		d.bucket("proxied")
		d.want(d.do("PUT", "/proxied/a", "content"), 200, "")
		d.want(d.do("PUT", "/proxied?policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::proxied/*",`+
			`"Condition":{"Bool":{"aws:SecureTransport":"true"},"IpAddress":{"aws:SourceIp":"192.0.2.1"}}}]}`), 204, "")
		get := func(d *door, hops, scheme string) answer {
			return d.send(d.request("GET", "/proxied/a", "", "X-Forwarded-For: "+hops, "X-Forwarded-Proto: "+scheme))
		}
		d.want(get(d, "192.0.2.1", "https"), 200, "content")
		d.want(get(d, "192.0.2.1", "http"), 403, "AccessDenied")
		d.want(get(d, "192.0.2.1, 192.0.2.2", "https"), 403, "AccessDenied")
		d.want(get(d, "unknown", "https"), 400, "X-Forwarded-For")
		d.want(get(direct, "192.0.2.1", "https"), 403, "AccessDenied")
	})
}

func TestUnlistedProxyHidesTheAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const (
			path, visitor = "/lan/index.html", "X-Forwarded-For: 203.0.113.9"
			private       = `{"aws:SourceIp":["127.0.0.0/8","10.0.0.0/8"]}`
			elsewhere     = `{"aws:SourceIp":"198.51.100.0/24"}`
			read          = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::lan/*"}`
			deny          = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::lan/*"}`
		)
		s := newTestSite(t, "lan", siteIndex, "index.html")
		setPolicy := func(statements string) {
			s.want(s.do("PUT", "/lan?policy", `{"Version":"2012-10-17","Statement":[`+statements+`]}`), 204, "")
		}
		get := func(d *door, headers ...string) answer { return d.send(d.request("GET", path, "", headers...)) }
		for _, statements := range []string{
			onlyIf(read, `"NotIpAddress":`+elsewhere),
			onlyIf(read, `"IpAddressIfExists":`+private),
			onlyIf(read, `"StringNotEquals":{"aws:Referer":"${aws:SourceIp}"}`),
			read + "," + onlyIf(deny, `"IpAddress":`+elsewhere),
			read + "," + onlyIf(deny, `"NotIpAddress":`+private),
			read + "," + strings.Replace(deny, "lan/*", "lan/${aws:SourceIp}", 1),
			onlyIf(read, `"IpAddress":`+private),
		} {
			setPolicy(statements)
			s.want(get(s.door), 200, "page")
			for name, a := range map[string]answer{"S3": get(s.door, visitor), "the website": s.visit("GET", "/", visitor)} {
				if a.status != 403 || !strings.Contains(a.body, "trusted_proxies") {
					t.Errorf("%s with %s: status %d, %s", name, statements, a.status, a.body)
				}
			}
		}
		for _, header := range []string{
			"Forwarded: for=203.0.113.9", "X-Real-IP: 203.0.113.9", "X-Forwarded-Proto: https", "X-Client-IP: 203.0.113.9",
			"X-Forwarded-Port: 443", "Fastly-Client-IP: 203.0.113.9",
		} {
			s.want(get(s.door, header), 403, "trusted_proxies")
		}

		// A listed proxy reports an unlisted proxy, or reports no address.
		listed := s.another(func(c *Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} })
		s.want(get(listed, "X-Forwarded-For: 10.0.0.7"), 200, "page")
		s.want(get(listed, visitor+", 10.0.0.7"), 403, "trusted_proxies")
		s.want(get(listed, "X-Real-IP: 203.0.113.9"), 403, "trusted_proxies")

		// Decisions that do not need the address stay the same, but the policies of users and sessions may need it.
		setPolicy(strings.Replace(read, "lan/*", "lan/index.html", 1))
		s.want(get(s.door, visitor), 200, "page")
		s.upload("secret")
		if a := s.visit("GET", "/secret", visitor); a.status != 403 || strings.Contains(a.body, "trusted_proxies") {
			t.Errorf("an ordinary denial: status %d, %s", a.status, a.body)
		}
		fromLAN := onlyIf(allowing("s3:GetObject", "arn:aws:s3:::lan/*"), `"IpAddress":`+private)
		session := s.addUser("roaming", "lan=r").assume(`Policy={"Version":"2012-10-17","Statement":[` + fromLAN + `]}`)
		for _, h := range []holder{session, s.addPolicyUser("resident", "", "lan", fromLAN)} {
			h.want(h.do("GET", "/lan/secret", ""), 200, "page")
			h.want(h.do("GET", "/lan/secret", "", visitor), 403, "trusted_proxies")
		}
	})
}

func TestMismatchShowsTheCanonicalRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		r := d.presign("GET", "/bucket/a", "")
		r.Host = "changed.by.proxy"
		d.want(d.want(d.send(r), 403, "<CanonicalRequest>GET&#xA;/bucket/a&#xA;"), 403, "host:changed.by.proxy")
	})
}
