package server_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// get returns the status and the body of a response, or the error.
func get(tr *http.Transport, url string) string {
	defer tr.CloseIdleConnections() // The next request needs a new handshake.
	r, err := (&http.Client{Transport: tr}).Get(url)
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	return fmt.Sprint(r.StatusCode, " ", string(body))
}

const (
	// served is in the response of a gateway that has processed an anonymous request.
	served       = "<Code>AccessDenied</Code>"
	refusesPlain = "<Code>InvalidRequest</Code><Message>This port serves HTTPS"
)

func wantResponse(t *testing.T, tr *http.Transport, url, want string) {
	t.Helper()
	if got := get(tr, url); !strings.Contains(got, want) {
		t.Errorf("%s: got %.300s, want %s", url, got, want)
	}
}

func plainURL(c *testserver.Cluster, i int) string {
	return strings.Replace(c.S3URL(i), "https:", "http:", 1)
}

// reinstall restarts a machine with only its disks and the cluster key, which it saves in the file at keyPath.
func reinstall(s site, c *testserver.Cluster, i int, keyPath *string) {
	s.t.Helper()
	s.must(c.Stop(i))
	*keyPath = s.path("saved.key")
	s.must(os.Rename(filepath.Join(c.Dir(i), credential.KeyFile), *keyPath))
	s.must(os.RemoveAll(c.Dir(i)))
	s.must(c.Start(i))
}

func TestHTTPSByDefault(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := site{t, t.TempDir()}
		c := testserver.Start(t, testserver.Config{})
		first := c.Transport()
		s.must(c.S3(0).MakeBucket(t.Context(), "docs", minio.MakeBucketOptions{}))
		wantResponse(t, first, plainURL(c, 0), refusesPlain)

		// The file of the first machine covers the address of a later machine, but not its name.
		c.Add(testserver.DiskSize)
		byName := func(i int) string {
			host, _, _ := net.SplitHostPort(c.Addrs[i])
			bubble.Host(t).AddName(testserver.Name(i), host)
			return "https://" + testserver.Name(i) + ":9000"
		}
		wantResponse(t, first, byName(0), served)
		wantResponse(t, first, c.S3URL(1), served)
		wantResponse(t, first, plainURL(c, 1), refusesPlain)
		wantResponse(t, first, byName(1), "not permitted")
		c.Settle()
		bubble.Sleep(2 * time.Second)
		wantResponse(t, c.Transport(), byName(1), served)

		// A gateway needs no quorum for its certificate.
		s.must(c.Stop(0))
		s.must(c.Stop(1))
		s.must(c.Start(0))
		wantResponse(t, first, c.S3URL(0), served)
	})
}

func TestAuthoritySurvivesRotationAndReinstallation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, keyPath := site{t, t.TempDir()}, ""
		c := testserver.Start(t, testserver.Config{Settings: func(_ int, n *settings.Node) { n.Key = keyPath }})
		first := c.Transport()
		trusted, err := os.ReadFile(c.S3CA())
		s.must(err)
		path := filepath.Join(c.Dir(0), credential.KeyFile)
		old, err := auth.LoadKey(files.OS(), path)
		s.must(err)
		next, err := auth.NewKey(rand.Reader)
		s.must(err)
		s.must(files.OS().WriteSecret(path, auth.KeysText(next, old)))
		bubble.Sleep(3 * time.Second)
		s.must(files.OS().WriteSecret(path, auth.KeysText(next)))
		bubble.Sleep(3 * time.Second)
		if copies := c.Nodes[0].Layout().Gateways.Authority.Keys; len(copies) != 1 {
			t.Errorf("%d cluster keys can decrypt the authority, want only the new key", len(copies))
		}
		reinstall(s, c, 0, &keyPath)
		wantResponse(t, first, c.S3URL(0), served)
		if now, err := os.ReadFile(c.S3CA()); err != nil || !bytes.Equal(now, trusted) {
			t.Errorf("the file for clients has changed (%v)", err)
		}

		// The server stops before it has noticed the last step of a quick rotation.
		s.must(files.OS().WriteSecret(path, auth.KeysText(old)))
		s.must(c.Stop(0))
		l, err := identity.LoadLayout(vfs.OS(), c.Dir(0), identity.LayoutFile)
		s.must(err)
		sealing, err := auth.FixedKeys(old).SealingKeys(time.Now())
		s.must(err)
		_, err = s3ca.Open(l.Gateways.Authority, sealing, nil)
		s.must(err)
	})
}

func TestPlainHTTPStaysOnItsNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := site{t, t.TempDir()}
		var first atomic.Pointer[settings.S3] // first holds the flags of machine 0. The other machines have no flags.
		first.Store(new(settings.S3))
		c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(2, 1), Settings: func(i int, n *settings.Node) {
			if i == 0 {
				n.S3 = *first.Load()
			}
		}})
		restart := func(i int) {
			c.Settle()
			s.must(c.Stop(i))
			s.must(c.Start(i))
			bubble.Sleep(5 * time.Second)
		}
		for _, step := range []struct {
			flags settings.S3
			want  string // want is machine 0's response to plain HTTP from the network.
		}{
			{settings.S3{Listen: "127.0.0.1:9000", PlainHTTP: new(true)}, "refused"},
			{settings.S3{Listen: ":9000"}, refusesPlain},
			{settings.S3{PlainHTTP: new(true)}, served},
			{settings.S3{}, served},
			{settings.S3{PlainHTTP: new(false)}, refusesPlain},
			{settings.S3{}, refusesPlain},
		} {
			first.Store(&step.flags)
			restart(0)
			restart(1)
			wantResponse(t, c.Transport(), plainURL(c, 0), step.want)
			wantResponse(t, c.Transport(), plainURL(c, 1), refusesPlain)
		}
	})
}

// Release 0.9.0 has stored the choice of plain HTTP in the layout.
func TestUpgradedGatewayKeepsPlainHTTP(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := site{t, t.TempDir()}
		c := testserver.Start(t, testserver.Config{})
		s.must(c.Nodes[0].ChangeGateways(t.Context(), "imitates 0.9.0", func(g layout.Gateways) (layout.Gateways, error) {
			g.Scheme = layout.SchemeHTTP
			return g, nil
		}))
		s.must(c.Stop(0))
		s.must(os.RemoveAll(filepath.Join(c.Dir(0), "listeners.json")))
		s.must(c.Start(0))
		c.Add(testserver.DiskSize)
		wantResponse(t, c.Transport(), plainURL(c, 1), refusesPlain)
		for i, want := range []string{served, refusesPlain} {
			c.Settle()
			s.must(c.Stop(i))
			s.must(c.Start(i))
			wantResponse(t, c.Transport(), plainURL(c, i), want)
		}
	})
}

// In a cluster with object lock, the keepers refuse a member outside the layout. Such a gateway still needs an authority that
// permits its names.
func TestSeparateGatewayServesHTTPS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := site{t, t.TempDir()}
		c := testserver.Start(t, testserver.Config{Settings: func(_ int, n *settings.Node) { n.S3.PlainHTTP = new(true) }})
		s.must(c.S3(0).MakeBucket(t.Context(), "locked", minio.MakeBucketOptions{ObjectLocking: true}))
		s.write("edge.toml", fmt.Sprintf(`cluster = %q
role = "client"
dir = "edge"
key = %q
seeds = [%q]
address = [{addr = "10.0.5.17:1025"}]
[s3]
listen = "10.0.5.17:9000"
plain_http = false
names = ["edge.example.org"]
`, c.Nodes[0].Layout().Cluster, filepath.Join(c.Dir(0), credential.KeyFile), c.Addrs[0]))
		cfg := server.Config{File: s.path("edge.toml"), Log: io.Discard, Host: s.host("edge")}
		cfg.Host.Network = bubble.Host(t).AddHost("10.0.5.17")
		bubble.Host(t).AddName("edge.example.org", "10.0.5.17")
		edge, err := server.Start(t.Context(), cfg)
		s.must(err)
		defer func() { s.must(edge.Close()) }()
		bubble.Sleep(5 * time.Second)
		stored := c.Nodes[0].Layout().Gateways
		if stored.Authority == nil {
			t.Fatalf("the cluster stores %+v, want an authority", stored)
		}
		wantResponse(t, c.Transport(), "https://edge.example.org:9000", served)

		// An administrator must not plant an authority whose private key the administrator knows.
		planted := &status.GatewaysRequest{Was: stored, Next: layout.Gateways{Authority: stored.Authority}}
		err = peer.Of(c.Client()).ChangeSetting(t.Context(), &status.ChangeRequest{Gateways: planted})
		if foci.KindOf(err) != foci.Denied {
			t.Errorf("an administrator's change of the authority returned %v, want Denied", err)
		}
	})
}

// homeServer is a machine with two IPv4 networks and IPv6, on which foci serve runs with one disk.
type homeServer struct {
	site
	network network.Network
}

var homeAddresses = []string{"127.0.0.1", "10.0.5.17", "10.0.6.17", "2001:db8::20"}

func newHomeServer(t *testing.T) homeServer {
	return homeServer{site{t, t.TempDir()}, bubble.Host(t).AddHost(homeAddresses[1:]...)}
}

