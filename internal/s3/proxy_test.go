package s3

import (
	"net/netip"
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

func TestMismatchShowsTheCanonicalRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		r := d.presign("GET", "/bucket/a", "")
		r.Host = "changed.by.proxy"
		d.want(d.want(d.send(r), 403, "<CanonicalRequest>GET&#xA;/bucket/a&#xA;"), 403, "host:changed.by.proxy")
	})
}
