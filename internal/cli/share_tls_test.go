package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
)

// TestShareWithASeparateCAOverHTTPS uses a node whose gateway serves HTTPS, and whose clients have
// certificates from a separate authority.
func TestShareWithASeparateCAOverHTTPS(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := testports.Addr(t)
		c := newSharingCluster(t, "a")
		c.write("nodes.toml", fmt.Sprintf("cluster = 'foci'\n[[node]]\nname = 'a'\naddr = ['%s:2-0']\n[[node.backend]]\ngroup = 1\n", addr))
		clitest.MustRun(t, "init", "--nodes", c.path("nodes.toml"), "--out", c.path("a/layout.json"), "--tls")
		clitest.Setenv(t, "FOCI_REMOTE", addr)
		clitest.Setenv(t, "FOCI_CREDENTIAL", c.path("a/admin.credential"))

		transport := bubble.Transport(t)
		transport.TLSClientConfig = clitest.WriteLoopbackKeyPair(t, c.path("a/s3.pem"), c.path("a/s3.key"))
		browser := &http.Client{Transport: transport}
		download := func(url string) string {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
			c.check(err)
			r.Close = true
			res, err := browser.Do(r)
			c.check(err)
			defer res.Body.Close()
			body, err := io.ReadAll(res.Body)
			c.check(err)
			return string(body)
		}
		config := "name = 'a'\ndir = '.'\n[tls]\ncert = 'node-a.pem'\nkey = 'node-a.key'\nca = 'ca.pem'\n" +
			fmt.Sprintf("[s3]\nlisten = %q\ncert = 's3.pem'\nkey = 's3.key'\n", c.s3["a"])

		c.write("a/foci.toml", config)
		c.start("a")
		c.put("docs/a", "hello")
		if link := c.share("docs/a"); !strings.Contains(fmt.Sprint(link.Warnings), "no cluster key") {
			t.Errorf("without a cluster key, the warnings are %q", link.Warnings)
		}
		c.stops["a"]()

		c.write("a/foci.toml", "key = 'cluster.key'\n"+config)
		c.start("a")
		link := c.share("docs/a")
		if !strings.HasPrefix(link.URL, "https://"+c.s3["a"]+"/docs/a?") || strings.Contains(fmt.Sprint(link.Warnings), "no cluster key") {
			t.Errorf("the link is %+v", link)
		}
		if body := download(link.URL); body != "hello" {
			t.Errorf("the download is %q", body)
		}
		c.write("a/deny", "name client/admin\n")
		c.await("the gateway refuses the link", func() bool { return strings.Contains(download(link.URL), "has been revoked") })
	})
}
