//go:build unix

package localcluster

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestNewClusterKeepsGivenKeys(t *testing.T) {
	key, err := auth.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	content := map[string][]byte{"cluster.key": key.Text(), "master.key": keyring.NewFile(keyring.Default)}
	for name, c := range map[string]struct {
		files    []string
		insecure bool
		refusal  string
	}{
		"both keys":           {files: []string{"cluster.key", "master.key"}},
		"output of foci init": {files: []string{"cluster.key", "layout.json"}, refusal: "is not empty"},
		"insecure":            {files: []string{"cluster.key"}, insecure: true, refusal: "--insecure"},
	} {
		t.Run(name, func(t *testing.T) {
			l := &Spec{Cluster: "c", Nodes: 1, Groups: 1, Dir: t.TempDir(), Key: !c.insecure}
			for _, file := range c.files {
				if err := os.WriteFile(filepath.Join(l.Dir, file), content[file], 0o600); err != nil {
					t.Fatal(err)
				}
			}
			err := l.claim(func() error { return nil })
			if c.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("got %v, want an error with %q", err, c.refusal)
				}
				return
			}
			if err := errors.Join(err, l.makeKey(), l.makeMasterKey(nil)); err != nil {
				t.Fatal(err)
			}
			for _, file := range c.files {
				if got, err := os.ReadFile(filepath.Join(l.Dir, file)); !bytes.Equal(got, content[file]) {
					t.Errorf("%s was replaced (%v)", file, err)
				}
			}
		})
	}
}
