package s3

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

var testProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("fd00::1/128")}

func TestOrigin(t *testing.T) {
	for _, c := range []struct{ peer, hops, scheme, want string }{
		{"192.0.2.9:1", "192.0.2.1", "https", "192.0.2.9 false"},
		{"192.0.2.9:1", "junk", "junk", "192.0.2.9 false"},
		{"10.0.0.1:1", "", "", "10.0.0.1 false"},
		{"10.0.0.1:1", "192.0.2.1", "HTTPS", "192.0.2.1 true"},
		{"10.0.0.1:1", "junk, 192.0.2.7, 192.0.2.1, 10.0.0.2", "https, http", "192.0.2.1 false"},
		{"10.0.0.1:1", "10.0.0.3\n192.0.2.1", "https\nhttp", "192.0.2.1 false"},
		{"10.0.0.1:1", "10.0.0.3,10.0.0.2", "", "10.0.0.3 false"},
		{"[::ffff:10.0.0.1]:1", "::ffff:192.0.2.1", "", "192.0.2.1 false"},
		{"[fd00::1%eth0]:1", "[2001:db8::1]:443", "https", "2001:db8::1 true"},
		{"10.0.0.1:1", "192.0.2.1, unknown", "", "error"},
		{"10.0.0.1:1", "192.0.2.1,", "", "error"},
		{"10.0.0.1:1", "192.0.2.1", "ftp", "error"},
	} {
		r := &http.Request{RemoteAddr: c.peer, Header: http.Header{}}
		for name, lines := range map[string]string{"X-Forwarded-For": c.hops, "X-Forwarded-Proto": c.scheme} {
			if lines != "" {
				r.Header[name] = strings.Split(lines, "\n")
			}
		}
		got := "error"
		if o, err := originOf(r, testProxies); err == nil {
			got = fmt.Sprint(o.addr, " ", o.secure)
		}
		if got != c.want {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

// FuzzOrigin checks that the headers of a client never change its origin, with or without a proxy.
func FuzzOrigin(f *testing.F) {
	f.Add("10.0.0.1, [::1]:80", "https")
	f.Add(",", "")
	f.Fuzz(func(t *testing.T, hops, scheme string) {
		for _, r := range []*http.Request{
			{RemoteAddr: "192.0.2.1:1", Header: http.Header{"X-Forwarded-For": {hops}, "X-Forwarded-Proto": {scheme}}},
			{RemoteAddr: "10.0.0.1:1", Header: http.Header{"X-Forwarded-For": {hops + ", 192.0.2.1"}, "X-Forwarded-Proto": {scheme, "http"}}},
		} {
			if o, err := originOf(r, testProxies); err != nil || o.secure || o.addr != netip.MustParseAddr("192.0.2.1") {
				t.Errorf("peer %s: %+v, %v", r.RemoteAddr, o, err)
			}
		}
	})
}

func TestPoliciesSeeTheForwardedClient(t *testing.T) {
	direct := newDoor(t)
	d := newDoorWith(t, func(c *Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} })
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
}

func TestMismatchShowsTheCanonicalRequest(t *testing.T) {
	d := newDoor(t)
	r := d.presign("GET", "/bucket/a", "")
	r.Host = "changed.by.proxy"
	d.want(d.want(d.send(r), 403, "<CanonicalRequest>GET&#xA;/bucket/a&#xA;"), 403, "host:changed.by.proxy")
}
