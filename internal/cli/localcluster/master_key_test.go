//go:build unix

package localcluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/testports"
)

func TestMasterKeyOfALocalCluster(t *testing.T) {
	port, release, err := testports.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	l := &Spec{Cluster: "c", Nodes: 1, Groups: 1, Port: port, Dir: t.TempDir()}
	path, nodeDir := filepath.Join(l.Dir, "master.key"), filepath.Join(l.Dir, "n1")
	start := func() []byte {
		t.Helper()
		_, unlock, err := l.prepare()
		if err != nil || unlock() != nil {
			t.Fatal(err)
		}
		text, _ := os.ReadFile(credential.MasterKeyFileOf(nodeDir))
		return text
	}
	if first := start(); len(first) == 0 || !bytes.Equal(first, start()) {
		t.Fatal("the first start created no key, or the second start replaced it")
	}
	if err := os.Remove(path); err != nil { // as in a directory of an older release
		t.Fatal(err)
	}
	m, err := keyring.Parse(start())
	if err != nil {
		t.Fatal(err)
	}
	d, keyErr := m.NewDataKey(m.List()[0])
	text, readErr := os.ReadFile(filepath.Join(nodeDir, layoutFile))
	stored, err := layout.Parse(text)
	if err = errors.Join(keyErr, readErr, err); err != nil {
		t.Fatal(err)
	}
	text, err = stored.EditKeys().WithKeys([]keyring.DataKey{d}).Marshal()
	if err = errors.Join(err, os.WriteFile(filepath.Join(nodeDir, layoutFile), text, 0o600), os.Remove(path)); err != nil {
		t.Fatal(err)
	}
	if len(start()) > 0 {
		t.Error("a new key replaced the lost key of a cluster with encrypted data")
	}
}
