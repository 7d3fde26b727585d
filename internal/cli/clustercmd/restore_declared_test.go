package clustercmd_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
)

// A new container or Helm release always has a declared user, and must still accept a backup of a whole cluster.
func TestRestoreIntoDeclaredCluster(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key, dir := auth.Key{1}, t.TempDir()
		keys := auth.FixedKeys(key)
		clitest.Setenv(t, "FOCI_CREDENTIAL", authtest.File(t, authtest.Authority(t, key), "root", "*=rw,admin"))
		start := func(secret string, buckets ...container.Bucket) *client.Client {
			c := clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.Auth = auth.WithKey(key) })
			cl := client.Hosted(c.Nodes[0].Peer())
			t.Cleanup(func() { _ = cl.Close() })
			d := container.Declaration{Root: &container.User{Name: "admin", Rights: "admin,*=rw", Secret: secret}, Buckets: buckets}
			for _, name := range []string{"fenced", "paused", "gone"} {
				d.Users = append(d.Users, container.User{Name: name, Rights: "*=rw", Secret: secret})
			}
			if err := d.Apply(t.Context(), cl, keys, slog.New(slog.DiscardHandler)); err != nil {
				t.Fatal(err)
			}
			return cl
		}
		addKey := func(cl *client.Client, user string) account.Pair {
			pair, err := account.Users{Session: cl.Session(client.SessionOptions{})}.AddKey(t.Context(), user, account.KeySpec{Name: "app"}, account.NewSecret())
			if err != nil {
				t.Fatal(err)
			}
			return pair
		}
		old := start("the-old-secret", container.Bucket{Name: "photos"})
		clitest.MustRun(t, "user", "add", "alice")
		adminsKey, alicesKey := addKey(old, "admin"), addKey(old, "alice")
		fencedKey, pausedKey := addKey(old, "fenced"), addKey(old, "paused")
		restrictDeclaredUsers(t, old)
		clitest.MustRun(t, "backups", "create", "--plain", dir)

		start("the-new-secret", container.Bucket{Name: "photos"})
		if code, _, errs := clitest.Run(t, "restore", dir); code == 0 || !strings.Contains(errs, "declare the buckets after the restore") {
			t.Errorf("a restore over a declared bucket exits with %d: %s", code, errs)
		}

		fresh := start("the-new-secret")
		if _, err := lifecycle.Claim(t.Context(), fresh.Session(client.SessionOptions{}), time.Now(), time.Hour); err != nil { // A gateway does this after an hour.
			t.Fatal(err)
		}
		clitest.WantOutput(t, true, "(?s)the secret of user fenced was not restored.*user gone is disabled", "restore", dir)
		if out, _ := clitest.MustRun(t, "bucket", "ls"); !strings.Contains(out, "photos") {
			t.Errorf("the restored buckets are:\n%s", out)
		}
		before := account.NewDirectory(keys, account.Users{Session: fresh.Session(client.SessionOptions{})})
		for pair, valid := range map[account.Pair]bool{
			{AccessKey: "admin", SecretKey: "the-new-secret"}: true, {AccessKey: "admin", SecretKey: "the-old-secret"}: false,
			{AccessKey: "fenced", SecretKey: "the-new-secret"}: false, adminsKey: false, alicesKey: false, fencedKey: false,
		} {
			if _, err := before.Authenticate(t.Context(), pair.AccessKey, pair.SecretKey, time.Now()); (err == nil) != valid {
				t.Errorf("before the confirmation, %+v should be valid: %v; the error is %v", pair, valid, err)
			}
		}
		clitest.MustRun(t, "confirm-restore", "--yes")
		checkRestoredPolicies(t)
		directory := account.NewDirectory(keys, account.Users{Session: fresh.Session(client.SessionOptions{})})
		for pair, valid := range map[account.Pair]bool{
			{AccessKey: "admin", SecretKey: "the-new-secret"}: true, {AccessKey: "admin", SecretKey: "the-old-secret"}: true, adminsKey: true, alicesKey: true,
			{AccessKey: "paused", SecretKey: "the-new-secret"}: false, pausedKey: false, fencedKey: true,
			{AccessKey: "gone", SecretKey: "the-new-secret"}: false,
		} {
			if _, err := directory.Authenticate(t.Context(), pair.AccessKey, pair.SecretKey, time.Now()); (err == nil) != valid {
				t.Errorf("%+v should be valid: %v; the error is %v", pair, valid, err)
			}
		}
	})
}

func restrictDeclaredUsers(t *testing.T, cl *client.Client) {
	policy := []byte(`{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}}`)
	if _, err := (account.Policies{Session: cl.Session(client.SessionOptions{})}).Add(t.Context(), "get", policy); err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, "user", "set", "fenced", "--rights", "photos=r", "--policy", "get")
	clitest.MustRun(t, "user", "disable", "paused")
	clitest.MustRun(t, "user", "rm", "gone")
	clitest.MustRun(t, "role", "add", "readers", "--policy", "get", "--allow-user", "admin,alice")
}

func checkRestoredPolicies(t *testing.T) {
	if out, _ := clitest.MustRun(t, "user", "ls"); !strings.Contains(out, " photos=r and policy get") {
		t.Errorf("the restored users are:\n%s", out)
	}
	for _, user := range []string{"admin", "alice"} {
		if out, _ := clitest.MustRun(t, "policy", "explain", "GetObject", "photos/a", "--user", user, "--role", "readers"); !strings.Contains(out, "policy get of role readers") {
			t.Errorf("%s has lost the role: %s", user, out)
		}
	}
}
