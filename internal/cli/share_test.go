package cli_test

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// sharingCluster is three nodes with a cluster key, which foci serve runs in this process. The
// nodes a and b serve S3, and b has a public address.
type sharingCluster struct {
	t     *testing.T
	dir   string            // dir is the base of the relative paths that the methods take.
	s3    map[string]string // s3 maps a node's name to its gateway's address.
	stops map[string]func()
}

// newSharingCluster reserves an S3 address for each of the named nodes, and starts nothing.
func newSharingCluster(t *testing.T, gateways ...string) *sharingCluster {
	c := &sharingCluster{t: t, dir: t.TempDir(), s3: map[string]string{}, stops: map[string]func(){}}
	for _, name := range gateways {
		c.s3[name] = testports.Addr(t)
	}
	return c
}

func startSharingCluster(t *testing.T) *sharingCluster {
	c := newSharingCluster(t, "a", "b")
	plan, remotes := "cluster = 'foci'\n", []string{}
	for i, name := range []string{"a", "b", "c"} {
		remotes = append(remotes, testports.Addr(t))
		plan += fmt.Sprintf("[[node]]\nname = %q\naddr = ['%s:2-0']\n[[node.backend]]\ngroup = %d\n", name, remotes[i], i+1)
	}
	c.write("nodes.toml", plan)
	clitest.MustRun(t, "init", "--nodes", c.path("nodes.toml"), "--out", c.path("layout.json"))
	for name, s3 := range map[string]string{
		"a": fmt.Sprintf("[s3]\nlisten = %q\n", c.s3["a"]), "c": "",
		"b": fmt.Sprintf("[s3]\nlisten = %q\npublic_url = 'http://Files.test:80/'\n", c.s3["b"]),
	} {
		c.write(name+"/foci.toml", fmt.Sprintf("name = %q\ndir = '.'\nkey = '../cluster.key'\n%s", name, s3))
		c.write(name+"/layout.json", c.read("layout.json"))
		c.start(name)
	}
	clitest.Setenv(t, "FOCI_REMOTE", strings.Join(remotes, ","))
	clitest.Setenv(t, "FOCI_CREDENTIAL", c.path("admin.credential"))
	return c
}

func (c *sharingCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *sharingCluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *sharingCluster) write(name, text string) {
	path := c.path(name)
	c.check(os.MkdirAll(filepath.Dir(path), 0o700))
	c.check(os.WriteFile(path+".new", []byte(text), 0o600))
	c.check(os.Rename(path+".new", path))
}

func (c *sharingCluster) read(name string) string {
	text, err := os.ReadFile(c.path(name))
	c.check(err)
	return string(text)
}

func (c *sharingCluster) start(name string, flags ...string) {
	ctx, cancel := context.WithCancel(context.Background())
	ready, stdout := io.Pipe()
	var running sync.WaitGroup
	running.Go(func() {
		defer stdout.Close()
		cli.Run(ctx, clitest.App(c.t, stdout, c.t.Output()), append([]string{"serve", "--config", c.path(name + "/foci.toml")}, flags...))
	})
	c.stops[name] = func() { cancel(); running.Wait() }
	c.t.Cleanup(c.stops[name])
	_, err := ready.Read(make([]byte, 4096))
	c.check(err)
	running.Go(func() { _, _ = io.Copy(io.Discard, ready) })
}

// put stores an object.
func (c *sharingCluster) put(key, content string) {
	c.write("content", content)
	clitest.MustRun(c.t, "put", key, c.path("content"))
}

// share runs foci share.
func (c *sharingCluster) share(args ...string) (link client.ShareLink) {
	c.t.Helper()
	stdout, _ := clitest.MustRun(c.t, append([]string{"share", "--json"}, args...)...)
	c.check(json.Unmarshal([]byte(stdout), &link))
	return link
}

// refused checks that foci share fails with a message that contains want.
func (c *sharingCluster) refused(want string, args ...string) {
	c.t.Helper()
	status, stdout, stderr := clitest.Run(c.t, append([]string{"share"}, args...)...)
	if status == command.StatusDone || stdout != "" || !strings.Contains(strings.Join(strings.Fields(stderr), " "), want) {
		c.t.Errorf("foci share %q: status %d, output %q, want an error with %q: %s", args, status, stdout, want, stderr)
	}
}

