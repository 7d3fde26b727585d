package clustercmd_test

import (
	"net/http"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func TestUnlistedProxyAsAdvised(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var listed atomic.Pointer[[]string]
		listed.Store(new([]string))
		c := testserver.Start(t, testserver.Config{Settings: func(_ int, n *settings.Node) {
			n.S3.TrustedProxies = *listed.Load()
		}})
		clitest.Setenv(t, "FOCI_REMOTE", c.Addrs[0])
		clitest.Setenv(t, "FOCI_CREDENTIAL", c.Credential())
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		forward := func(url string) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
			check(err)
			r.Header.Set("X-Forwarded-For", "203.0.113.9")
			transport := c.Transport()
			transport.TLSClientConfig.InsecureSkipVerify = true // The console's certificate is self-signed.
			defer transport.CloseIdleConnections()
			response, err := transport.RoundTrip(r)
			check(err)
			check(response.Body.Close())
		}
		note := regexp.MustCompile(`note: proxy: .* if (\S+) is your proxy.* trusted_proxies under (\S+)`)
		// wantNote returns the proxy that foci doctor names for a section. The empty section stands for no note.
		wantNote := func(section string) (proxy string) {
			t.Helper()
			_, _, notes := clitest.Run(t, "doctor")
			match := append(note.FindStringSubmatch(notes), "", "", "")
			if match[2] != section {
				t.Fatalf("foci doctor notes %s, want a proxy of %q", notes, section)
			}
			return match[1]
		}

		forward(c.S3URL(0))
		listed.Store(&[]string{wantNote("[s3]")})
		check(c.Stop(0))
		check(c.Start(0))
		forward(c.S3URL(0))
		wantNote("")
		forward(c.ConsoleURL(0))
		wantNote("[console]")
	})
}
