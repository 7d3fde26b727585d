package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestEncryptFlagAppliesToEveryWrite(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		dir := t.TempDir()
		file := filepath.Join(dir, "a")
		if err := os.WriteFile(file, []byte("content"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct{ command, key, want string }{
			{"put docs/plain FILE", "docs/plain", ""},
			{"put --encrypt docs/put FILE", "docs/put", "default"},
			{"append --encrypt=payroll docs/log FILE", "docs/log", "payroll"},
			{"cp --encrypt=payroll FILE foci://docs/cp", "docs/cp", "payroll"},
			{"cp --encrypt - foci://docs/pipe", "docs/pipe", "default"},
			{"put other/first FILE", "other/first", ""},
			{"mv docs/cp other/moved", "other/moved", "payroll"},
			{"sync DIR foci://docs/sync", "docs/sync/a", ""},
			{"sync foci://docs/sync foci://docs/within", "docs/within/a", ""},
			{"sync --encrypt foci://docs/sync foci://docs/within", "docs/within/a", "default"},
			{"sync --encrypt DIR foci://docs/sync", "docs/sync/a", "default"},
		} {
			args := strings.Fields(c.command)
			for i := range args {
				args[i] = strings.NewReplacer("FILE", file, "DIR", dir).Replace(args[i])
			}
			clitest.MustRun(t, args...)
			out, _ := clitest.MustRun(t, "stat", c.key)
			if strings.Contains(out, "encryption") != (c.want != "") || c.want != "" && !strings.Contains(out, "master key "+c.want+"\n") {
				t.Errorf("after foci %s, want key %q:\n%s", c.command, c.want, out)
			}
		}
		if out, _ := clitest.MustRun(t, "sync", "--encrypt", dir, "foci://docs/sync"); !strings.Contains(out, "1 unchanged") {
			t.Errorf("a repeated sync prints %q", out)
		}
		for _, args := range [][]string{
			{"put", "--encrypt=", "docs/a", file},
			{"cp", "--encrypt", "foci://docs/put", dir},
			{"sync", "--encrypt", "foci://docs/sync", dir},
		} {
			if status, _, errs := clitest.Run(t, args...); status != command.StatusUsage || !strings.Contains(errs, "--encrypt") {
				t.Errorf("foci %q: status %d: %s", args, status, errs)
			}
		}
		if status, _, errs := clitest.Run(t, "put", "--encrypt=unknown", "docs/a", file); status == command.StatusDone || !strings.Contains(errs, "master key unknown") {
			t.Errorf("an unknown key: status %d: %s", status, errs)
		}
	})
}

func TestCustomerKeyObjectIsDescribedButNotRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1).Client()
		n, _ := command.ParseName("docs/a")
		if _, err := c.Session(client.SessionOptions{}).Put(t.Context(), n, strings.NewReader("ciphertext"), 10, client.PutOptions{Encryption: client.Encryption{Customer: true}}); err != nil {
			t.Fatal(err)
		}
		if out, _ := clitest.MustRun(t, "stat", "docs/a", "--version", "null"); !strings.Contains(out, "SSE-C") {
			t.Errorf("foci stat prints %q", out)
		}
		for _, args := range [][]string{{"get", "docs/a"}, {"cp", "foci://docs/a", "-"}, {"mv", "docs/a", "docs/b"}} {
			if status, out, errs := clitest.Run(t, args...); status == command.StatusDone || strings.Contains(out, "ciphertext") || !strings.Contains(errs, "SSE-C") {
				t.Errorf("foci %q: status %d: %s%s", args, status, out, errs)
			}
		}
	})
}
