package auth

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

func TestDenyFileAsPeopleWriteIt(t *testing.T) {
	want, err := parseDenied([]byte("name client/Bob\nserial 0a\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"\ufeffname client/Bob \r\n\r\n\ufeffserial 0a",
		"# stolen\rname client/Bob\rserial 0a\r",
		"# stolen\rname client/Bob\nserial 0a\n",
		"Name Client/Bob\nSERIAL\t0A\n",
		"name\u00a0client/Bob\nserial=0A\n",
		"\xff\xfe" + strings.Join(strings.Split("name client/Bob\r\nserial 0a\r\n", ""), "\x00") + "\x00",
	} {
		w := &denyFile{fs: files.OS(), path: filepath.Join(t.TempDir(), "deny")}
		if err := os.WriteFile(w.path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := w.reload(); err != nil || !reflect.DeepEqual(w.list, want) {
			t.Errorf("%q: got %v, %v", text, w.list, err)
		}
	}
}

func TestMissingDenyFileIsReportedIfConfigured(t *testing.T) {
	path := filepath.Join(t.TempDir(), "deny")
	watching := func(deny func(*Credentials, files.FS, string) error) *Certificates {
		creds := WithKey(testKey(1))
		if err := deny(creds, files.OS(), path); err != nil {
			t.Fatal(err)
		}
		creds, err := creds.For("home", nodeA, foci.RoleData)
		if err != nil {
			t.Fatal(err)
		}
		return creds.Certificates()
	}
	if got := watching((*Credentials).Deny).DenyError(); got != "" {
		t.Errorf("without the default file: %q", got)
	}
	c := watching((*Credentials).DenyExpecting)
	if got := c.DenyError(); !strings.Contains(got, "does not exist") {
		t.Errorf("without the configured file: %q", got)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c.now = func() time.Time { return time.Now().Add(ReloadInterval) }
	c.current()
	if got := c.DenyError(); got != "" {
		t.Errorf("with an empty file: %q", got)
	}
}