// serve is like start, but fails the test after an error.
func (h homeServer) serve(addrs, s3, console string) *server.Server {
	h.t.Helper()
	s, err := h.start(addrs, s3, console)
	h.must(err)
	return s
}

// start takes the values of --addr, --s3 and --console.
func (h homeServer) start(addrs, s3, console string) (*server.Server, error) {
	cfg := server.Config{Log: io.Discard, Host: h.host("home"), Disks: container.Flags{Disks: []string{h.path("disk")}, AllowsSystemDisk: true}}
	cfg.Host.Network = h.network
	cfg.Override = func(c *settings.Node) error {
		c.Name, c.Dir, c.S3.Listen, c.Console.Listen = "home", h.path("node"), s3, console
		for addr := range strings.FieldsSeq(addrs) {
			c.Addresses = append(c.Addresses, container.Address(addr))
		}
		return nil
	}
	return server.Start(h.t.Context(), cfg)
}

// listening returns the machine's addresses at which a port is open.
func (h homeServer) listening(port string) string {
	var open []string
	for _, ip := range homeAddresses {
		if conn, err := h.network.Dial(h.t.Context(), "tcp", net.JoinHostPort(ip, port)); err == nil {
			open = append(open, ip)
			h.must(conn.Close())
		}
	}
	return strings.Join(open, " ")
}

func (h homeServer) transport() *http.Transport {
	roots := x509.NewCertPool()
	text, _ := os.ReadFile(h.path("node/s3-ca.pem")) // A server with plain HTTP has no such file.
	roots.AppendCertsFromPEM(text)
	return &http.Transport{DialContext: h.network.Dial, TLSClientConfig: &tls.Config{RootCAs: roots}}
}

func TestServerListensOnlyWhereAsked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		h := newHomeServer(t)
		for _, c := range []struct{ addrs, s3, console, want, url string }{
			{"", "", "", "127.0.0.1", "http://127.0.0.1:9000"},
			{"10.0.5.17", "", "", "127.0.0.1 10.0.5.17", "https://10.0.5.17:9000"},
			{"", ":9100", ":9101", "127.0.0.1 10.0.5.17", "https://10.0.5.17:9100"},
			{"10.0.5.17 2001:db8::20 10.0.7.17", ":9000", ":9001", "127.0.0.1 10.0.5.17 2001:db8::20", "https://10.0.5.17:9000"}, // One network is down.
			{"2001:db8::20", "", "", "127.0.0.1 2001:db8::20", "https://[2001:db8::20]:9000"},
			{"0.0.0.0", "", "", "127.0.0.1 10.0.5.17 10.0.6.17", "https://127.0.0.1:9000"},
			{"[::]", "", "", "127.0.0.1 2001:db8::20", "https://[::1]:9000"},
			{"10.0.5.17", "0.0.0.0:9100", "0.0.0.0:9101", "127.0.0.1 10.0.5.17 10.0.6.17", "https://10.0.5.17:9100"},
			{"10.0.5.17", "10.0.6.17:9100", "10.0.6.17:9101", "10.0.6.17", "https://10.0.6.17:9100"},
			{"127.0.0.1", ":9100", ":9101", strings.Join(homeAddresses, " "), "https://127.0.0.1:9100"},
		} {
			s := h.serve(c.addrs, c.s3, c.console)
			for _, addr := range []string{s.S3Addr(), s.ConsoleAddr()} {
				if _, port, _ := net.SplitHostPort(addr); h.listening(port) != c.want {
					t.Errorf("%+v: port %s is open at %s", c, port, h.listening(port))
				}
			}
			if s.S3URL() != c.url {
				t.Errorf("%+v: the start prints %s", c, s.S3URL())
			}
			wantResponse(t, h.transport(), c.url, served)
			browser := h.transport()
			browser.TLSClientConfig.InsecureSkipVerify = true // The console's certificate is self-signed.
			wantResponse(t, browser, s.ConsoleURL()+"/login", "200 ")
			h.must(s.Close())
		}
	})
}

