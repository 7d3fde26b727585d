package server_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/transport/auth"
)

// site is a directory with the output of foci init --tls for node a, and with the directories of the nodes.
type site struct {
	t   *testing.T
	dir string
}

func (s site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func newSite(t *testing.T, disks int) site {
	s := site{t, t.TempDir()}
	nodes := "cluster = 'home'\n[[node]]\nname = 'a'\naddr = ['10.0.0.1:2001:2-0']\n"
	plan, err := layout.ParsePlan([]byte(nodes + strings.Repeat("[[node.backend]]\n", disks)))
	s.must(err)
	first, err := layout.Init(plan, rand.Reader)
	s.must(err)
	made, err := credential.ForCluster(first, true, time.Now())
	s.must(err)
	text, err := first.Marshal()
	s.must(err)
	s.must(credential.WriteNew("init", s.dir, append(made, credential.File{Name: "layout.json", Text: text, Mode: 0o600})))
	return s
}

func (s site) path(name string) string { return filepath.Join(s.dir, name) }

func (s site) write(name, text string) {
	s.must(os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	s.must(os.WriteFile(s.path(name), []byte(text), 0o600))
}

// give copies a file of foci init into a node's directory.
func (s site) give(node, file string) {
	text, err := os.ReadFile(s.path(file))
	s.must(err)
	s.write(node+"/"+file, string(text))
}

// start runs a node with a list of one disk. The argument tls holds further lines of the section [tls].
func (s site) start(node string, port int, join, tls string) (*server.Server, error) {
	cfg := s.config(node, port, tls)
	cfg.Disks.Join = join
	return server.Start(s.t.Context(), cfg)
}

// config writes the configuration file of [site.start].
func (s site) config(node string, port int, tls string) server.Config {
	s.write(node+".toml", fmt.Sprintf(`name = "%[1]s"
dir = "%[1]s"
key = "cluster.key"
disks = ["disk-%[1]s"]
allow_system_disk = true
address = [{addr = "10.0.0.1:%[2]d"}]
[tls]
cert = "node-%[1]s.pem"
key = "node-%[1]s.key"
ca = "ca.pem"
%[3]s`, node, port, tls))
	return server.Config{File: s.path(node + ".toml"), Log: io.Discard, Host: s.host(node)}
}

func (s site) host(name string) hostenv.Host {
	return hostenv.Host{Name: name, Network: bubble.Net(s.t), FS: testcluster.Unsynced(vfs.OS()), Env: map[string]string{"HOME": s.dir}}
}

func wantRefusal(t *testing.T, want string) func(*server.Server, error) {
	return func(s *server.Server, err error) {
		t.Helper()
		if err == nil {
			t.Fatalf("the server has started, want a refusal with %q (closing: %v)", want, s.Close())
		}
		if !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want a refusal with %q", err, want)
		}
	}
}

func TestDisksWithTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		const issuing, first = `issuing_key = "ca.key"`, "10.0.0.1:2001"
		wantRefusal(t, "does not create a cluster")(s.start("a", 2001, "", issuing))
		s.give("a", "layout.json")
		a, err := s.start("a", 2001, "", issuing)
		s.must(err)
		if a.S3Addr() != "" || a.ConsoleAddr() != "" {
			t.Errorf("the file has no listeners, but the node serves at %q and %q", a.S3Addr(), a.ConsoleAddr())
		}
		// The node has issued this credential with the separate authority.
		cl, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: []string{first}, Credential: s.path("a/admin.credential")})
		s.must(err)
		defer cl.Close()
		session, name := cl.Session(client.SessionOptions{}), foci.Name{Bucket: "docs", Key: "k"}
		_, err = session.Put(t.Context(), name, strings.NewReader("kept"), 4, client.PutOptions{})
		s.must(err)

		// The node comes back from its disk.
		s.must(a.Close())
		s.must(os.RemoveAll(s.path("a")))
		a, err = s.start("a", 2001, "", issuing)
		s.must(err)
		defer func() { s.must(a.Close()) }()

		ca, err := auth.LoadAuthority(files.OS(), s.path("ca.pem"), s.path("ca.key"))
		s.must(err)
		id, err := foci.NewUUID(rand.Reader)
		s.must(err)
		pair, err := credential.ForNode(ca, id, "b", "node-b", time.Now())
		s.must(err)
		s.must(credential.WriteNew("credential", s.dir, pair))
		wantRefusal(t, "admin.credential")(s.start("b", 2002, first, ""))
		s.give("b", "admin.credential")
		b, err := s.start("b", 2002, first, "")
		s.must(err)
		bubble.Sleep(time.Minute)
		if l := a.Node().Layout(); l.Node(id) == nil || len(l.DefaultGroups) != 2 {
			t.Errorf("the layout has the nodes %v, and the groups %v", l.NodeIDs(), l.DefaultGroups)
		}

		s.must(b.Close())
		s.must(os.Remove(s.path("b/admin.credential")))
		b, err = s.start("b", 2002, "", "")
		s.must(err)
		defer func() { s.must(b.Close()) }()
		bubble.Sleep(time.Minute)
		_, err = cl.Session(client.SessionOptions{Read: foci.All}).Stat(t.Context(), name)
		s.must(err)
	})
}

// Without an issuing key, foci survive asks for the administrator's credential before it asks for confirmation.
func TestSurviveWithTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 2)
		s.give("a", "layout.json")
		cfg := s.config("a", 2001, "")
		machine := testserver.Start(t, testserver.Config{})
		s.must(machine.Stop(0)) // The test needs only the machine's file system, which has separate devices.
		cfg.Host.FS = machine.Host(0).FS
		cfg.Disks.Disks = []string{machine.AddDisk(0, testserver.DiskSize), machine.AddDisk(0, testserver.DiskSize)}
		a, err := server.Start(t.Context(), cfg)
		s.must(err)
		bubble.Sleep(time.Minute)
		s.must(a.Close())

		s.must(os.RemoveAll(cfg.Disks.Disks[1]))
		cfg.Disks.Disks = cfg.Disks.Disks[:1]
		isConfirmed := false
		cfg.Disks.Confirm = func(*container.Loss) error {
			isConfirmed = true
			return nil
		}
		unused := func(why error) { t.Error(why) }
		err = server.Survive(t.Context(), cfg, unused)
		if isConfirmed || !strings.Contains(fmt.Sprint(err), "needs this file") {
			t.Fatalf("got %v (confirmed: %v), want a request for admin.credential", err, isConfirmed)
		}
		s.give("a", "admin.credential")
		s.must(server.Survive(t.Context(), cfg, unused))
	})
}

// A new cluster that has stopped for the node of another cluster must not come back by a start without its list of disks.
func TestStartWithoutDisksHeedsForeignNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.give("a", "layout.json")
		s.write("a/foci.toml", "cluster = 'home'\nname = 'a'\nkey = '../cluster.key'")
		s.write("a/"+startup.ForeignNodeFile, "10.0.0.18\n")
		cfg := server.Config{File: s.path("a/foci.toml"), Log: io.Discard, Host: s.host("a")}
		wantRefusal(t, "the node at 10.0.0.18 expects a member")(server.Start(t.Context(), cfg))

		s.must(os.Remove(s.path("a/" + startup.ForeignNodeFile)))
		a, err := server.Start(t.Context(), cfg)
		s.must(err)
		s.must(a.Close())
	})
}
