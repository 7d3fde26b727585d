package request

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
		{"192.0.2.9:1", "192.0.2.1", "https", "192.0.2.9 false hidden"},
		{"192.0.2.9:1", "junk", "junk", "192.0.2.9 false hidden"},
		{"192.0.2.9:1", "", "", "192.0.2.9 false"},
		{"10.0.0.1:1", "", "https", "10.0.0.1 true hidden"},
		{"10.0.0.1:1", "", "", "10.0.0.1 false"},
		{"10.0.0.1:1", "192.0.2.1", "HTTPS", "192.0.2.1 true"},
		{"10.0.0.1:1", "junk, 192.0.2.7, 192.0.2.1, 10.0.0.2", "https, http", "192.0.2.1 false hidden"},
		{"10.0.0.1:1", "10.0.0.3\n192.0.2.1", "https\nhttp", "192.0.2.1 false hidden"},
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
			got = fmt.Sprint(o.addr, " ", o.Secure)
			if o.isHidden {
				got += " hidden"
			}
		}
		if got != c.want {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

// FuzzOrigin checks that the headers of a client can only hide its address, with or without a proxy.
func FuzzOrigin(f *testing.F) {
	f.Add("10.0.0.1, [::1]:80", "https")
	f.Add(",", "")
	f.Fuzz(func(t *testing.T, hops, scheme string) {
		for _, r := range []*http.Request{
			{RemoteAddr: "192.0.2.1:1", Header: http.Header{"X-Forwarded-For": {hops}, "X-Forwarded-Proto": {scheme}}},
			{RemoteAddr: "10.0.0.1:1", Header: http.Header{"X-Forwarded-For": {hops + ", 192.0.2.1"}, "X-Forwarded-Proto": {scheme, "http"}}},
		} {
			if o, err := originOf(r, testProxies); err != nil || o.Secure || !o.isHidden || o.addr != netip.MustParseAddr("192.0.2.1") {
				t.Errorf("peer %s: %+v, %v", r.RemoteAddr, o, err)
			}
		}
	})
}