// get sends a GET request to a node's gateway, whichever host the URL names.
func (c *sharingCluster) get(node, url string) (status int, body string) {
	c.t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return bubble.Net(c.t).Dial(ctx, "tcp", c.s3[node])
	}
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, url, nil)
	c.check(err)
	res, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(r)
	c.check(err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	c.check(err)
	return res.StatusCode, string(text)
}

func (c *sharingCluster) wantContent(node string, link client.ShareLink, want string) {
	c.t.Helper()
	if status, body := c.get(node, link.URL); status != http.StatusOK || body != want {
		c.t.Fatalf("GET %s on node %s: %d %q, want %q", link.URL, node, status, body, want)
	}
}

func (c *sharingCluster) await(what string, holds func() bool) {
	c.t.Helper()
	testwait.Until(c.t, time.Minute, what, func() error {
		if !holds() {
			return errors.New("not yet")
		}
		return nil
	})
}

func (c *sharingCluster) awaitRevoked(link client.ShareLink) {
	c.t.Helper()
	for node := range c.s3 {
		c.await("the gateway refuses the link", func() bool {
			status, body := c.get(node, link.URL)
			return status == http.StatusForbidden && strings.Contains(body, "has been revoked")
		})
	}
}

// credential writes a credential that a key signed at the given time, and returns the flag that selects it.
func (c *sharingCluster) credential(key auth.Key, name, allowed string, issued time.Time) string {
	authority, err := key.Authority()
	c.check(err)
	r, err := rights.Parse(allowed)
	c.check(err)
	text, err := authority.Client(name, r, issued)
	c.check(err)
	file := name + "-" + rand.Text() + ".credential"
	c.write(file, string(text))
	return "--credential=" + c.path(file)
}

func TestShare(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startSharingCluster(t)
		key, err := auth.LoadKey(files.OS(), c.path("cluster.key"))
		c.check(err)
		c.put("docs/a", "hello")
		c.put("other/a", "private")
		c.checkLinks()
		c.checkRefusals(key)
		c.checkRevocation(key)
		c.checkFailures()
	})
}

// checkLinks checks the output, the choice of the address, versions and the audit log.
func (c *sharingCluster) checkLinks() {
	t := c.t
	var link client.ShareLink
	c.await("the node with the public address signs", func() bool { // A slow node may be passed over.
		link = c.share("docs/a", "--expires", "7d")
		return link.Node == "b"
	})
	if !strings.HasPrefix(link.URL, "http://files.test/docs/a?") || !strings.Contains(link.URL, "X-Amz-Expires=604800&") || link.Warnings != nil {
		t.Errorf("the link is %+v", link)
	}
	c.wantContent("a", link, "hello")
	c.wantContent("b", link, "hello")
	var log string
	c.await("the audit log has the link", func() bool {
		text, _ := os.ReadFile(c.path("b/audit/shares.log")) // The first line creates the file.
		log = string(text)
		return regexp.MustCompile(`"object.share","principal":"client/admin".*"bucket":"docs","key":"a".*"endpoint":"http://files.test","expires":"20`).MatchString(log)
	})
	if _, signature, _ := strings.Cut(link.URL, "X-Amz-Signature="); strings.Contains(log, signature) {
		t.Errorf("the audit log has the signature: %s", log)
	}
	if changes, _ := os.ReadFile(c.path("b/audit/changes.log")); strings.Contains(string(changes), "object.share") {
		t.Errorf("a client that may only read could displace administrative changes: %s", changes)
	}

	stdout, _ := clitest.MustRun(t, "share", "docs/a", "--endpoint", "http://"+c.s3["a"])
	if !regexp.MustCompile(`^http://` + c.s3["a"] + `/docs/a\?\S*X-Amz-Expires=3600&\S*\n$`).MatchString(stdout) {
		t.Errorf("the output is %q", stdout)
	}
	c.wantContent("a", client.ShareLink{URL: strings.TrimSpace(stdout)}, "hello")

	clitest.MustRun(t, "bucket", "create", "kept")
	clitest.MustRun(t, "bucket", "set", "kept", "--versioning", "enabled")
	c.put("kept/a", "first")
	var first struct {
		VersionID string `json:"version_id"`
	}
	stdout, _ = clitest.MustRun(t, "stat", "kept/a", "--json")
	c.check(json.Unmarshal([]byte(stdout), &first))
	current, pinned := c.share("kept/a"), c.share("kept/a", "--version", first.VersionID)
	c.put("kept/a", "second")
	c.wantContent("a", current, "second")
	c.wantContent("a", pinned, "first")
	c.refused("does not exist", "docs/a", "--version", first.VersionID)
}

