package credential

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/layout"
)

// Removing a master key file destroys the data that it protects.
func TestExistingMasterKeyIsNotOfferedForRemoval(t *testing.T) {
	dir := t.TempDir()
	if err := WriteNew("init", dir, []File{MasterKey()}); err != nil {
		t.Fatal(err)
	}
	err := WriteNew("init", dir, []File{MasterKey()})
	if err == nil || strings.Contains(err.Error(), "remove it") || !strings.Contains(err.Error(), "encrypted data") {
		t.Errorf("got %v", err)
	}
}

// An operator who discards the key of a cluster with a separate authority loses the users' secrets.
func TestClusterKeyIsNeededWithTLS(t *testing.T) {
	l := new(layout.Layout)
	l.Cluster = "home"
	made, err := ForCluster(l, true, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if key := made[0]; key.Name != KeyFile || !strings.Contains(key.For, "encrypts the users' secrets") {
		t.Errorf("%s is described as %q", key.Name, key.For)
	}
}
