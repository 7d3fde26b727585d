package cli

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestConsoleCommand(t *testing.T) {
	c := startNodes(t, 2, nil)
	if err := c.Stop(0); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	output, stdout := io.Pipe()
	status := make(chan int, 1)
	go func() {
		defer stdout.Close()
		status <- run(ctx, &app{stdout: stdout, stderr: t.Output()}, []string{"console", "--json", "--listen", "127.0.0.1:0", "-R", c.Addrs[0], "-R", c.Addrs[1]})
	}()
	var ready consoleEvent
	if err := json.NewDecoder(output).Decode(&ready); err != nil || ready.Event != "ready" {
		t.Fatal(ready, err)
	}
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	testwait.True(t, time.Minute, "the overview with a node down", func() bool {
		resp, err := browser.Get(ready.URL)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		page, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(page), "1 of 2 nodes up")
	})
	// Browsers open connections ahead of time. The shutdown waits for such a connection, but not forever.
	link, _ := url.Parse(ready.URL)
	unused, err := net.Dial("tcp", link.Host)
	if err != nil {
		t.Fatal(err)
	}
	defer unused.Close()
	interrupt()
	if got := testwait.Receive(t, time.Minute, "the exit", status); got != statusDone {
		t.Errorf("exit status %d", got)
	}
}

func TestConsoleOnATakenPort(t *testing.T) {
	c := startNodes(t, 1, nil)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	if status, _, stderr := fociCommand(t, "console", "--listen", addr); status != statusFailed || !strings.Contains(stderr, addr) {
		t.Errorf("an explicit address that is taken: status %d: %s", status, stderr)
	}
	cl, err := client.Dial(t.Context(), client.Config{Remotes: c.Addrs})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	s, err := startConsole(console.Config{Client: cl, Listen: addr}, "", true)
	if err != nil {
		t.Fatalf("a default address that is taken: %v", err)
	}
	if err := s.Close(); err != nil || strings.Contains(s.URL(), addr+"/") {
		t.Error(s.URL(), err)
	}
}

func TestConsoleUsage(t *testing.T) {
	withoutContexts(t)
	for args, want := range map[string]string{
		"console --listen 0.0.0.0:0": "needs TLS",
		"console --listen 9001":      "want host:port",
		"console --tls-cert a.pem":   "must be given together",
	} {
		if status, _, stderr := fociCommand(t, strings.Fields(args)...); status != statusUsage || !strings.Contains(stderr, want) {
			t.Errorf("foci %s: status %d: %s", args, status, stderr)
		}
	}
}
