package cli_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testprovider"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// wantLine runs a command line without quoted arguments; see [clitest.WantOutput].
func wantLine(t *testing.T, succeeds bool, line, pattern string) {
	t.Helper()
	clitest.WantOutput(t, succeeds, pattern, strings.Fields(line)...)
}

func usersOf(n *node.Node) account.Users {
	return account.Users{Session: client.Hosted(n.Peer()).Session(client.SessionOptions{Timeout: 2 * time.Minute})}
}

func directoryOf(c *testcluster.Cluster, keys *auth.Keys) *account.Directory {
	return account.NewDirectory(keys, usersOf(c.Nodes[0]))
}

// TestAccessCommands runs steps that build on each other in one cluster.
func TestAccessCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir())
		log := audit.New(audit.Config{Dir: "audit"})
		t.Cleanup(log.Close)
		cluster, p := clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.Audit = log }), testprovider.Start(t)
		key := addKeys(t)
		addRoles(t)
		addProvider(t, p)
		person, _, err := directoryOf(cluster, nil).WebIdentity(t.Context(), p.Token(testprovider.Claims{"groups": "analytics"}), time.Now())
		if err != nil || person.Rights.String() != "sales=rw" {
			t.Fatalf("the provider's token gives %+v, %v", person, err)
		}
		clitest.MustRun(t, "backups", "create", "--plain", "saved")

		if _, err := usersOf(cluster.Nodes[0]).AddOwnKey(t.Context(), person, account.KeySpec{Name: "laptop"}, account.NewSecret()); err != nil {
			t.Fatal(err)
		}
		wantLine(t, false, "provider set corp --block "+string(person.Principal()), "would block nobody")
		wantLine(t, true, "access-key ls", `\(someone\) +laptop +all of the user's +\d{4}-`)
		wantLine(t, true, "provider unmap corp analysts groups=analytics", "^$")
		wantLine(t, true, "access-key ls", `\(someone\) +laptop +all of the user's +revoked `)
		wantLine(t, true, "access-key ls --json", `"subject":"someone".*"revoked":true`)
		wantLine(t, false, "provider unmap corp analysts groups=analytics", "no such rule")
		wantLine(t, true, "role rm analysts", "provider corp still has rules")
		wantLine(t, true, "role add analysts --rights sales=r --take-over", "apply to the new role")
		wantLine(t, true, "provider rm corp", "^$")
		wantLine(t, false, "provider show corp", "no such provider")
		wantLine(t, true, "access-key rm alice gallery", "^$")
		wantLine(t, false, "access-key rm alice gallery", "no key named")
		checkAudit(t, key.SecretKey)
		checkRestore(t, key)
	})
}

func addKeys(t *testing.T) (key account.Pair) {
	clitest.MustRun(t, "user", "add", "alice", "--rights", "photos=rw")
	out, _ := clitest.MustRun(t, "access-key", "add", "alice", "gallery", "--rights", "photos=r", "--expires", "30d", "--json")
	if err := json.Unmarshal([]byte(out), &key); err != nil || key.AccessKey != "key~~alice~~gallery" {
		t.Fatalf("the output is %q: %v", out, err)
	}
	wantLine(t, true, "access-key add alice wide --rights music=r --expires 2100-01-01", "has only the rights")
	wantLine(t, false, "access-key add bob app", "no such user")
	wantLine(t, true, "user rotate-secret alice", "stops working at")
	wantLine(t, true, "user rotate-secret alice --only", "still has 2 named keys")
	wantLine(t, true, "access-key ls", `alice +gallery +photos=r +\d{4}-\S+ \S+ +never +key~~alice~~gallery\n`)
	wantLine(t, true, "access-key ls alice --json", `"name":"gallery","access_key":"key~~alice~~gallery","rights":"photos=r",.*"expired":false}\n`)
	for _, flag := range []string{"--rights=", "--rights=admin", "--expires=", "--expires=0", "--expires=-1d", "--expires=30", "--expires=yesterday", "--expires=0001-01-01T00:00:00Z"} {
		if status, _, errs := clitest.Run(t, "access-key", "add", "alice", "bad", flag); status != command.StatusUsage {
			t.Errorf("%s: status %d: %s", flag, status, errs)
		}
	}
	return key
}

