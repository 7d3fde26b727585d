package clustercmd_test

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// keyedCluster is one node whose cluster key is in a file.
type keyedCluster struct {
	*testcluster.Cluster
	t    *testing.T
	file string
	stop func() // stop ends the background tasks.
}

// startKeyed starts a node with its background tasks. The commands of the test use the node's key.
func startKeyed(t *testing.T, key auth.Key) *keyedCluster {
	c := &keyedCluster{t: t, file: filepath.Join(t.TempDir(), "cluster.key")}
	clitest.WriteFile(t, c.file, key.Text())
	clitest.WriteFile(t, c.file+".copy", key.Text())
	keys, err := auth.LoadKeys(files.OS(), c.file, nil)
	if err != nil {
		t.Fatal(err)
	}
	c.Cluster = clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.Auth = auth.WithKeys(keys) })
	_, tasks, err := server.Attach(c.Nodes[0], &settings.Node{Key: c.file, Dir: c.Dir(0)}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	c.stop = sync.OnceFunc(func() { _ = tasks.Close() })
	t.Cleanup(c.stop)
	clitest.Setenv(t, "FOCI_CREDENTIAL", c.file+".copy")
	return c
}

// find looks up a user as a newly started gateway with the given key would.
func (c *keyedCluster) find(user string, key auth.Key) error {
	own := client.Hosted(c.Nodes[0].Peer())
	defer own.Close()
	_, err := account.NewDirectory(auth.FixedKeys(key), account.Users{Session: own.Session(client.SessionOptions{})}).Find(c.t.Context(), user, time.Now())
	return err
}

// awaitKeyFindings waits until foci doctor has the given number of findings about the cluster key.
func awaitKeyFindings(t *testing.T, want int) (out string) {
	t.Helper()
	clitest.Until(t, fmt.Sprint(want, " findings about the cluster key"), func() error {
		var errs string
		if _, out, errs = clitest.Run(t, "doctor"); errs != "" || strings.Count("\n"+out, "\ncluster key: ") != want {
			return errors.New(out + errs)
		}
		return nil
	})
	return out
}

// The operator is so quick that the node never sees both keys in the file, and no node serves S3.
func TestUsersSurviveAQuickRotation(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, auth.Key{1})
	clitest.MustRun(t, "user", "add", "alice")
	clitest.WriteFile(t, c.file, auth.Key{2}.Text())
	testwait.Until(t, time.Minute, "the new key opens the secret", func() error { return c.find("alice", auth.Key{2}) })
}

func TestUsersSurviveAStopRightAfterARotation(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, auth.Key{1})
	clitest.MustRun(t, "user", "add", "alice")
	clitest.WriteFile(t, c.file, auth.Key{2}.Text())
	c.stop()
	if err := c.find("alice", auth.Key{2}); err != nil {
		t.Error(err)
	}
}

func TestRestoreWithAnotherClusterKey(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	old, fresh, dir := auth.Key{1}, auth.Key{2}, t.TempDir()
	startKeyed(t, old)
	clitest.MustRun(t, "user", "add", "alice")
	clitest.MustRun(t, "user", "add", "bob")
	clitest.MustRun(t, "backups", "create", dir)

	c := startKeyed(t, fresh)
	if _, errs := clitest.MustRun(t, "restore", dir); !strings.Contains(errs, "2 S3 users need the cluster key") {
		t.Errorf("the restore says %q", errs)
	}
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
}

func TestRestoredAccessAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	dir, secret, fresh := t.TempDir(), filepath.Join(t.TempDir(), "client-secret"), auth.Key{2}
	clitest.WriteFile(t, secret, []byte("a client secret"))
	startKeyed(t, auth.Key{1})
	clitest.MustRun(t, "user", "add", "alice")
	clitest.MustRun(t, "access-key", "add", "alice", "app")
	clitest.MustRun(t, "provider", "add", "corp", "http://127.0.0.1:1", "--client-id", "foci", "--client-secret", secret)
	clitest.MustRun(t, "backups", "create", dir)

	c := startKeyed(t, fresh)
	clitest.MustRun(t, "restore", dir)
	awaitKeyFindings(t, 3)
	clitest.MustRun(t, "user", "rotate-secret", "alice", "--only")
	clitest.MustRun(t, "provider", "set", "corp", "--client-secret", secret)
	accessKey := regexp.MustCompile(`access key (\S+):`).FindStringSubmatch(awaitKeyFindings(t, 1))[1]
	clitest.MustRun(t, "access-key", "rm", "alice", "app")
	clitest.MustRun(t, "access-key", "add", "alice", "app")
	awaitKeyFindings(t, 0)
	if err := c.find(accessKey, fresh); err != nil {
		t.Error(err)
	}
}

func TestDoctorReportsInvalidClusterKey(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, auth.Key{1})
	clitest.WriteFile(t, c.file, []byte("not a key\n"))
	if out := awaitKeyFindings(t, 1); !strings.Contains(out, "will not start again") || !strings.Contains(out, c.file) {
		t.Errorf("foci doctor says %s", out)
	}
	clitest.WriteFile(t, c.file, auth.Key{1}.Text())
	awaitKeyFindings(t, 0)
}