func TestRestartKeepsListeners(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const both, narrow, local = "10.0.5.17 10.0.6.17", "S3 at 10.0.5.17, console at 127.0.0.1", "S3 at 127.0.0.1, console at 127.0.0.1"
		h := newHomeServer(t)
		for i, c := range []struct{ addrs, s3, console, want string }{
			{both, "10.0.5.17:9000", "127.0.0.1:9001", narrow},
			{"", "", "", narrow},
			{both, "", "", narrow},
			{"", "10.0.9.9:9000", ":9001", "--s3"}, // The node forgets the flags of a start that fails.
			{"", "", "", narrow},
			{"", ":9000", "", "S3 at 127.0.0.1 10.0.5.17 10.0.6.17, console at 127.0.0.1"},
			{"127.0.0.1", "", "", local}, // On a node that has only loopback, :9000 would mean all addresses.
			{"", "0.0.0.0:9000", "", "S3 at 127.0.0.1 10.0.5.17 10.0.6.17, console at 127.0.0.1"},
			{"", "", "", local},
			{"10.0.5.17", "", "", "S3 at 127.0.0.1 10.0.5.17, console at 127.0.0.1"},
		} {
			s, err := h.start(c.addrs, c.s3, c.console)
			if err != nil {
				if !strings.Contains(err.Error(), c.want) {
					t.Errorf("start %d: %v, want %s", i, err, c.want)
				}
				continue
			}
			if got := "S3 at " + h.listening("9000") + ", console at " + h.listening("9001"); got != c.want {
				t.Errorf("start %d: %s, want %s", i, got, c.want)
			}
			h.must(s.Close())
		}
	})
}

// writeOldDirectory gives the machine a directory whose layout has the format of an earlier release.
func (h homeServer) writeOldDirectory(addr string, format layout.StoredFormat) {
	plan, err := layout.ParsePlan(fmt.Appendf(nil, "cluster = 'foci'\n[[node]]\nname = 'home'\naddr = [%q]\n[[node.backend]]\n", addr))
	h.must(err)
	l, err := layout.Init(plan, rand.Reader)
	h.must(err)
	l.Unmigrated = &format
	key, err := auth.NewKey(rand.Reader)
	h.must(err)
	h.write("node/"+credential.KeyFile, string(key.Text()))
	h.write("node/volume.json", fmt.Sprintf(`{"addresses": %q}`, addr))
	h.must(identity.SaveLayout(vfs.OS(), h.path("node"), identity.LayoutFile, l))
}

func TestUpgradeKeepsListeners(t *testing.T) {
	const loopback, lan = "127.0.0.1:1025:2-0", "10.0.5.17:1025:2-0"
	everywhere := strings.Join(homeAddresses, " ")
	for name, c := range map[string]struct {
		before       string
		starts       []string // starts holds the value of --addr for each start after the upgrade.
		want, scheme string
	}{
		"a server on the network":                      {lan, []string{"", "10.0.5.17"}, everywhere, "http"},
		"a server that leaves loopback later":          {loopback, []string{"", "10.0.5.17"}, "127.0.0.1 10.0.5.17", "https"},
		"a server that leaves loopback as it upgrades": {loopback, []string{"10.0.5.17", ""}, "127.0.0.1 10.0.5.17", "https"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				h := newHomeServer(t)
				h.writeOldDirectory(c.before, layout.StoredFormat{Is1: true, Is2: true, Number: 6, Initial: 6})
				h.must(h.serve(c.starts[0], "", "").Close())
				s := h.serve(c.starts[1], "", "")
				defer func() { h.must(s.Close()) }()
				if got := h.listening("9000") + ", " + h.listening("9001"); got != c.want+", "+c.want {
					t.Errorf("S3 and the console listen at %s", got)
				}
				wantResponse(t, h.transport(), c.scheme+"://10.0.5.17:9000", served)
			})
		})
	}
}

// Release 0.9.0 has not recorded --s3 and --console, but has left a certificate for each listener on the network.
func TestUpgradeOpensNoListener(t *testing.T) {
	for name, c := range map[string]struct {
		files []string
		want  string // want is the flag that the start asks for.
	}{
		"both on the network": {[]string{s3ca.File, "console-self-signed.pem"}, ""},
		"S3 on loopback":      {[]string{"console-self-signed.pem"}, "--s3"},
		"console on loopback": {[]string{s3ca.File}, "--console"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				h := newHomeServer(t)
				h.writeOldDirectory("10.0.5.17:1025:2-0", layout.StoredFormat{Number: 7})
				for _, file := range c.files {
					h.write("node/"+file, "") // The node replaces an unusable file.
				}
				if c.want == "" {
					h.must(h.serve("", "", "").Close())
					return
				}
				for range 2 {
					s, err := h.start("", "", "")
					if err == nil {
						h.must(s.Close())
					}
					if err == nil || !strings.Contains(err.Error(), c.want+" 127.0.0.1") {
						t.Fatalf("a start without flags returned %v, want a request for %s", err, c.want)
					}
				}
				h.must(h.serve("", "127.0.0.1:9000", ":9001").Close())
				s := h.serve("", "", "")
				defer func() { h.must(s.Close()) }()
				if got := h.listening("9000") + ", " + h.listening("9001"); got != "127.0.0.1, 127.0.0.1 10.0.5.17" {
					t.Errorf("S3 and the console listen at %s", got)
				}
			})
		})
	}
}