func addRoles(t *testing.T) {
	wantLine(t, false, "role add analysts", "needs --rights")
	wantLine(t, false, "role add analysts --rights sales=r --max-duration 0s", "out of range")
	wantLine(t, false, "role add analysts --rights sales=r --allow-user bob", "no such user")
	wantLine(t, true, "role add analysts --rights sales=r --allow-user alice --max-duration 2d", "^$")
	wantLine(t, true, "role set analysts --rights sales=rw", "^$")
	wantLine(t, true, "role ls --json", `"rights":"sales=rw","max_duration_ns":172800000000000,"users":\["alice"\]`)
	wantLine(t, false, "role set analysts --max-key-duration 91d", "out of range")
	wantLine(t, true, "role set analysts --max-key-duration 1h", "^$")
	wantLine(t, true, "role set analysts --allow-user=", "^$")
	wantLine(t, true, "role ls --json", `"max_duration_ns":172800000000000,.*"max_key_duration_ns":3600000000000`)
	wantLine(t, true, "role set analysts --max-key-duration 0", "^$")
	wantLine(t, true, "role ls", `analysts +sales=rw +.* -\n`)
}

func addProvider(t *testing.T, p *testprovider.Provider) {
	clitest.WriteFile(t, "secret", []byte("\ufeff"+testprovider.ClientSecret+"\r\n\r\n"))
	add := "provider add corp " + p.Issuer()
	wantLine(t, false, add, "no audience")
	wantLine(t, false, add+" --audience s3 --client-secret secret", "without a client ID")
	wantLine(t, true, add+" --client-id foci --client-secret secret", "^$")
	wantLine(t, true, "provider check corp", "(?s)publishes 1 signing key.*has no rules")
	wantLine(t, false, "provider map corp analyst groups=analytics", "no such role")
	wantLine(t, false, "provider map corp analysts analytics", "CLAIM=VALUE")
	wantLine(t, true, "provider map corp analysts groups=analytics", "^$")
	wantLine(t, true, "provider map corp analysts groups=analytics", "^$")
	wantLine(t, true, "provider map corp analysts sub=job:* team=data", "^$")
	wantLine(t, true, "provider set corp --internal-url https://keycloak.example", "^$")
	wantLine(t, true, "provider map corp analysts email=*@example.com", "^$")
	wantLine(t, true, "provider show corp", `(?s)internal URL +https://keycloak.example\n.*analysts if email=\*@example.com\n$`)
	wantLine(t, true, "provider unmap corp analysts email=*@example.com", "^$")
	wantLine(t, true, "provider set corp --internal-url=", "^$")
	wantLine(t, true, "provider set corp --audience account", "share the audience")
	wantLine(t, true, "provider set corp --audience s3 --block ann --block bob", "^$")
	wantLine(t, true, "provider set corp --unblock ann", "^$")
	wantLine(t, false, "provider set corp --unblock ann", `--unblock: .*"ann" is not in the list`)
	wantLine(t, true, "provider show corp", `client secret +stored\naudiences +s3\nrule +analysts if groups=analytics\nrule +analysts if sub=job:\* and team=data\nblocked +bob\n$`)
	wantLine(t, true, "provider ls", `corp +http://\S+ +foci +s3 +2\n`)
	if out, _ := clitest.MustRun(t, "provider", "ls", "--json"); !strings.Contains(out, `"has_client_secret":true`) || strings.Contains(out, "sealed") {
		t.Errorf("the output is %s", out)
	}
}

func checkAudit(t *testing.T, secret string) {
	var text string
	testwait.True(t, 2*time.Minute, "the last change to be logged", func() bool {
		content, _ := os.ReadFile("audit/changes.log") // The file may not exist yet.
		text = string(content)
		return strings.Contains(text, `"keys":[{"name":"wide"`)
	})
	for _, want := range []string{"previous_key_until", "access-keys.set", `"name":"gallery","rights":"photos=r"`, "role.set", "role.remove", "provider.set", `"value":"analytics"`, "provider.remove"} {
		if !strings.Contains(text, want) {
			t.Errorf("the audit log lacks %s", want)
		}
	}
	for _, forbidden := range []string{secret, testprovider.ClientSecret, "sealed"} {
		if strings.Contains(text, forbidden) {
			t.Errorf("the audit log contains %s", forbidden)
		}
	}
}

// checkRestore restores the backup into a cluster with another cluster key.
func checkRestore(t *testing.T, key account.Pair) {
	clusterKey := auth.Key{1}
	cluster := clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.Auth = auth.WithKey(clusterKey) })
	clitest.Setenv(t, "FOCI_CREDENTIAL", authtest.File(t, authtest.Authority(t, clusterKey), "admin", "admin,*=rw"))
	wantLine(t, true, "restore saved", "(?s)2 named keys need the cluster key.*foci confirm-restore")
	wantLine(t, true, "confirm-restore --yes", "switch on +provider/corp ")
	wantLine(t, false, "doctor", "(?s)access key key~~alice~~gallery: .*provider corp: ")
	wantLine(t, true, "role ls", "analysts +sales=rw")
	if _, err := directoryOf(cluster, auth.FixedKeys(clusterKey, account.Open)).Authenticate(t.Context(), key.AccessKey, key.SecretKey, time.Now()); err != nil {
		t.Errorf("the restored key does not work with the old cluster key: %v", err)
	}
}
