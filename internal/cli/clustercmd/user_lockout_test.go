package clustercmd_test

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// keyedCluster is one whole server, with the cluster key that the server has generated.
type keyedCluster struct {
	*testserver.Cluster
	t    *testing.T
	file string // file is the path of the server's cluster key.
	key  auth.Key
}

// startKeyed starts a server, to which the commands of the test connect.
func startKeyed(t *testing.T) *keyedCluster {
	c := &keyedCluster{t: t, Cluster: clitest.StartServers(t, 1)}
	c.file = filepath.Join(c.Dir(0), credential.KeyFile)
	var err error
	c.key, err = auth.LoadKey(files.OS(), c.file)
	c.check(err)
	return c
}

func (c *keyedCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// webhookAddr is where [keyedCluster.listenForWebhook] listens.
const webhookAddr = "127.0.0.1:8080"

// listenForWebhook opens a listener on the server's own machine.
func (c *keyedCluster) listenForWebhook() net.Listener {
	l, err := network.Listen(c.Host(0).Network, webhookAddr)
	c.check(err)
	return l
}

// find looks up a user as a newly started gateway with the given key would.
func (c *keyedCluster) find(user string, key auth.Key) error {
	own := client.Hosted(c.Nodes[0].Peer())
	defer own.Close()
	return findUser(c.t, own, user, key)
}

func findUser(t *testing.T, cl *client.Client, user string, key auth.Key) error {
	users := account.Users{Session: cl.Session(client.SessionOptions{})}
	_, err := account.NewDirectory(auth.FixedKeys(key), users).Find(t.Context(), user, time.Now())
	return err
}

// awaitKeyFindings waits until foci doctor has the given number of findings about the cluster key.
func awaitKeyFindings(t *testing.T, want int) (out string) {
	t.Helper()
	clitest.Until(t, fmt.Sprint(want, " findings about the cluster key"), func() error {
		var errs string
		if _, out, errs = clitest.Run(t, "doctor"); !clitest.HasOnlyNotes(errs) || strings.Count("\n"+out, "\ncluster key: ") != want {
			return errors.New(out + errs)
		}
		return nil
	})
	return out
}

// The operator is so quick that the node never sees both keys in the file.
func TestUsersSurviveAQuickRotation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startKeyed(t)
		clitest.MustRun(t, "user", "add", "alice")
		clitest.WriteFile(t, c.file, auth.Key{2}.Text())
		testwait.Until(t, time.Minute, "the new key opens the secret", func() error { return c.find("alice", auth.Key{2}) })
		bubble.Sleep(time.Minute)
		c.check(c.Stop(0))
		c.check(c.Start(0))
	})
}

// The server has no list of disks, because a start from disks refuses a key that the disks have never seen.
func TestUsersSurviveAStopRightAfterARotation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newExpirySite(t)
		_, stop := servePortal(t, s.dir, "")
		clitest.MustRun(t, "user", "add", "alice")
		s.write("cluster.key", auth.Key{2}.Text())
		stop()
		servePortal(t, s.dir, "")
		cl, err := client.Dial(t.Context(), client.Config{
			Network: bubble.Net(t), Remotes: []string{s.addr}, Credential: s.write("cluster.key.copy", auth.Key{2}.Text()),
		})
		s.check(err)
		defer cl.Close()
		s.check(findUser(t, cl, "alice", auth.Key{2}))
	})
}

func TestRestoreWithAnotherClusterKey(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old, dir := startKeyed(t).key, t.TempDir()
		clitest.MustRun(t, "user", "add", "alice")
		clitest.MustRun(t, "user", "add", "bob")
		clitest.MustRun(t, "backups", "create", "--plain", dir)

		c := startKeyed(t)
		fresh := c.key
		if _, errs := clitest.MustRun(t, "restore", dir); !strings.Contains(errs, "2 S3 users need the cluster key") {
			t.Errorf("the restore says %q", errs)
		}
		clitest.MustRun(t, "confirm-restore", "--yes")
		remedy := regexp.MustCompile(`foci (user rotate-secret alice.*)`).FindStringSubmatch(awaitKeyFindings(t, 2))
		clitest.MustRun(t, "user", "add", "carol")
		clitest.MustRun(t, strings.Fields(remedy[1])...)
		awaitKeyFindings(t, 1)
		for user, want := range map[string]error{"alice": nil, "bob": account.ErrKeyLost, "carol": nil} {
			if err := c.find(user, fresh); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", user, err, want)
			}
		}

		clitest.WriteFile(t, c.file, auth.KeysText(fresh, old))
		awaitKeyFindings(t, 0)
		testwait.Until(t, time.Minute, "the new key opens bob's secret", func() error { return c.find("bob", fresh) })
	})
}

func TestRestoredAccessAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "client-secret")
		clitest.WriteFile(t, secret, []byte("a client secret"))
		clitest.StartServers(t, 1)
		clitest.MustRun(t, "user", "add", "alice")
		clitest.MustRun(t, "access-key", "add", "alice", "app")
		clitest.MustRun(t, "provider", "add", "corp", "http://127.0.0.1:1", "--client-id", "foci", "--client-secret", secret)
		clitest.MustRun(t, "backups", "create", "--plain", dir)

		c := startKeyed(t)
		clitest.MustRun(t, "restore", dir)
		clitest.MustRun(t, "confirm-restore", "--yes")
		awaitKeyFindings(t, 3)
		clitest.MustRun(t, "user", "rotate-secret", "alice", "--only")
		clitest.MustRun(t, "provider", "set", "corp", "--client-secret", secret)
		accessKey := regexp.MustCompile(`access key (\S+):`).FindStringSubmatch(awaitKeyFindings(t, 1))[1]
		clitest.MustRun(t, "access-key", "rm", "alice", "app")
		clitest.MustRun(t, "access-key", "add", "alice", "app")
		awaitKeyFindings(t, 0)
		if err := c.find(accessKey, c.key); err != nil {
			t.Error(err)
		}
	})
}

func TestDoctorReportsInvalidClusterKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startKeyed(t)
		clitest.WriteFile(t, c.file, []byte("not a key\n"))
		if out := awaitKeyFindings(t, 1); !strings.Contains(out, "will not start again") || !strings.Contains(out, c.file) {
			t.Errorf("foci doctor says %s", out)
		}
		clitest.WriteFile(t, c.file, c.key.Text())
		awaitKeyFindings(t, 0)
	})
}
