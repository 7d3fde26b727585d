package cli_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestTokenCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := clitest.StartServers(t, 1)
		wantLine(t, true, "token ls --json", "^$")
		stdout, stderr := clitest.MustRun(t, "token", "add", "terraform")
		secret := strings.TrimSpace(stdout)
		if _, ok := apitoken.ParseHeader("Bearer " + secret); !ok || !strings.Contains(stderr, "curl -H") || strings.Contains(stderr, secret) {
			t.Fatalf("foci token add has printed %q and %q", stdout, stderr)
		}
		var billing struct{ Token string }
		stdout, _ = clitest.MustRun(t, "token", "add", "billing", "--read-only", "--expires", "12h", "--json")
		if err := json.Unmarshal([]byte(stdout), &billing); err != nil {
			t.Fatal(err)
		}
		set, err := apitoken.Store{Session: usersOf(cluster.Nodes[0]).Session}.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for secret, lifetime := range map[string]time.Duration{secret: 90 * 24 * time.Hour, billing.Token: 12 * time.Hour} {
			token := set.Find(secret)
			if token == nil || token.ReadOnly != (secret == billing.Token) || (time.Until(token.Expires)-lifetime).Abs() > time.Hour {
				t.Errorf("the token with a lifetime of %v is stored as %+v", lifetime, token)
			}
		}
		wantLine(t, true, "get foci.s3/api-tokens", "sha256") // wantLine also fails if the output has a secret.
		wantLine(t, true, "token ls", `(?s)billing +read-only .*terraform +admin `)
		wantLine(t, true, "token ls --json", `"principal":"client/token\.billing\.[0-9a-f]{16}","read_only":true`)
		wantLine(t, false, "token add billing", "already exists")
		wantLine(t, false, "token add a/b", "name is not valid")
		wantLine(t, false, "token add late --expires 2001-01-01", "in the past")
		wantLine(t, false, "token add vague --expires=", "want a duration")

		saved := filepath.Join(t.TempDir(), "saved")
		clitest.MustRun(t, "backups", "create", "--plain", saved)
		wantLine(t, true, "token rm billing", "^$")
		wantLine(t, false, "token rm billing", "no such token")

		damaged := filepath.Join(t.TempDir(), "damaged")
		clitest.WriteFile(t, damaged, []byte("{"))
		clitest.MustRun(t, "put", "foci.s3/api-tokens", damaged)
		wantLine(t, false, "token ls", "foci rm foci.s3/api-tokens")
		clitest.MustRun(t, "rm", "foci.s3/api-tokens")
		clitest.MustRun(t, "token", "add", "terraform")

		clitest.StartServers(t, 1)
		clitest.WantOutput(t, true, "foci confirm-restore", "restore", saved)
		wantLine(t, true, "token ls --json", "^$")
		wantLine(t, true, "confirm-restore --yes", `switch on +token/billing +API token`)
		wantLine(t, true, "token ls", "billing")
	})
}

func TestTokenCommandsNeedAnAdministrator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key := auth.Key{1}
		clitest.StartNodes(t, 1, func(_ int, cfg *node.Config) { cfg.Auth = auth.WithKey(key) })
		clitest.Setenv(t, "FOCI_CREDENTIAL", authtest.File(t, authtest.Authority(t, key), "app", "*=rw"))
		for _, line := range []string{"token add mine", "token ls", "token rm other"} {
			wantLine(t, false, line, "(?i)denied|admin")
		}
	})
}
