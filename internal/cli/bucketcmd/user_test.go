package bucketcmd_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// A user that is added again inherits the grants of the removed user with the same name.
func TestUserIsAddedAgainWithAWarning(t *testing.T) {
	t.Parallel()
	clitest.StartNodes(t, 1, nil)
	policy := filepath.Join(t.TempDir(), "policy.json")
	const text = `{"Statement":{"Effect":"Allow","Principal":"alice","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"}}`
	if err := os.WriteFile(policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, "put", "foci.s3/policy/photos", policy)
	if _, errs := clitest.MustRun(t, "user", "add", "alice"); errs != "" {
		t.Errorf("adding the first user of a name prints %q", errs)
	}
	clitest.MustRun(t, "user", "rm", "alice")
	out, errs := clitest.MustRun(t, "user", "add", "alice", "--rights", "music=r")
	if !strings.HasPrefix(out, "access_key alice\n") || !strings.Contains(errs, "inherits access from the policy of bucket photos") {
		t.Errorf("standard output is %q, and standard error is %q", out, errs)
	}
}

// FuzzSecretFile checks that a secret stays the same when only line ends follow it.
func FuzzSecretFile(f *testing.F) {
	f.Add([]byte("0123456789abcdefghij\r\n"))
	f.Add([]byte(clitest.AsUTF16(binary.LittleEndian, "0123456789abcdefghij")))
	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := bucketcmd.ReadSecret("-", bytes.NewReader(text))
		plain := strings.TrimRight(string(text), "\r\n")
		if len(text) <= bucketcmd.MaxSecretFile && account.CheckSecret(plain) == nil && (err != nil || got != plain) {
			t.Errorf("got %q, %v; want %q", got, err, plain)
		}
	})
}

func TestSecretFileFromEveryEditor(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	clitest.WriteFile(t, path, []byte("0123456789abcdefghijklmnopqrstuvwxyz\n"))
	clitest.SameFromEveryEditor(t, path, func() (any, error) { return bucketcmd.ReadSecret(path, nil) })
}
