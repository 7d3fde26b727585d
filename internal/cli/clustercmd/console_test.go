package clustercmd_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/clustercmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// runConsole runs foci console at a free port, and returns its link. stop interrupts the command, and
// checks its exit status.
func runConsole(t *testing.T, args ...string) (link string, stop func()) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	output, stdout := io.Pipe()
	status, a := make(chan int, 1), clitest.App(t, stdout, t.Output())
	go func() {
		defer stdout.Close()
		status <- cli.Run(ctx, a, append([]string{"console", "--json", "--listen", "127.0.0.1:0"}, args...))
	}()
	stop = sync.OnceFunc(func() {
		interrupt()
		if got := testwait.Receive(t, time.Minute, "the exit", status); got != command.StatusDone {
			t.Errorf("exit status %d", got)
		}
	})
	t.Cleanup(stop)
	var ready clustercmd.ConsoleEvent
	if err := json.NewDecoder(output).Decode(&ready); err != nil || ready.Event != "ready" {
		t.Fatal(ready, err)
	}
	return ready.URL, stop
}

// newBrowser returns an HTTP client that keeps cookies.
func newBrowser(t *testing.T, trust *tls.Config) *http.Client {
	jar, _ := cookiejar.New(nil) // It never fails without options.
	transport := bubble.Transport(t)
	transport.DisableKeepAlives, transport.TLSClientConfig = true, trust
	return &http.Client{Jar: jar, Transport: transport}
}

// awaitOverview opens the link until the overview contains text.
func awaitOverview(t *testing.T, link string, trust *tls.Config, text string) {
	t.Helper()
	browser := newBrowser(t, trust)
	testwait.True(t, time.Minute, "an overview with "+text, func() bool {
		resp, err := browser.Get(link)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		page, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(page), text)
	})
}

func TestConsoleCommand(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 2)
		if err := c.Stop(0); err != nil {
			t.Fatal(err)
		}
		link, stop := runConsole(t, "-R", c.Addrs[0], "-R", c.Addrs[1])
		awaitOverview(t, link, nil, "1 of 2 nodes up")
		// Browsers open connections ahead of time. The shutdown waits for such a connection, but not forever.
		parsed, _ := url.Parse(link)
		unused, err := bubble.Net(t).Dial(t.Context(), "tcp", parsed.Host)
		if err != nil {
			t.Fatal(err)
		}
		defer unused.Close()
		stop()
	})
}

func TestConsoleWithTLSFiles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1)
		cert, key := filepath.Join(t.TempDir(), "console.pem"), filepath.Join(t.TempDir(), "console.key")
		trust := clitest.WriteLoopbackKeyPair(t, cert, key)
		if status, _, stderr := clitest.Run(t, "console", "--tls-cert", key, "--tls-key", cert); status == command.StatusDone || !strings.Contains(stderr, key) {
			t.Errorf("swapped files: status %d: %s", status, stderr)
		}
		link, _ := runConsole(t, "-R", c.Addrs[0], "--tls-cert", cert, "--tls-key", key)
		if !strings.HasPrefix(link, "https://127.0.0.1:") {
			t.Fatalf("the link is %s", link)
		}
		awaitOverview(t, link, trust, "1 disk in service")
	})
}

func TestConsoleOnATakenPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1)
		addr := bubble.Listen(t).Addr().String()
		if status, _, stderr := clitest.Run(t, "console", "--listen", addr); status != command.StatusFailed || !strings.Contains(stderr, addr) {
			t.Errorf("an explicit address that is taken: status %d: %s", status, stderr)
		}
		s, err := clustercmd.StartConsole(console.Config{Client: c.Client(), Listen: addr}, "", true)
		if err != nil {
			t.Fatalf("a default address that is taken: %v", err)
		}
		if err := s.Close(); err != nil || strings.Contains(s.URL(), addr+"/") {
			t.Error(s.URL(), err)
		}
	})
}

func TestConsoleUsage(t *testing.T) {
	for args, want := range map[string]string{
		"console --listen 0.0.0.0:0":      "needs TLS",
		"console --listen 9001":           "want host:port",
		"console --tls-cert a.pem":        "must be given together",
		"console --listen 127.0.0.1:90o1": "want host:port",
	} {
		if status, _, stderr := clitest.Run(t, strings.Fields(args)...); status != command.StatusUsage || !strings.Contains(stderr, want) {
			t.Errorf("foci %s: status %d: %s", args, status, stderr)
		}
	}
}
