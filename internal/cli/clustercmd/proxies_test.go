package clustercmd_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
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
		await := func(section string) (proxy string) {
			f := awaitCode(t, doctor.ProxyUnlisted)
			if !f.IsNote() || !strings.Contains(f.Remedy, "trusted_proxies under "+section) {
				t.Fatalf("the finding is %+v, want a note about %s", f, section)
			}
			return strings.Fields(f.Why)[0]
		}

		forward(c.S3URL(0))
		listed.Store(&[]string{await("[s3]")})
		check(c.Stop(0))
		check(c.Start(0))
		forward(c.S3URL(0))
		awaitEnd(t, doctor.ProxyUnlisted)

		forward(c.ConsoleURL(0))
		await("[console]")
		check(c.Stop(0))
		check(c.Start(0))
		awaitEnd(t, doctor.ProxyUnlisted)
	})
}