func (c *sharingCluster) checkRefusals(key auth.Key) {
	c.refused("7 days", "docs/a", "--expires", "169h")
	c.refused("7 days", "docs/a", "--expires", "8d")
	c.refused("from 1s", "docs/a", "--expires", "0s")
	c.refused("want a duration", "docs/a", "--expires", "soon")
	c.refused("--endpoint", "docs/a", "--endpoint", "")
	c.refused("--version", "docs/a", "--version", "")
	c.refused("the object does not exist", "docs/missing")
	c.refused("internal records", "foci.s3/gateway")

	reader := c.credential(key, "reader", "docs=r", time.Now())
	c.wantContent("a", c.share("docs/a", reader), "hello")
	c.refused("lacks the right to read bucket other", "other/a", reader)
	c.refused("lacks the right to read bucket docs", "docs/a", c.credential(key, "writer", "*=w", time.Now()))
}

func (c *sharingCluster) checkRevocation(key auth.Key) {
	lostFlag := c.credential(key, "alice", "*=r", time.Now())
	lost, kept := c.share("docs/a", lostFlag), c.share("docs/a", c.credential(key, "alice", "*=r", time.Now()))
	block, _ := pem.Decode(clitest.ReadFile(c.t, strings.TrimPrefix(lostFlag, "--credential=")))
	cert, err := x509.ParseCertificate(block.Bytes)
	c.check(err)
	deny := func(line string) {
		c.write("a/deny", line)
		c.write("b/deny", line)
	}
	deny(fmt.Sprintf("serial %x\n", cert.SerialNumber))
	c.awaitRevoked(lost)
	c.wantContent("a", kept, "hello")
	deny("name client/alice\n")
	c.awaitRevoked(kept)
}

// checkFailures stops and restarts nodes.
func (c *sharingCluster) checkFailures() {
	before := c.share("docs/a")
	c.stops["b"]()
	link := c.share("docs/a")
	if link.Node != "a" || !strings.HasPrefix(link.URL, "http://"+c.s3["a"]+"/") || !strings.Contains(fmt.Sprint(link.Warnings), "only on the machine") {
		c.t.Errorf("without node b, the link is %+v", link)
	}
	c.wantContent("a", link, "hello")
	c.start("b")
	c.await("the restarted node serves the link", func() bool {
		_, body := c.get("b", before.URL)
		return body == "hello"
	})
	c.stops["a"]()
	c.stops["b"]()
	c.refused("no directly reachable node serves S3, and the request to a, b", "docs/a")
}

// A transport client has no link to a member that stores no data, and must dial it.
func TestShareThroughAGatewayWithoutData(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := clitest.StartNodes(t, 1, nil)
		c := newSharingCluster(t, "g")
		c.put("docs/a", "hello")
		c.refused("no node serves S3", "docs/a")

		c.write("g/foci.toml", fmt.Sprintf("cluster = 'test'\ndir = '.'\nrole = 'client'\n[s3]\nlisten = %q\n", c.s3["g"]))
		c.start("g", "--seed", nodes.Addrs[0], "--addr", testports.Addr(t)+":2-0")
		c.await("the gateway joins", func() bool {
			status, _, _ := clitest.Run(t, "share", "docs/a")
			return status == command.StatusDone
		})
		c.wantContent("g", c.share("docs/a"), "hello")
	})
}
