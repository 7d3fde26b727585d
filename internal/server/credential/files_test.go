package credential

import (
	"strings"
	"testing"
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
