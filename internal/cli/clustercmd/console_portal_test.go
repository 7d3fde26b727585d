package clustercmd_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// servePortal runs foci serve with the files in dir, and with further lines in the table [console]. It returns the
// console's address.
func servePortal(t *testing.T, dir, lines string) (addr string, stop func()) {
	t.Helper()
	return serveWith(t, "--config", writePortalConfig(t, dir, lines))
}

func writePortalConfig(t *testing.T, dir, lines string) (path string) {
	t.Helper()
	config := filepath.Join(dir, "foci.toml")
	clitest.WriteFile(t, config, []byte("name = 'a'\nkey = 'cluster.key'\ndir = '.'\n[console]\nlisten = '127.0.0.1:0'\n"+lines))
	return config
}

// serveWith runs foci serve with the given flags. It returns the console's address, if there is a console.
func serveWith(t *testing.T, flags ...string) (addr string, stop func()) {
	t.Helper()
	return serveReloading(t, nil, flags...)
}

// serveReloading is like serveWith. The server takes each value from hangups as a SIGHUP.
func serveReloading(t *testing.T, hangups chan os.Signal, flags ...string) (addr string, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	output, stdout := io.Pipe()
	a := clitest.App(t, stdout, t.Output())
	a.Hangups = hangups
	var running sync.WaitGroup
	running.Go(func() {
		defer stdout.Close()
		cli.Run(ctx, a, append([]string{"serve", "--json"}, flags...))
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	var ready struct{ Console string }
	if err := json.NewDecoder(output).Decode(&ready); err != nil {
		t.Fatal("the node did not start:", err)
	}
	running.Go(func() { _, _ = io.Copy(io.Discard, output) })
	return ready.Console, stop
}

func presentedCertificate(t *testing.T, addr string) []byte {
	t.Helper()
	plain, err := bubble.Net(t).Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	conn := tls.Client(plain, &tls.Config{InsecureSkipVerify: true})
	defer conn.Close()
	if err := conn.Handshake(); err != nil {
		t.Fatal(err)
	}
	return conn.ConnectionState().PeerCertificates[0].Raw
}

func TestServeConsole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, node := t.TempDir(), testports.Addr(t)
		file := func(name string) string { return filepath.Join(dir, name) }
		clitest.WriteFile(t, file("nodes.toml"), fmt.Appendf(nil, "cluster = 'foci'\n[[node]]\nname = 'a'\naddr = ['%s:2-0']\n[[node.backend]]\ngroup = 1\n", node))
		clitest.WriteFile(t, file("secret"), []byte("the-secret"))
		clitest.MustRun(t, "init", "--nodes", file("nodes.toml"), "--out", file("layout.json"))
		addr, stop := servePortal(t, dir, "self_signed = true")
		clitest.MustRun(t, "user", "add", "root", "--rights", "*=rw,admin", "--secret", file("secret"), "-R", node, "--credential", file("admin.credential"))
		for _, scheme := range []string{"http", "https"} {
			browser := newBrowser(t, &tls.Config{InsecureSkipVerify: true})
			resp, err := browser.PostForm(scheme+"://"+addr+"/login", url.Values{"access_key": {"root"}, "secret_key": {"the-secret"}})
			if err != nil {
				t.Fatal(err)
			}
			page, err := io.ReadAll(resp.Body)
			if _ = resp.Body.Close(); err != nil || !strings.Contains(string(page), "<h1>Overview</h1>") {
				t.Fatalf("%s: %v:\n%s", scheme, err, page)
			}
		}
		selfSigned := presentedCertificate(t, addr)
		stop()

		if addr, stop = servePortal(t, dir, "self_signed = true"); !bytes.Equal(presentedCertificate(t, addr), selfSigned) {
			t.Error("a restart has replaced the self-signed certificate")
		}
		stop()

		clitest.WriteLoopbackKeyPair(t, file("console.pem"), file("console.key"))
		addr, _ = servePortal(t, dir, "cert = 'console.pem'\nkey = 'console.key'")
		if bytes.Equal(presentedCertificate(t, addr), selfSigned) {
			t.Fatal("the configured certificate is not used")
		}
		for _, path := range []string{file("console.pem"), file("console.key")} {
			clitest.WriteFile(t, path, clitest.ReadFile(t, file("console-self-signed.pem")))
		}
		testwait.True(t, 2*time.Minute, "the replaced certificate", func() bool { return bytes.Equal(presentedCertificate(t, addr), selfSigned) })
	})
}
