package clustercmd_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// watchOutput collects both outputs of a running foci requests.
type watchOutput struct {
	t    *testing.T
	mu   sync.Mutex
	text strings.Builder
}

func (o *watchOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *watchOutput) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (o *watchOutput) await(pattern string) {
	o.t.Helper()
	want := regexp.MustCompile(pattern)
	testwait.Until(o.t, time.Minute, "output that matches "+pattern, func() error {
		if text := o.String(); !want.MatchString(text) {
			return fmt.Errorf("the output is %q", text)
		}
		return nil
	})
}

// watchRequests runs foci requests until the test ends.
func watchRequests(t *testing.T, flags ...string) *watchOutput {
	o := &watchOutput{t: t}
	a := &command.App{Stdin: strings.NewReader(""), Stdout: o, Stderr: o, Env: clitest.Env(t)}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { cli.Run(ctx, a, append([]string{"requests"}, flags...)) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return o
}

// openGateway serves S3 on a node. It returns a function that sends an anonymous request, and a function that closes
// the gateway.
func (c *keyedCluster) openGateway(n *node.Node) (put func(path string), stop func()) {
	config := &settings.Node{Key: c.file, Dir: c.t.TempDir(), S3: settings.S3{Listen: "127.0.0.1:0"}}
	addr, gateway, err := server.Attach(n, config, slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { _ = gateway.Close() })
	c.t.Cleanup(stop)
	return func(path string) {
		r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPut, "http://"+addr+path, nil)
		if err != nil {
			c.t.Fatal(err)
		}
		res, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
		if err != nil {
			c.t.Fatal(err)
		}
		_ = res.Body.Close()
	}, stop
}

// joinGateway starts a separate gateway, which is a member outside the layout. The name is the member's short ID.
func (c *keyedCluster) joinGateway() (name string, put func(path string), stop func()) {
	must := func(err error) {
		if err != nil {
			c.t.Fatal(err)
		}
	}
	keys, err := auth.LoadKeys(files.OS(), c.file, nil)
	must(err)
	seed, err := route.ParseAddress(c.Nodes[0].Status().Addrs[0])
	must(err)
	own, err := route.ParseAddress(testports.Addr(c.t) + ":2-0")
	must(err)
	n, err := node.New(node.Config{
		Cluster: "test", Dir: "/data", Role: foci.RoleClient, FS: vfs.NewCrashable(), Grace: 50 * time.Millisecond,
		Addresses: []route.Bind{{Addr: own}}, Seeds: []route.Remote{seed.Remote()}, Auth: auth.WithKeys(keys),
	})
	must(err)
	leave := sync.OnceFunc(func() { _ = n.Close() })
	c.t.Cleanup(leave)
	testwait.True(c.t, time.Minute, "the gateway to get the layout", func() bool { return n.Layout() != nil })
	put, closeGateway := c.openGateway(n)
	return n.ID().Short(), put, func() { closeGateway(); leave() }
}

func TestRequestsFollowsAllGateways(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, auth.Key{1})
	clitest.MustRun(t, "bucket", "create", "photos")
	putInNode, _ := c.openGateway(c.Nodes[0])
	text, objects := watchRequests(t, "--bucket", "photos", "--errors"), watchRequests(t, "--json")
	text.await(`watching gateway n1`)
	objects.await(`watching gateway n1`)
	putInNode("/other/filtered")
	putInNode("/photos/first")
	text.await(`n1  -  127\.0\.0\.1  PutObject  photos/first  403  `)
	objects.await(`(?m)^\{"time":.*"gateway":"n1".*"key":"filtered".*\}$`)

	edge, putAtEdge, stopEdge := c.joinGateway()
	text.await(`watching gateway ` + edge)
	putAtEdge("/photos/a%1Bb")
	text.await(edge + `  -  127\.0\.0\.1  PutObject  photos/a\\x1bb  403  \S+  AccessDenied: no right, policy or ACL allows the request`)
	stopEdge()
	text.await(`cannot watch node ` + edge)
	if out := text.String(); strings.Contains(out, "filtered") || strings.Contains(out, "\x1b") {
		t.Errorf("the output has a filtered request or a control character: %q", out)
	}
}

func TestRequestsNeedsAnAdministrator(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, auth.Key{1})
	c.openGateway(c.Nodes[0])
	file := filepath.Join(t.TempDir(), "app.credential")
	clitest.MustRun(t, "client-credential", "app", "--key", c.file, "--rights", "*=rw", "--out", file)
	clitest.WantOutput(t, false, `watch S3 requests`, "requests", "--credential", file, "--timeout", "1m")
}
